#!/usr/bin/env python3
"""Loads two variants of kvserver in turns, and compares the second one with the first.

    tests/bench/paired.py OLD NEW                                          # needs wrk
    tests/bench/paired.py NEW 'NEW --store=rocksdb' --loads read,pipelined-read

A variant is a program and its flags, and runs as a cluster of three. Their order alternates, so
that a drift of the machine affects both. Each ratio is the median over the rounds, and above 1 the
second variant is better. Processor time is that of all nodes.
"""
import argparse
import contextlib
import secrets
import statistics
from typing import NamedTuple

from measure import MeasuredCluster, Result


class Load(NamedTuple):
    method: str
    connections: int
    depth: int = 1  # Pipelined requests.
    batch: int = 0  # Writes in one request.


LOADS = {
    "single-write": Load("PUT", 1),
    "write": Load("PUT", 64),
    "read": Load("GET", 64),
    "pipelined-write": Load("PUT", 1, depth=64),
    "pipelined-read": Load("GET", 1, depth=64),
    "batch": Load("POST", 1, batch=64),
}


def summary(first: list[Result], second: list[Result]) -> str:
    rates = sorted(b.rate / a.rate for a, b in zip(first, second))
    cpu = statistics.median(a.total["cpu_us"] / b.total["cpu_us"] for a, b in zip(first, second))
    medians = (statistics.median(run.rate for run in runs) for runs in (first, second))
    return ("".join(f"{rate:10,.0f}" for rate in medians) +
            f"{statistics.median(rates):7.2f} ({rates[0]:.2f} to {rates[-1]:.2f}){cpu:16.2f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("variants", nargs=2)
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--seconds", type=int, default=1)
    parser.add_argument("--loads", default=",".join(LOADS))
    parser.add_argument("--follower", action="store_true", help="load a follower")
    parser.add_argument("--tls", action="store_true", help="for clients and between the nodes")
    parser.add_argument("--secure-second", action="store_true",
                        help="give the second variant TLS and a token")
    parser.add_argument("--key-prefix", default="k", help="a key is this text and a number")
    parser.add_argument("--value-bytes", type=int, default=128)
    options = parser.parse_args()
    shape = {"key_prefix": options.key_prefix, "value_bytes": options.value_bytes}
    if not set(options.loads.split(",")) <= set(LOADS):
        parser.error(f"the loads are: {', '.join(LOADS)}")
    with contextlib.ExitStack() as stack:
        runs: dict[MeasuredCluster, list[Result]] = {}
        for binary, *flags in map(str.split, options.variants):
            token = secrets.token_hex(32) if options.secure_second and runs else None
            cluster = stack.enter_context(MeasuredCluster.running(
                binary, flags, tls=options.tls or bool(token), token=token))
            cluster.measure("PUT", 1, depth=64, **shape)  # Writes the keys that the reads ask for.
            runs[cluster] = []
        print(f"{'requests/s':16}{'first':>10}{'second':>10}{'ratio':>7}{'processor time':>31}")
        for name in options.loads.split(","):
            load = LOADS[name]
            for number in range(options.rounds):
                for cluster in reversed(runs) if number % 2 else runs:
                    runs[cluster].append(cluster.measure(
                        load.method, load.connections, seconds=options.seconds, depth=load.depth,
                        batch=load.batch, on_follower=options.follower, **shape))
            first, second = (results[-options.rounds:] for results in runs.values())
            print(f"{name:16}{summary(first, second)}", flush=True)


if __name__ == "__main__":
    main()
