#!/usr/bin/env python3
"""Writes and linearizable reads with a delay between the nodes.

    tests/bench/wan.py build/bench/kvserver/kvserver 20   # needs wrk

The last two lines have the median latency of a request among many, divided by that of one alone.
"""
import argparse

from measure import MeasuredCluster, reported
from rig.network import LINKS, Network


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver")
    parser.add_argument("round_trip_ms", type=float, nargs="?", default=20)
    parser.add_argument("--connections", type=int, default=64)
    options = parser.parse_args()
    network, ratios = Network(), {}
    network.latencies = dict.fromkeys(LINKS, options.round_trip_ms / 2000)
    with MeasuredCluster.running(options.kvserver, network=network) as cluster:
        for method in ("PUT", "GET"):
            alone, among = (
                reported(f"{method}, {count} connections", cluster.measure(method, count, keys=16))
                for count in (1, options.connections))
            ratios[method] = among.median_ms / alone.median_ms
    for method, ratio in ratios.items():
        print(f"{method}: {ratio:.2f}")


if __name__ == "__main__":
    main()
