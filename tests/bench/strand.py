#!/usr/bin/env python3
"""How much of the leader's processor time stays on its strand when it has I/O threads.

    tests/bench/strand.py build/bench/kvserver/kvserver   # needs wrk

The last two lines have that share, whose inverse bounds what more cores can give, and the leader's
whole time per request against that without I/O threads.
"""
import argparse

from measure import Costs, MeasuredCluster, reported


def leader_costs(binary: str, threads: int, tls: bool) -> dict[str, Costs]:
    with MeasuredCluster.running(binary, flags=[f"--io-threads={threads}"], tls=tls) as cluster:
        return {method: reported(f"{method}, {threads} I/O threads",
                                 cluster.measure(method, 256, seconds=3)).loaded
                for method in ("PUT", "GET")}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver")
    parser.add_argument("--io-threads", type=int, default=1)
    parser.add_argument("--tls", action="store_true")
    options = parser.parse_args()
    without = leader_costs(options.kvserver, 0, options.tls)
    for method, costs in leader_costs(options.kvserver, options.io_threads, options.tls).items():
        print(f"{method}: {costs['strand_us'] / costs['cpu_us']:.2f} on the strand, "
              f"{costs['cpu_us'] / without[method]['cpu_us']:.2f} times the total")


if __name__ == "__main__":
    main()
