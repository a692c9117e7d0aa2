#!/usr/bin/env -S python3 -B
"""KVSERVER SHIM: a node fills a quota that statvfs does not show, and then its keys are deleted."""
import os
import sys

from rig.checks import PATIENCE, expect, wait_for
from rig.cluster import Cluster
from rig.node import Node
from rig.process import scratch

VALUE = os.urandom(1_000_000)
RESERVE = 64 << 20


def succeeds(node: Node, method: str, key: str, body: bytes | None = None) -> None:
    def is_done() -> bool:
        reply = node.ask(method, f"/v1/kv/{key}?timeout=60s", body)
        expect(reply.status < 300 or reply.status == 507, f"{method} gets {reply}")
        return bool(reply.status < 300)

    wait_for([node], is_done, f"{method} of {key} succeeds", PATIENCE)


def fill(node: Node) -> int:
    """Returns how many values were accepted before the first refusal."""
    keys = 0
    while (reply := node.ask("PUT", f"/v1/kv/{keys}?timeout=60s", VALUE)).status == 201:
        keys += 1
    expect(reply.status == 507, f"a write at the quota gets {reply}")

    def reports_quota() -> bool:
        disk = node.status()["disk"]
        return bool(disk["free_bytes"] <= RESERVE or not disk["writes_paused"])

    wait_for([node], reports_quota, "the free bytes are those of the quota", PATIENCE)
    return keys


def check(binary: str, shim: str, store: str) -> None:
    with scratch() as folder, Cluster(binary, folder, [f"--store={store}"], [shim], size=1) as one:
        node = one.nodes[0]
        (node.folder / "data").mkdir()
        (node.folder / "data" / node.name).symlink_to(node.data)  # Where the shim counts.
        one.found()
        with node.disk("quota"):
            keys = fill(node)
            for key in range(keys):
                succeeds(node, "DELETE", str(key))
            for _ in range(keys):
                succeeds(node, "PUT", "again", VALUE)
        print(f"{store}: {keys} values were written, deleted, and written again")


if __name__ == "__main__":
    for kind in ("memory", "rocksdb"):
        check(sys.argv[1], sys.argv[2], kind)
