#!/usr/bin/env -S python3 -B
"""Pins on real processes: the upgrade from a last release that is held at version 4, the way back,
restarts and backups.

usage: pins.py KVSERVER PREVIOUS_KVSERVER
"""
import json
import os
import sys

from rig.checks import expect, skip
from rig.cluster import Cluster
from rig.node import Node, Reply, wait_ready
from rig.process import scratch

PAGE = "x" * 20_000
HOLD = "--hold-version=4"


def send(node: Node, method: str, target: str, status: int, pin: str | None = None) -> Reply:
    reply = node.ask(method, f"{target}&timeout=60s", headers={"X-KV-Pin": pin} if pin else {})
    expect(reply.status == status, f"{method} {target} gets {reply}")
    return reply


def flood(node: Node, name: str) -> None:
    """Pages of twice the limit, each written twice, so that they count as used."""
    for first in range(0, 100, 10):
        pages = [{"op": "put", "key": f"{name}/{number}", "value": PAGE, "ttl": 600}
                 for number in range(first, first + 10)]
        for _ in range(2):
            reply = node.ask("POST", "/v1/batch?timeout=60s", json.dumps(pages))
            expect(reply.status == 200, f"a batch of pages gets {reply}")


def restart(node: Node, binary: str, *flags: str) -> None:
    node.stop()
    node.binary = os.path.abspath(binary)
    wait_ready([node.start(*flags)])


def restored(cluster: Cluster, source: Node, binary: str, *flags: str) -> Node:
    node = cluster.add()
    backup = node.folder / f"backup-{node.number}"
    backup.write_bytes(source.ask("GET", "/v1/snapshot?timeout=60s").body)
    node.binary = os.path.abspath(binary)
    wait_ready([node.start("--bootstrap", f"--restore={backup}", *flags)])
    return node


def check_held(cluster: Cluster, binary: str, previous: str) -> None:
    node = cluster.nodes[0]
    restart(node, binary, HOLD)
    send(node, "PUT", "/v1/kv/short?ttl=60", 201, pin="true")
    send(node, "PUT", "/v1/kv/page?ttl=60&cas=0", 201, pin="false")
    send(node, "PUT", "/v1/kv/long?ttl=1h&pin=true", 409)
    send(node, "PUT", "/v1/kv/short?ttl=keep", 409)
    flood(node, "held")
    send(restored(cluster, node, previous, HOLD), "GET", "/v1/kv/permanent?", 200)
    restart(node, previous, HOLD)
    send(node, "GET", "/v1/kv/permanent?", 200)


def check_pins(node: Node) -> None:
    flood(node, f"after-{node.status()['applied']}")
    for key in ("lock", "long"):
        reply = send(node, "GET", f"/v1/kv/{key}?", 200)
        expect(reply.headers["X-KV-Pin"] == "true", f"{key} has no pin on {node}")
    status = node.status()
    permanent = status["unevictable_bytes"] - status["pinned_bytes"]
    expect(permanent == 128 + len("permanent"), f"{node} has the status {status}")


def check(binary: str, previous: str, store: str) -> None:
    flags = [f"--store={store}", "--max-data=1MiB"]
    with scratch() as folder, Cluster(previous, folder, flags, size=1) as cluster:
        node = cluster.nodes[0]
        wait_ready([node.start("--bootstrap", HOLD)])
        send(node, "PUT", "/v1/kv/permanent?", 201)
        check_held(cluster, binary, previous)

        send(node, "PUT", "/v1/kv/lock?cas=0&ttl=60", 201)
        restart(node, binary)
        cluster.wait(lambda: "unevictable_bytes" in node.status(), "the keys are counted")
        flood(node, "risen")
        send(node, "POST", "/v1/kv/lock?op=touch&ttl=1h", 200)
        send(node, "PUT", "/v1/kv/long?ttl=1h&pin=true", 201)
        check_pins(node)
        restart(node, binary)
        check_pins(node)
        check_pins(restored(cluster, node, binary))
        print(f"{store}: the pins hold")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    if not os.path.exists(sys.argv[2]):
        sys.exit(skip(f"there is no {sys.argv[2]} to upgrade from"))
    for kind in ("memory", "rocksdb"):
        check(sys.argv[1], sys.argv[2], kind)
