#!/usr/bin/env python3
"""Measures the processor time of a call in the clients, beside redis-py and ioredis.

    NODE_PATH=FOLDER/node_modules tests/bench/clients.py KVSERVER [--other CLIENTS]

NODE_PATH must lead to ioredis. The systems take turns, and each figure is the median of the
client's own microseconds for one call. Values have 128 bytes. The row `large` reads one such value,
and then several of 100 kB at once. --other adds the clients of another folder, such as that of an
earlier release. Redis syncs every write, since a client that has waited for a sync needs more
processor time afterwards. Python's calls with 64 in flight use asyncio.
"""
import argparse
import os
import socket
import statistics
import sys
from pathlib import Path

import peers
from loaded import LoadedCluster
from rig.ports import HOST, take_ports
from rig.process import Process

HERE = Path(__file__).resolve().parent
PROGRAMS = {"Python": [sys.executable, "-B", str(HERE / "client_load.py")],
            "JavaScript": ["node", str(HERE / "client_load.mjs")]}
WARM_UP = 6000  # Node.js needs about 4,000 calls until their cost settles.
# The language, the call, how many calls are in flight, how many are measured, and an option.
LOADS = [("Python", "set", 1, 500, ""), ("Python", "get", 1, 2000, ""),
         ("Python", "many", 1, 500, ""), ("Python", "get", 64, 6400, ""),
         ("Python", "get", 64, 6400, "batch_reads"),
         ("JavaScript", "set", 64, 6400, ""), ("JavaScript", "set", 64, 64_000, "batchWrites"),
         ("JavaScript", "get", 1, 2000, ""), ("JavaScript", "get", 64, 64_000, ""),
         ("JavaScript", "many", 1, 1000, ""), ("JavaScript", "large", 8, 400, "")]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver", type=os.path.abspath)
    parser.add_argument("--other", type=os.path.abspath, metavar="CLIENTS")
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    peers.require(args.kvserver, "node", "redis-server")
    with LoadedCluster.running(args.kvserver) as cluster:
        port, leader = take_ports(1)[0], cluster.leader().http
        Process(cluster.folder, "redis").launch(
            ["redis-server", "--bind", HOST, "--port", str(port), "--save", "",
             "--appendonly", "yes", "--appendfsync", "always"])
        cluster.wait(lambda: socket.create_connection((HOST, port)).close() is None, "Redis runs")
        systems = {"kvserver": (str(HERE.parents[1] / "kvserver/clients"), leader),
                   "Redis": ("redis", f"{HOST}:{port}")}
        if args.other:
            systems["other"] = (args.other, leader)
        print(f"{'':44}", *(f"{name:>9}" for name in systems))
        for language, call, width, count, option in LOADS:
            load = [call, str(max(WARM_UP, count)), str(count), str(width), option]
            rounds = [[float(peers.output(*PROGRAMS[language], *system, *load))
                       for system in systems.values()] for _ in range(args.rounds)]
            print(f"{f'{language}, {call}, {width} in flight':32}{option:12}",
                  *(f"{statistics.median(each):9.0f}" for each in zip(*rounds)), flush=True)


if __name__ == "__main__":
    main()
