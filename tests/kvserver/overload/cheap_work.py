#!/usr/bin/env python3
"""Checks that cheap requests do not wait behind expensive ones, for time, memory or a thread.

    tests/kvserver/overload/cheap_work.py KVSERVER STORE [CHECK...]

No check measures time. They count entries, bytes and processor time, or compare X-Request-Id, which
a node without I/O threads counts up with each response.
"""
import contextlib
import http.client
import json
import resource
import selectors
import signal
import socket
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from herds import BINARY, COUNTED, MIB, numbered, puts
from rig.checks import PATIENCE, expect, wait_for
from rig.cluster import Cluster
from rig.node import Node, wait_voters
from rig.ports import HOST
from rig.process import scratch


def request(method: str, target: str, body: bytes = b"", fields: str = "") -> bytes:
    return (f"{method} {target}timeout=3m HTTP/1.1\r\nHost: localhost\r\n{fields}"
            f"Content-Length: {len(body)}\r\n\r\n").encode() + body


def write(node: Node, keys: list[str], value: bytes) -> None:
    at_once = max(1, min(128, MIB // max(len(value), 1)))
    batches = (puts(keys[at:at + at_once], value) for at in range(0, len(keys), at_once))
    with ThreadPoolExecutor(4) as writers:
        for reply in writers.map(lambda b: node.ask("POST", "/v1/batch?timeout=3m", b), batches):
            expect(reply.status == 200, f"a batch gets {reply}")


def put(node: Node, key: str, value: bytes) -> None:
    expect(node.ask("PUT", f"/v1/kv/{key}?timeout=3m", value).status == 201, "a write fails")


@contextlib.contextmanager
def paused(node: Node) -> Iterator[None]:
    node.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def sent_together(node: Node, requests: list[bytes]) -> Iterator[list[socket.socket]]:
    """Each request has a connection, and the node finds them all at once, in this order."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(socket.create_connection((HOST, node.port), PATIENCE))
                   for _ in requests]
        node.ask("GET", "/livez")  # The node has accepted them all.
        with paused(node):
            for client, message in zip(clients, requests):
                client.sendall(message)
        yield clients


def place_of_success(client: socket.socket) -> int:
    response = http.client.HTTPResponse(client)
    response.begin()
    expect(response.status in (200, 304), f"a request gets {response.status}")
    response.read()
    return int(response.headers["X-Request-Id"], 16)


def answered_before(node: Node, herd: list[bytes], later: list[bytes]) -> list[int]:
    """For each later request, how many of the herd are answered before it."""
    with sent_together(node, herd + later) as clients:
        places = list(map(place_of_success, clients))
    return [sum(other < place for other in places[:len(herd)]) for place in places[len(herd):]]


def cheap_reads(node: Node) -> list[tuple[str, str, bytes]]:
    """Of each route, one just above 16 KiB and one far above. Writes their values."""
    reads = []
    for size in (17_000, 200_000):
        write(node, [f"{size}/0"], BINARY[:size])
        batch = json.dumps([{"op": "get", "key": f"{size}/0"}]).encode()
        reads += [("GET", f"/v1/kv/{size}/0?", b""),
                  ("GET", "/v1/kv?key=" + "&key=".join(numbered(str(size), 20)) + "&", b""),
                  ("GET", f"/v1/kv?prefix={size}/&", b""),
                  ("POST", f"/v1/kv/{size}/0?op=touch&ttl=0&", b""),
                  ("POST", "/v1/batch?", batch)]
    return reads


def small_deletions_share_a_commit(cluster: Cluster) -> None:
    """The leader appends all while its follower is paused, and a batch of 20 kB after them."""
    cluster.add().start(*cluster.join_flags(cluster.nodes[-1]))
    wait_voters(cluster.nodes, PATIENCE)
    leader, prefixes = cluster.leader(), numbered("user", 200)
    write(leader, [f"{prefix}/key" for prefix in prefixes], b"v")
    requests = [request("DELETE", f"/v1/kv?prefix={prefix}/&") for prefix in prefixes]
    requests.append(request("POST", "/v1/batch?", puts(["batch"], BINARY[:20_000])))
    last = leader.status()["last_index"] + len(requests)
    with contextlib.ExitStack() as stack:
        with paused(cluster.others(leader)[0]):
            clients = stack.enter_context(sent_together(leader, requests))
            wait_for([leader], lambda: leader.status()["last_index"] >= last,
                     "the leader appends all", 60)
        for client in clients:
            place_of_success(client)
    expect(leader.ask("GET", "/v1/kv?prefix=user/&timeout=3m").json()["count"] == 0, "keys stay")


def read_slowly(clients: list[socket.socket], is_full: threading.Event,
                stop: threading.Event) -> None:
    """Reads 30 kB a second of each response. `is_full`: those that have begun take 64 MiB."""
    lengths: dict[socket.socket, int] = {}
    with selectors.DefaultSelector() as selector:
        for client in clients:
            selector.register(client, selectors.EVENT_READ, client)
        while not stop.wait(0.1):
            for client in (key.data for key, _ in selector.select(0)):
                with contextlib.suppress(ConnectionError):
                    part = client.recv(3000)
                    if client not in lengths:
                        lengths[client] = int(part.split(b"Content-Length: ")[1].split()[0])
            if sum(lengths.values()) >= 64 * MIB:
                is_full.set()


def cheap_reads_pass_slow_readers(cluster: Cluster) -> None:
    node = cluster.leader()
    write(node, numbered("binary", 4), BINARY)
    write(node, numbered("zeros", 4), bytes(MIB))
    reads = cheap_reads(node)
    for count, target in ((4, "/v1/kv?key=" + "&key=".join(numbered("zeros", 4)) + "&"),
                          (16, "/v1/kv?key=" + "&key=".join(numbered("binary", 4)) + "&"),
                          (150, "/v1/kv/binary/0?")):
        is_full, stop = threading.Event(), threading.Event()
        with sent_together(node, count * [request("GET", target)]) as clients, \
                ThreadPoolExecutor(1) as beside:
            reading = beside.submit(read_slowly, clients, is_full, stop)
            try:
                cluster.wait(lambda: is_full.is_set() or reading.done(), "the memory is full")
                for method, path, body in reads:
                    status = node.ask(method, f"{path}timeout=20s", body).status
                    expect(status == 200, f"beside {count} slow readers, {path} gets {status}")
            finally:
                stop.set()
            reading.result()


def cheap_reads_pass_counts(cluster: Cluster) -> None:
    """The touches and batches are left out, since a busy disk may delay them."""
    node, counts = cluster.leader(), 100
    write(node, numbered("tiny", COUNTED), b"")
    reads = [request(*read) for read in cheap_reads(node) if read[0] == "GET"]
    herd = counts * [request("GET", "/v1/kv?prefix=tiny/&count=true&")]
    before = answered_before(node, herd, reads)
    print(f"of {counts} counts, {before} are answered before the reads")
    expect(max(before) < counts / 2, "a read waits for the counts")


def of_threads(node: Node, file: str, word: int) -> dict[int, int]:
    """A number from /proc for each thread, without those that RocksDB compacts and flushes on."""
    numbers = {}
    for task in Path(f"/proc/{node.process.pid}/task").iterdir():
        with contextlib.suppress(OSError):
            if not (task / "comm").read_text().startswith("rocksdb"):
                numbers[int(task.name)] = int((task / file).read_text().split()[word])
    return numbers


def unchanged(key: str) -> bytes:
    """RocksDB reads the value for it, but the response is small."""
    return request("GET", f"/v1/kv/{key}?", fields="If-None-Match: *\r\n")


def fresh_values_are_copied_elsewhere(cluster: Cluster) -> None:
    """The value is in RocksDB's memtable. The main thread serves Raft."""
    node = cluster.leader()
    put(node, "fresh", 4 * BINARY)
    before = of_threads(node, "schedstat", 0)
    answered_before(node, 1000 * [unchanged("fresh")], [])
    spent = {thread: now - before.get(thread, 0)
             for thread, now in of_threads(node, "schedstat", 0).items()}
    share = spent[node.process.pid] / sum(spent.values())
    print(f"the main thread has {share:.2f} of the processor time")
    expect(share < 0.75, "the main thread copies the values")


def move_into_tables(cluster: Cluster) -> None:
    """A restart flushes the memtable, whatever its size."""
    node = cluster.leader()
    node.stop()
    node.start()
    cluster.wait_ready()


def a_large_value_is_read_once(cluster: Cluster) -> None:
    node, keys = cluster.leader(), numbered("large", 10)
    write(node, keys, BINARY)
    move_into_tables(cluster)
    before = sum(of_threads(node, "io", 1).values())
    for key in keys:
        expect(node.ask("GET", f"/v1/kv/{key}?timeout=3m").body == BINARY, "a read fails")
    each = (sum(of_threads(node, "io", 1).values()) - before) / len(keys) / MIB
    expect(0.5 < each < 1.5, f"a GET of 1 MiB reads {each:.1f} MiB")


def a_page_is_read_once(cluster: Cluster) -> None:
    """Scans do not fill RocksDB's cache, so each attempt at a page reads its values from files."""
    node, size = cluster.leader(), 10_000
    for at, key in enumerate(numbered("page", 250)):
        put(node, key, BINARY[4000 * at:][:size])
    move_into_tables(cluster)
    for query, keys in (("limit=30", 30), ("keys=true", 250), ("keys=true&limit=30", 30),
                        ("count=true", 250), ("delimiter=/&limit=30", 30),
                        ("reverse=true&limit=30", 30)):
        before = sum(of_threads(node, "io", 1).values())
        page = node.ask("GET", f"/v1/kv?prefix=page/&{query}&timeout=3m").json()
        each = (sum(of_threads(node, "io", 1).values()) - before) / keys / size
        print(f"{query} reads each value {each:.2f} times")
        expect(page["count"] == keys, f"{query} lists {page['count']} keys")
        expect(0.5 < each < 1.3, "the values are not read once")


def a_small_read_passes_large_ones(cluster: Cluster) -> None:
    """The large values together do not fit into the cache."""
    node, large_reads, keys = cluster.leader(), 600, numbered("large", 20)
    write(node, numbered("cold", 40), BINARY[:8000])
    for key in keys:
        put(node, key, 4 * BINARY)
    move_into_tables(cluster)
    herd = [unchanged(keys[number % len(keys)]) for number in range(large_reads)]
    (before,) = answered_before(node, herd, [request("GET", "/v1/kv/cold/20?")])
    print(f"of {large_reads} large reads, {before} are answered before the small one")
    expect(before < large_reads * 3 / 4, "the small read waits for the large ones")


def main() -> None:
    binary, store, *names = sys.argv[1:]
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    checks = [small_deletions_share_a_commit, cheap_reads_pass_slow_readers,
              cheap_reads_pass_counts]
    if store == "rocksdb":
        checks += [fresh_values_are_copied_elsewhere, a_large_value_is_read_once,
                   a_page_is_read_once, a_small_read_passes_large_ones]
    expect(set(names) <= {check.__name__ for check in checks}, "there is no such check")
    flags = (f"--store={store}", "--io-threads=0", "--max-value=4MiB", "--election-timeout=1m")
    for check in checks:
        if check.__name__ in names or not names:
            with scratch() as folder, Cluster(binary, folder, flags, size=1) as cluster:
                cluster.found()
                check(cluster)


if __name__ == "__main__":
    main()
