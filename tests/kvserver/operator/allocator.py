#!/usr/bin/env python3
"""allocator.py KVSERVER [TEST...]: a server with jemalloc uses it, and works with heap tools."""
import json
import random
import re
import shutil
from pathlib import Path

from cases import expect_in, run
from rig.checks import PATIENCE, expect, wait_for
from rig.node import wait_ready

REPORT_AT_EXIT = "stats_print:true,stats_print_opts:Jlxeh"


def write_all(node, operation, keys):
    for at in range(0, len(keys), 100):
        batch = ",".join(f'{{"key":"{key}",{operation}}}' for key in keys[at:at + 100])
        reply = node.ask("POST", "/v1/batch?timeout=2m", f"[{batch}]", timeout=PATIENCE)
        expect(reply.status == 200, reply)


def put(size):
    return f'"op":"put","value":"{"v" * size}"'


def jemalloc_report(log):
    return json.JSONDecoder().raw_decode(log, log.index('{"jemalloc"'))[0]["jemalloc"]


def test_the_data_is_in_jemalloc(node):
    """Catches a library that is loaded but unused, and settings that the linker has dropped."""
    wait_ready([node.start("--bootstrap", MALLOC_CONF=REPORT_AT_EXIT)])
    write_all(node, put(3300), range(1000))
    expect(node.stop() == 0, node.ending())
    log = node.logged()
    expect_in(log, "tokens are off, the allocator is jemalloc")
    expect("<jemalloc>" not in log, "jemalloc refuses a setting")
    report = jemalloc_report(log)
    expect(report["opt"]["narenas"] == 1, report["opt"])
    expect(report["stats"]["background_thread"]["num_threads"] == 1, report["stats"])
    size_class = [each["size"] for each in report["arenas"]["bin"]].index(3584)
    expect(report["stats.arenas"]["0"]["bins"][size_class]["nmalloc"] >= 1000,
           "the values were allocated elsewhere")


def serve_with(node, library, store, **variables):
    """Writes 20 MB of values to a new node that has preloaded the library, and stops the node."""
    shutil.rmtree(node.data, ignore_errors=True)
    wait_ready([node.start("--bootstrap", f"--store={store}", LD_PRELOAD=library, **variables)])
    expect_in(Path(f"/proc/{node.process.pid}/maps").read_text(), library)
    write_all(node, put(5000), range(4000))
    for key in range(300):
        expect(node.ask("GET", f"/v1/kv/{key}?timeout=2m").body == b"v" * 5000, "another value")
    expect(node.stop() == 0, node.ending())


def test_a_heap_profiler_sees_the_data(node):
    """Catches an operator new or an aligned_alloc() that does not call malloc()."""
    serve_with(node, "libmemusage.so", "memory", MALLOC_CONF=REPORT_AT_EXIT)
    log = re.sub("\x1b[^m]*m", "", node.logged())
    peak = int(re.search(r"heap peak: (\d+)", log)[1])
    expect(peak > 20_000_000, f"the profiler sees only {peak} bytes")
    seen = sum(map(int, re.findall(r"alloc\| +(\d+)", log)))
    arena = jemalloc_report(log)["stats.arenas"]["0"]
    served = arena["small"]["nrequests"] + arena["large"]["nrequests"]
    print(f"the profiler sees {seen} of {served} allocations")
    expect(seen > 0.99 * served, "allocations bypass the profiler")


def test_another_malloc_can_be_preloaded(node):
    """Catches a block that one allocator hands out and the other frees."""
    for store in ("memory", "rocksdb"):
        serve_with(node, "libc_malloc_debug.so.0", store, MALLOC_CHECK_="3")
        serve_with(node, "libc.so.6", store)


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
