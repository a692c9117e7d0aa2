#!/usr/bin/env python3
"""How soon a node with much data is back after `kill -9`, and how soon a new one has all of it.

    tests/bench/large_state.py build/bench/kvserver/kvserver                # 500 MB
    tests/bench/large_state.py --megabytes 1000 build/bench/kvserver/kvserver

Three nodes on this machine, values of 2 KiB, both stores. The killed node missed a second of writes.
While the new one gets the data, others write at a quarter of the highest rate: 99 % of their writes
take at most the times shown, before it comes and meanwhile.
"""
import argparse
import concurrent.futures
import contextlib
import glob
import math
import os
import tempfile
import time

from cluster import Cluster

VALUE_BYTES = 2048
LOAD = {"rate": 2500, "seconds": 5, "value_bytes": VALUE_BYTES}


def seconds_of(work):
    begun = time.monotonic()
    work()
    return time.monotonic() - begun


def transfer_rate(folder, joining):
    """MB a second at which a snapshot grows in `folder`, until the future `joining` is done."""
    seen = {}
    while not joining.done():
        for path in glob.glob(f"{folder}/*[0-9].tmp"):
            with contextlib.suppress(OSError):
                seen.setdefault(os.path.getsize(path), time.monotonic())
        time.sleep(0.05)
    joining.result()
    if len(seen) < 2:
        return math.nan
    return (max(seen) - min(seen)) / (seen[max(seen)] - seen[min(seen)]) / 1e6


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", help="kvserver")
    parser.add_argument("--megabytes", type=int, default=500)
    parser.add_argument("--seconds", type=int, default=20, help="for which they write then")
    parser.add_argument("--clients", type=int, default=64, help="that write beside the new node")
    parser.add_argument("--folder", default=os.getcwd(), help="on the disk to be tried")
    arguments = parser.parse_args()
    load = {**LOAD, "connections": arguments.clients}

    print("store     filled in   back after a kill   new node   MB/s   "
          "p99 before, meanwhile   MiB a node")
    for store in ("memory", "rocksdb"):
        with tempfile.TemporaryDirectory(prefix="large_", dir=arguments.folder) as folder:
            with Cluster(arguments.binary, folder,
                         flags=[f"--store={store}", "--max-data=0"]) as cluster:
                keys = arguments.megabytes * 1_000_000 // VALUE_BYTES
                filled = seconds_of(lambda: cluster.fill(keys, VALUE_BYTES))
                cluster.kill(3)
                cluster.load(arguments.binary, connections=16, seconds=1, value_bytes=VALUE_BYTES)
                back = seconds_of(lambda: cluster.start(3))
                before = cluster.load(arguments.binary, **load)
                with concurrent.futures.ThreadPoolExecutor() as beside:
                    meanwhile = beside.submit(cluster.load, arguments.binary,
                                              **{**load, "seconds": arguments.seconds})
                    new = beside.submit(seconds_of, lambda: cluster.add(4))
                    rate = transfer_rate(f"{folder}/4/snapshots", new)
                print(f"{store:8} {filled:8.1f} s {back:17.1f} s {new.result():8.1f} s {rate:6.0f} "
                      f"{before['p99']:8.1f} ms {meanwhile.result()['p99']:8.1f} ms "
                      f"{cluster.memory_mib():12.0f}", flush=True)


if __name__ == "__main__":
    main()
