#!/usr/bin/env python3
"""allocator.py KVSERVER [TEST...]: a server that was built with jemalloc uses it."""
import json
import random
import re
from pathlib import Path

from cases import expect_in, run
from rig.checks import PATIENCE, expect, wait_for
from rig.node import wait_ready


def write_all(node, operation, keys):
    for at in range(0, len(keys), 100):
        batch = ",".join(f'{{"key":"{key}",{operation}}}' for key in keys[at:at + 100])
        reply = node.ask("POST", "/v1/batch?timeout=2m", f"[{batch}]", timeout=PATIENCE)
        expect(reply.status == 200, reply)


def put(size):
    return f'"op":"put","value":"{"v" * size}"'


def test_the_data_is_in_jemalloc(node):
    """Catches a library that is loaded but unused, and settings that the linker has dropped."""
    short_json_at_exit = "stats_print:true,stats_print_opts:Jlxeh"
    wait_ready([node.start("--bootstrap", MALLOC_CONF=short_json_at_exit)])
    write_all(node, put(3300), range(1000))
    expect(node.stop() == 0, node.ending())
    log = node.logged()
    expect_in(log, "tokens are off, the allocator is jemalloc")
    expect("<jemalloc>" not in log, "jemalloc refuses a setting")
    report = json.loads(log[log.index('{"jemalloc"'):])["jemalloc"]
    expect(report["opt"]["narenas"] == 1, report["opt"])
    expect(report["stats"]["background_thread"]["num_threads"] == 1, report["stats"])
    size_class = [each["size"] for each in report["arenas"]["bin"]].index(3584)
    expect(report["stats.arenas"]["0"]["bins"][size_class]["nmalloc"] >= 1000,
           "the values were allocated elsewhere")


def test_memory_returns_after_keys_are_deleted_at_random(node):
    """Nearly every page keeps a value, so the node has to repack."""
    def resident_mib():
        status = Path(f"/proc/{node.process.pid}/status").read_text()
        return int(re.search(r"RssAnon:\s+(\d+)", status)[1]) >> 10

    wait_ready([node.start("--bootstrap", "--max-data=0")])
    keys = range(180_000)
    write_all(node, put(1700), keys)
    expect(resident_mib() > 300, "the data is too small for this test")
    write_all(node, '"op":"delete"', random.Random(1).sample(keys, len(keys) * 4 // 5))
    limit = (node.status()["bytes"] >> 20) + 160
    wait_for([node], lambda: resident_mib() <= limit, "the memory returns", PATIENCE)


if __name__ == "__main__":
    run(globals())
