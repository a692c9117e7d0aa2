"""Catches a node that holds its own pause against a client, or applies a write too late."""
import contextlib
import signal
import socket
import ssl
import time
from collections.abc import Iterator

from cases import output_of, run
from rig.checks import PATIENCE, expect
from rig.node import Node, wait_ready
from rig.ports import HOST


def test_the_first_connection_after_a_pause_is_answered(node: Node) -> None:
    wait_ready([node.start("--bootstrap", "--idle-timeout=1s", "--io-threads=0")], PATIENCE)
    for _ in range(5):
        time.sleep(0.15)  # The node should be waiting for events when it is paused.
        node.process.send_signal(signal.SIGSTOP)
        time.sleep(1.2)
        with contextlib.closing(node.connect()) as connection:
            connection.request("GET", "/livez")
            node.process.send_signal(signal.SIGCONT)
            expect(connection.getresponse().status == 200, "the request fails")


@contextlib.contextmanager
def paused(node: Node) -> Iterator[None]:
    node.process.send_signal(signal.SIGSTOP)
    time.sleep(0.2)
    yield
    node.process.send_signal(signal.SIGCONT)


def test_only_a_write_pays_for_its_wait_during_a_pause(node: Node) -> None:
    output_of(node, "certificates", HOST)
    tls = ["--tls-cert=node-1.pem", "--tls-key=node-1.key", f"--tls-ca={node.folder}/ca.pem"]
    # The large value takes several reads, and still fits into the kernel's buffer.
    requests = [("PUT", "/v1/kv/late?timeout=1s", b"old", 504),
                ("PUT", "/v1/kv/late?timeout=1s", bytes(60_000), 504),
                ("GET", "/set?key=late&value=old&timeout=1s", None, 504),
                ("PUT", "/v1/kv/patient?timeout=5m", b"", 200),
                ("GET", "/v1/kv/patient?timeout=1500ms", None, 200),
                ("GET", "/v1/snapshot?timeout=1500ms", None, 200)]
    for node.flags in (["--io-threads=0"], ["--io-threads=2"], tls):
        wait_ready([node.start("--bootstrap")], PATIENCE)
        node.ask("PUT", "/v1/kv/patient?timeout=5m", b"")
        links = [(node.connect(), request) for request in requests]
        for link, _ in links:
            link.request("GET", "/livez")
            link.getresponse().read()
        # These connect during the pause. A node sends one backup at once.
        if node.flags is not tls:
            links += [(node.connect(), request) for request in requests[:-1]]
        with paused(node):
            for link, (method, target, body, _) in links:
                link.request(method, target, body)
            time.sleep(1.6)
        for link, (_, target, _, status) in links:
            with contextlib.closing(link):
                reply = link.getresponse()
                expect(reply.status == status, f"{node.flags}: {target} gets {reply.status}")
                expect(status != 504 or reply.headers["X-KV-Applied"] == "no", reply.headers)
        expect(node.ask("GET", "/v1/kv/late?timeout=5m").status == 404, "a late write is applied")
        node.stop()


def start_with_tls(node: Node) -> None:
    output_of(node, "certificates", HOST)
    node.flags = ["--tls-cert=node-1.pem", "--tls-key=node-1.key", f"--tls-ca={node.folder}/ca.pem"]
    wait_ready([node.start("--bootstrap")], PATIENCE)
    node.ask("PUT", "/v1/kv/first?timeout=5m", b"")


def open_socket(node: Node) -> ssl.SSLSocket:
    link = node.connect()
    link.request("GET", "/livez")
    link.getresponse().read()
    link.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return link.sock


def put(key: str, size: int = 1) -> bytes:
    head = f"PUT /v1/kv/{key}?timeout=1s HTTP/1.1\r\nHost: {HOST}\r\nContent-Length: {size}\r\n\r\n"
    return head.encode() + bytes(size)


def test_the_closing_alert_of_tls_does_not_make_a_write_young(node: Node) -> None:
    start_with_tls(node)
    # The node decrypts 16 records at a time, so it may find the alert only after the write.
    sendings = {"small": [put("late/small")], "large": [put("late/large", 40_000)],
                "records": [put("late/records", 15)[:-15], *[b"x"] * 15],
                "pipeline": [put(f"late/{number}") for number in range(40)]}
    links = [(open_socket(node), records, closes)
             for records in sendings.values() for closes in (False, True)]
    with paused(node):
        for link, records, _ in links:
            for record in records:
                link.sendall(record)
        time.sleep(1.6)
        for link, _, closes in links:
            link.setblocking(False)
            with contextlib.suppress(ssl.SSLWantReadError):
                link.unwrap()
            if closes:
                link.shutdown(socket.SHUT_WR)
    for link, _, _ in links:
        with socket.socket(fileno=link.detach()) as raw:
            raw.settimeout(PATIENCE)
            while raw.recv(65536):
                pass
    listed = node.ask("GET", "/v1/kv?prefix=late/&timeout=5m")
    expect(listed.status == 200 and b"late/" not in listed.body, f"late writes: {listed.body!r}")


def test_a_pipeline_that_never_runs_dry_recovers_from_a_pause(node: Node) -> None:
    start_with_tls(node)
    with open_socket(node) as link, link.makefile("rb") as replies:
        with paused(node):
            for _ in range(200):
                link.sendall(put("key"))
            time.sleep(1.6)
        statuses = (line[9:12] for line in replies if line.startswith(b"HTTP/1.1 "))
        for _, status in zip(range(2000), statuses):
            if status != b"504":
                break
            link.sendall(put("key"))
        expect(status.startswith(b"20"), f"the writes after the pause get {status!r}")


def test_a_slow_upload_and_a_long_pipeline_do_not_pay_for_their_own_time(node: Node) -> None:
    wait_ready([node.start("--bootstrap")], PATIENCE)
    write = b"PUT /v1/kv/a?timeout=2s HTTP/1.1\r\nHost: a\r\nContent-Length: 20000\r\n"
    poll = b"GET /v1/kv/absent?index=1000000&wait=4s HTTP/1.1\r\nHost: a\r\n\r\n"
    last = write + b"Connection: close\r\n\r\n" + bytes(20_000)
    with socket.create_connection((HOST, node.port), PATIENCE) as slow, \
            socket.create_connection((HOST, node.port), PATIENCE) as pipeline:
        pipeline.sendall(poll)
        time.sleep(0.2)
        # The node stops reading within the first write, so the second waits in the kernel.
        pipeline.sendall(write.replace(b"20000", b"80000") + b"\r\n" + bytes(80_000) + last)
        slow.sendall(last[:-1])
        with paused(node):
            time.sleep(0.1)
        time.sleep(2.5)
        slow.sendall(last[-1:])
        for link in (slow, pipeline):
            replies = link.makefile("rb").read()
            expect(b"HTTP/1.1 20" in replies[replies.rindex(b"HTTP/1.1 "):], replies)


run(globals())
