#!/usr/bin/env python3
"""Measures how much a comparison of the replicas slows down writes.

    tests/bench/comparison.py KVSERVER [--megabytes 500]

Three nodes hold values of 2 KiB, with each store. Clients overwrite a few further keys at a quarter
of their highest rate, before and during a comparison. Each second has its p99; shown are their
median and the highest.
"""
import argparse
import math
import os
import shutil
import time
from itertools import islice

from large_state import VALUE_BYTES, p99_of, quarter_of_highest_rate
from loaded import LoadedCluster


def compare(cluster: LoadedCluster) -> str:
    """The verdict."""
    result = cluster.nodes[0].ask("POST", "/v1/cluster/compare?timeout=5m", timeout=None).json()
    if result["differing"]:
        kept = shutil.copytree(cluster.folder, f"{cluster.folder}-kept")
        raise SystemExit(f"the replicas differ: {result}; logs and data are in {kept}")
    return str(result["verdict"])


def measure(store: str, cluster: LoadedCluster, binary: str, megabytes: int) -> None:
    load = {"connections": 64, "value_bytes": VALUE_BYTES, "keys": 1000}
    cluster.fill(megabytes * 1_000_000 // VALUE_BYTES, VALUE_BYTES)
    quarter = quarter_of_highest_rate(cluster, binary, load)
    with cluster.loading(binary, rate=quarter, **load) as seconds:
        before = list(islice(seconds, 15))
        begun = time.monotonic()
        verdict = compare(cluster)
        took = time.monotonic() - begun
        meanwhile = list(islice(seconds, math.ceil(took)))
    failed = sum(second["failed"] for second in before + meanwhile)
    print(f"{store:8} {verdict:>8} {took:6.1f} s {quarter:10} {failed:7.0f} {p99_of(before)} "
          f"{p99_of(meanwhile)}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver", type=os.path.abspath)
    parser.add_argument("--megabytes", type=int, default=500)
    args = parser.parse_args()
    print("store     verdict     took   writes/s  failed    p99 before     meanwhile")
    for store in ("memory", "rocksdb"):
        with LoadedCluster.running(args.kvserver, [f"--store={store}", "--max-data=0"]) as cluster:
            measure(store, cluster, args.kvserver, args.megabytes)


if __name__ == "__main__":
    main()
