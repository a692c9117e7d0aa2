#!/usr/bin/env python3
"""Compares the processor time of the store in memory among many keys, in two builds of cache-bench.

    tests/bench/write_cost.py CACHE_BENCH OTHER_CACHE_BENCH

To compare with a release, copy cache_bench.cpp into its sources and build it there. The two take
turns, and their snapshots must be equal. The last line is the ratio for a write.
"""
import argparse
import statistics

import peers


def run(program: str, kind: str, keys: int) -> dict[str, int]:
    words = peers.output(program, kind, str(keys)).split()
    return dict(zip(words[::2], map(int, words[1::2])))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", nargs=2, metavar="CACHE_BENCH")
    parser.add_argument("--kind", choices=("plain", "ttl", "full"), default="ttl",
                        help="keys without or with a time to live, or a full cache that evicts")
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=5)
    args = parser.parse_args()
    peers.require(*args.programs)
    rounds = [[run(program, args.kind, args.keys) for program in args.programs]
              for _ in range(args.rounds)]
    if len({figures["hash"] for pair in rounds for figures in pair}) != 1:
        raise SystemExit("the snapshots differ")
    print(f"{'ns per key':10}{'this':>8}{'other':>8}{'ratio':>8}")
    for name in ("fill", "snapshot", "read", "write"):
        own, other = (statistics.median(pair[side][name] for pair in rounds) for side in (0, 1))
        print(f"{name:10}{own:8.0f}{other:8.0f}{own / other:8.2f}")


if __name__ == "__main__":
    main()
