#!/usr/bin/env python3
"""64 requests pipelined on one connection, against one request on each of 64 connections.

    tests/bench/pipeline.py build/bench/kvserver/kvserver   # needs wrk

The last line has the median ratios of the rates, for writes and for linearizable reads.
"""
import argparse
import statistics

from measure import MeasuredCluster, reported


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--follower", action="store_true", help="load a follower")
    options = parser.parse_args()
    ratios: dict[str, list[float]] = {"PUT": [], "GET": []}
    with MeasuredCluster.running(options.kvserver) as cluster:
        for _ in range(options.rounds):
            for method, seen in ratios.items():
                apart = reported(f"{method}, 64 connections",
                                 cluster.measure(method, 64, on_follower=options.follower))
                piped = reported(f"{method}, pipelined",
                                 cluster.measure(method, 1, depth=64, on_follower=options.follower))
                seen.append(piped.rate / apart.rate)
    writes, reads = (statistics.median(seen) for seen in ratios.values())
    print(f"writes {writes:.2f}, reads {reads:.2f}")


if __name__ == "__main__":
    main()
