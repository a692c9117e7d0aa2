#!/usr/bin/env -S python3 -B
"""KVSERVER: with much data, many small writes cause a snapshot, so that a restart replays few."""
import socket
import sys

from rig.checks import PATIENCE, expect, wait_for
from rig.cluster import Cluster
from rig.node import Node
from rig.process import scratch

VALUE = bytes(1_000_000)
# With the library's default, the next snapshot would be due after 860,000 entries at the earliest.
# With kvserver's, it is due after 750,000 at the latest.
KEYS = 110
WRITES = 760_000
PIPELINED = 1000


def snapshots(node: Node) -> int:
    return int(node.metric("raft_snapshots_taken_total"))


def has_snapshot_of_all(node: Node) -> bool:
    try:
        sizes = [file.stat().st_size for file in node.data.glob("snapshots/*.snap")]
    except FileNotFoundError:
        return False
    return len(sizes) == 1 and sizes[0] > KEYS * len(VALUE)


def fill(node: Node) -> None:
    """Writes the keys over and over, until a snapshot has them all."""
    writes = 0
    while not has_snapshot_of_all(node):
        reply = node.ask("PUT", f"/v1/kv/{writes % KEYS}?timeout=60s", VALUE)
        expect(reply.status < 300, f"a large write gets {reply}")
        writes += 1


def write_small_values(node: Node) -> None:
    request = b"PUT /v1/kv/s?timeout=60s HTTP/1.1\r\nHost: node\r\nContent-Length: 1\r\n\r\nv"
    with socket.create_connection(("127.0.0.1", node.port), 120) as client:
        replies = client.makefile("rb")
        for _ in range(WRITES // PIPELINED):
            client.sendall(request * PIPELINED)
            answered = 0
            while answered < PIPELINED:
                line = replies.readline()
                expect(line, "the node closes the connection")
                if b"HTTP/1.1 " in line:
                    expect(b"HTTP/1.1 20" in line, f"a small write gets {line!r}")
                    answered += 1


def main() -> None:
    with scratch() as folder, Cluster(sys.argv[1], folder, ["--store=memory"], size=1) as one:
        one.found()
        node = one.nodes[0]
        fill(node)
        before = snapshots(node)
        write_small_values(node)
        wait_for([node], lambda: snapshots(node) > before, "the node takes a snapshot", PATIENCE)


if __name__ == "__main__":
    main()
