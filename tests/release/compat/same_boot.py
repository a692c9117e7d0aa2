#!/usr/bin/env -S python3 -B
"""same_boot.py KVSERVER DATE_SHIM RELEASE: does a stored reading of the monotonic clock count?

The fixtures `dated` start on the boot that wrote them, an hour later by its clock. Their keys must
have lost that hour, and not the years that have passed by the date.
"""
import json
import sys

from make_fixtures import booted
from releases import FIXTURES, unpack
from rig.checks import PATIENCE, expect
from rig.node import Node, path_of, wait_ready
from rig.process import scratch

HOUR = 3600


def check(binary, shim, release, name):
    expected = json.loads((FIXTURES / release / f"{name}.json").read_text())
    with scratch() as folder:
        unpack(release, name, folder)
        node = Node(binary, folder, 1, expected["nodes"][0]["http_port"], shims=[shim])
        wait_ready([node.start(**booted(expected["uptime"] + HOUR))])
        for key, seconds in expected["seconds_left"].items():
            reply = node.ask("GET", path_of(key) + "?timeout=50s")
            expect(reply.status == 200, f"{name}: {key} is answered with {reply.status}")
            lost = seconds - int(reply.headers["X-KV-TTL"])
            expect(abs(lost - HOUR) < PATIENCE, f"{name}: {key} has lost {lost} s")
    print(f"{name}: its keys have lost an hour")


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    for store in ("memory", "rocksdb"):
        check(*sys.argv[1:], f"{store}-dated")
