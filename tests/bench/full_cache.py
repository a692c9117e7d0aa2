#!/usr/bin/env python3
"""Compares the reads of a full cache, which reports them for eviction, with those of one with room.

    tests/bench/full_cache.py KVSERVER [-- FLAG...]

Both hold the same keys with a ttl; the limit of the full one is just above their size. wrk reads
them in random order over 64 connections to the leader. The two take turns.
"""
import argparse
import os
import statistics

import peers
import side_by_side

KEYS = 20_000
KEY_BYTES = 128 + 2 * 6 + 128  # What --max-data counts for a key with a ttl.


def read_rate(binary: str, flags: list[str]) -> float:
    with peers.kvserver(binary, flags) as running:
        requests = side_by_side.kvserver_requests("v" * 128)
        side_by_side.wrk(running, requests["write"], KEYS, 256, 9)
        return side_by_side.wrk(running, requests["read"], KEYS, 64, 5).rate


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver", type=os.path.abspath)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("flags", nargs="*", help="further flags for the nodes")
    args = parser.parse_intermixed_args()
    peers.require(args.kvserver, "wrk")
    limits = {"with room": 100 * KEYS * KEY_BYTES, "full": (KEYS + 100) * KEY_BYTES}
    rates: dict[str, list[float]] = {name: [] for name in limits}
    for _ in range(args.rounds):
        for name, limit in limits.items():
            flags = [f"--max-data={limit}", "--default-ttl=1d", *args.flags]
            rates[name].append(read_rate(args.kvserver, flags))
    for name, runs in rates.items():
        print(f"{name:10}{statistics.median(runs):10,.0f} reads/s")


if __name__ == "__main__":
    main()
