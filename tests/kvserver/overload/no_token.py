#!/usr/bin/env python3
"""no_token.py KVSERVER [CASE...]: thousands of connections to a node with TLS, tokens and 2 GiB."""
import concurrent.futures
import contextlib
import functools
import re
import resource
import socket
import ssl
import statistics
import struct
import sys
import threading
import time
from pathlib import Path

from rig.checks import PATIENCE, expect, run_cases, skip
from rig.cluster import Cluster
from rig.node import bearer
from rig.ports import HOST
from rig.process import scratch
from rig.tls import tls_flags

ADMIN = "9d1c5e0b7a3f4862c1d0"
UPLOAD = b"POST /v1/batch HTTP/1.1\r\nHost: localhost\r\nContent-Length: 6000000\r\n"
REPEATED = b"Accept: " + b"x" * 30_000 + b"\r\n" + b"Accept: x\r\n" * 96
CLOSED_AT_LIMIT = 'kv_http_connections_closed_total{reason="limit"}'
TCPI_DATA_SEGS_IN = 152  # The offset of that field in Linux's struct tcp_info.


@contextlib.contextmanager
def capped_node(kvserver, threads):
    with scratch() as folder:
        (folder / "tokens").touch(0o600)
        (folder / "tokens").write_text(f"admin {ADMIN}\n")
        flags = [*tls_flags(folder), "--token-file=tokens", f"--io-threads={threads}"]
        cluster = Cluster(kvserver, folder, [*flags, "--idle-timeout=10m"], size=1)
        (node,) = cluster.nodes
        node.token = ADMIN
        cluster.found()
        resource.prlimit(node.process.pid, resource.RLIMIT_DATA, (2 << 30, 2 << 30))
        try:
            yield node
        finally:
            expect(not node.has_crashed(), node.ending())
        status = Path(f"/proc/{node.process.pid}/status").read_text()
        peak = int(re.search(r"VmHWM:\s+(\d+)", status)[1]) >> 10
        print(f"{threads} I/O threads: a peak of {peak} MiB")
        expect(peak < 1024, "the node takes more memory than the manual plans")


def shake_hands(node, context, session=None):
    plain = socket.create_connection((HOST, node.port), PATIENCE)
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return context.wrap_socket(plain, server_hostname=HOST, session=session)


@functools.cache
def resumption(node):
    """A resumed session of TLS 1.2 needs no key exchange, which would take most of the time."""
    context = ssl.create_default_context(cafile=node.folder / "node.pem")
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    with shake_hands(node, context) as first:
        return context, first.session


def connected(node, data=b""):
    connection = node.connect(PATIENCE)
    connection.sock = shake_hands(node, *resumption(node))
    connection.send(data)
    return connection


def is_served(connection, method="GET", body=None):
    connection.request(method, "/v1/kv/a?timeout=2m", body, bearer(ADMIN))
    reply = connection.getresponse()
    text = reply.read()
    expect(reply.status in (200, 201), f"{method} with a token gets {reply.status}: {text[:300]}")


def crowd(node):
    """Sends repeated headers, slow uploads and single bytes, all without a token."""
    application, uploads, silent, is_over = connected(node), [], [], threading.Event()

    def keep_pace():
        while not is_over.wait(2):
            for upload in list(uploads):
                with contextlib.suppress(OSError):
                    upload.send(b" " * 6000)

    def use():
        for connection in (application, node.connect(PATIENCE)):
            is_served(connection, "PUT", b"v" * 1_000_000)
            is_served(connection)

    def fill(count):
        for _ in range(count):
            silent.append(socket.create_connection((HOST, node.port), PATIENCE))
            silent[-1].sendall(b"\x16")  # The first byte of a handshake.

    pacer = threading.Thread(target=keep_pace)
    pacer.start()
    try:
        for rest in [REPEATED + b"\r\n"] * 1000 + [b"\r\n" + b" " * 500_000] * 140:
            if len(uploads) % 200 == 0:
                use()
            uploads.append(connected(node, UPLOAD + rest))
        time.sleep(1.2)  # Only connections that are a second old give way.
        while node.metric(CLOSED_AT_LIMIT) == 0:
            expect(len(silent) < 10_000, "the node never reaches its limit")
            fill(max(4096 - node.metric("kv_http_connections"), 0) + 100)
            use()
    finally:
        is_over.set()
        pacer.join()


def a_client_with_a_token_is_served_beside_a_crowd(kvserver):
    for threads in (0, 2):
        with capped_node(kvserver, threads) as node:
            crowd(node)


def honest_clients_may_all_connect_before_they_ask(kvserver):
    with capped_node(kvserver, 2) as node, concurrent.futures.ThreadPoolExecutor(16) as pool:
        is_served(connected(node), "PUT", b"v")
        for connection in list(pool.map(connected, [node] * 3000)):
            is_served(connection)


def connections_are_cheap(kvserver):
    """Catches buffers that an idle connection keeps, and a packet for each record of a reply."""
    def resident_kib():
        status = Path(f"/proc/{node.process.pid}/status").read_text()
        return int(re.search(r"RssAnon:\s+(\d+)", status)[1])

    def packets():
        info = reader.sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 256)
        return struct.unpack_from("I", info, TCPI_DATA_SEGS_IN)[0]

    with capped_node(kvserver, 0) as node:
        reader, counts, idle = connected(node), [], []
        is_served(reader, "PUT", b"v" * 100_000)
        for _ in range(41):
            before = packets()
            is_served(reader)
            counts.append(packets() - before)
        before = resident_kib()
        for _ in range(500):
            idle.append(connected(node))
            is_served(idle[-1])
        kib, count = (resident_kib() - before) / len(idle), statistics.median(counts)
        print(f"an idle connection holds {kib:.1f} KiB, and 100 kB arrive in {count} packets")
        expect(kib <= 32 and count <= 5, "a connection costs too much")


def main(kvserver, *only):
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if most < 16384:
        return skip("the hard limit of open files is below 16,384")
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    return run_cases([a_client_with_a_token_is_served_beside_a_crowd,
                      honest_clients_may_all_connect_before_they_ask,
                      connections_are_cheap], kvserver, only)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if sys.argv[1:] else __doc__)
