#!/usr/bin/env python3
"""Checks what a request may wait for, and what it must not.

    tests/kvserver/overload/waiting.py KVSERVER STORE
"""
import contextlib
import http.client
import random
import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import BinaryIO

from herds import BINARY, numbered, puts
from rig.checks import PATIENCE, expect
from rig.cluster import Cluster
from rig.network import LINKS, Network
from rig.node import Node
from rig.ports import HOST
from rig.process import scratch


def request(method: str, target: str, body: str = "") -> bytes:
    return (f"{method} {target} HTTP/1.1\r\nHost: localhost\r\n"
            f"Content-Length: {len(body)}\r\n\r\n{body}").encode()


def connect(node: Node) -> socket.socket:
    return socket.create_connection((HOST, node.port), PATIENCE)


def next_reply(replies: BinaryIO) -> tuple[int, str | None]:
    """Its status, and whether it says that the request was applied."""
    status = int(replies.readline().split()[1])
    headers = http.client.parse_headers(replies)  # type: ignore[arg-type]
    replies.read(int(headers["Content-Length"]))
    return status, headers["X-KV-Applied"]


def late_write_has_no_effect(cluster: Cluster) -> None:
    """A write waits after a read on a node without peers, while its client writes elsewhere."""
    leader = cluster.leader()
    lonely = cluster.others(leader)[0]
    with connect(lonely) as client, client.makefile("rb") as replies:
        with cluster.network.holding(link for link in LINKS if lonely.number in link):
            client.sendall(request("GET", "/v1/kv/other?timeout=1m") +
                           request("PUT", "/v1/kv/key?timeout=200ms", "old"))
            lonely.ask("GET", "/livez")  # It has read the earlier connection by then.
            time.sleep(0.2)
            expect(leader.ask("PUT", "/v1/kv/key?timeout=1m", "new").status == 201, "no write")
        next_reply(replies)
        late = next_reply(replies)
    expect(late == (504, "no"), f"the late write gets {late}")
    expect(leader.ask("GET", "/v1/kv/key?timeout=1m").body == b"new", "the newer value is lost")


def long_polls_leave_pipelines_alone(cluster: Cluster) -> None:
    leader = cluster.leader()
    poll = request("GET", f"/v1/kv/quiet?index={leader.status()['applied']}&wait=10m&timeout=1m")
    with contextlib.ExitStack() as stack:
        for _ in range(80):
            stack.enter_context(connect(leader)).sendall(poll + 63 * request("GET", "/livez"))
        cluster.wait(lambda: leader.metric("kv_watchers") == 80, "all long polls wait")
        client = stack.enter_context(connect(leader))
        replies = stack.enter_context(client.makefile("rb"))
        before = leader.metric("raft_sync_seconds_count")
        client.sendall(64 * request("PUT", "/v1/kv/busy?timeout=1m", "v"))
        expect(all(next_reply(replies)[0] in (200, 201) for _ in range(64)), "a write fails")
        syncs = leader.metric("raft_sync_seconds_count") - before
    expect(syncs <= 16, f"64 pipelined writes take {syncs} syncs")


def reads_pass_lists(cluster: Cluster) -> None:
    """The values exceed RocksDB's cache. A read that queues with the counts gets one turn each."""
    node, keys, counts = cluster.leader(), numbered("cold", 4096), 48
    for at in range(0, len(keys), 128):
        batch = puts(keys[at:at + 128], BINARY[at:at + 12_000])
        expect(node.ask("POST", "/v1/batch?timeout=1m", batch).status == 200, "a batch fails")
    reads, connection = 0, node.connect()
    with ThreadPoolExecutor(8) as clients, contextlib.closing(connection):
        lists = [clients.submit(node.ask, "GET", "/v1/kv?prefix=cold/&count=true&timeout=1m")
                 for _ in range(counts)]
        while not all(each.done() for each in lists):
            connection.request("GET", f"/v1/kv/{random.choice(keys)}?consistency=stale")
            expect(len(connection.getresponse().read()) == 12_000, "a read fails")
            reads += 1
    print(f"{reads} reads beside {counts} counts")
    expect(all(each.result().json()["count"] == len(keys) for each in lists), "a count is wrong")
    # A store in memory counts as quickly as it reads.
    expect(reads > counts or "--store=memory" in cluster.flags, "the reads wait for the counts")


def main() -> None:
    binary, store = sys.argv[1:]
    flags = (f"--store={store}", "--election-timeout=10s")
    with scratch() as folder, Cluster(binary, folder, flags, network=Network()) as cluster:
        cluster.found()
        late_write_has_no_effect(cluster)
        long_polls_leave_pipelines_alone(cluster)
    with scratch() as folder, Cluster(binary, folder, flags, size=1) as cluster:
        cluster.found()
        reads_pass_lists(cluster)


if __name__ == "__main__":
    main()
