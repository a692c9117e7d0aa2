#!/usr/bin/env python3
"""Measures the processor time of a call in the clients, beside redis-py and ioredis.

    NODE_PATH=FOLDER/node_modules tests/bench/clients.py KVSERVER [--other CLIENTS]

NODE_PATH must lead to ioredis. The systems take turns, as turns.py describes, and each figure is
the client's own microseconds for one call. The default loads are those of the manual. A number in a
load's name counts the calls in flight, for which Python uses asyncio. Values have 128 bytes. The
load `js-large` reads one such value, and then several of 100 kB at once. --other adds the clients
of another folder, such as that of an earlier release. Redis syncs every write, since a client that
has waited for a sync needs more processor time afterwards.
"""
import functools
import os
import socket
import sys
from pathlib import Path
from typing import NamedTuple

import peers
import turns
from loaded import LoadedCluster
from rig.ports import HOST, take_ports
from rig.process import Process

HERE = Path(__file__).resolve().parent
PYTHON = (sys.executable, "-B", str(HERE / "client_load.py"))
NODE = ("node", str(HERE / "client_load.mjs"))


class Load(NamedTuple):
    program: tuple[str, ...]
    call: str
    in_flight: int = 1
    option: str = ""


LOADS = {"python-set": Load(PYTHON, "set"), "python-get": Load(PYTHON, "get"),
         "python-many": Load(PYTHON, "many"), "python-get-64": Load(PYTHON, "get", 64),
         "js-set-64": Load(NODE, "set", 64), "js-batch-64": Load(NODE, "set", 64, "batchWrites"),
         "js-get": Load(NODE, "get"), "js-get-64": Load(NODE, "get", 64),
         "js-many": Load(NODE, "many"), "js-large": Load(NODE, "large", 8)}
PUBLISHED = ["python-get", "python-get-64", "js-get"]


def measure(system: tuple[str, str], load: Load, seconds: int) -> float:
    return float(peers.output(*load.program, *system, load.call, str(seconds), str(load.in_flight),
                              *filter(None, [load.option])))


def main() -> None:
    parser = turns.parser_for(__doc__)
    parser.add_argument("kvserver", type=os.path.abspath)
    parser.add_argument("--other", type=os.path.abspath, metavar="CLIENTS")
    turns.add_names(parser, "--loads", LOADS, PUBLISHED)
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
        for system in systems.values():
            measure(system, LOADS["python-set"], 0)  # Writes the keys that the reads ask for.
        for title in args.loads:
            rounds = {name: functools.partial(measure, system, LOADS[title], args.seconds)
                      for name, system in systems.items()}
            turns.report(f"{title}, microseconds", turns.take(rounds, args.rounds))


if __name__ == "__main__":
    main()
