#!/usr/bin/env python3
"""How long writes pause when the leader is killed (`kill -9`), or when its host dies.

    tests/bench/failover.py build/bench/kvserver/kvserver
    tests/bench/failover.py NEW OLD                             # two binaries, in turns
    tests/bench/failover.py --dead-host KVSERVER

Three nodes on this machine. Two of them get 500 writes a second while the third one, which leads, dies.
A dead host closes no connection and answers nothing, so `--dead-host` suspends the leader for good.
"""
import argparse
import os
import signal
import statistics
import threading

from loaded import LoadedCluster


def pause_of(binary, bench, death):
    """In milliseconds."""
    with LoadedCluster.running(binary) as cluster:
        leader = cluster.leader()
        threading.Timer(2.5, leader.process.send_signal, [death]).start()
        return cluster.load(bench, nodes=cluster.others(leader), rate=500, seconds=5)["gap"]


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries", nargs="+", help="kvserver, one or more")
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--dead-host", action="store_true")
    arguments = parser.parse_args()
    death = signal.SIGSTOP if arguments.dead_host else signal.SIGKILL

    binaries = [os.path.abspath(binary) for binary in arguments.binaries]
    pauses = {binary: [] for binary in binaries}
    for _ in range(arguments.rounds):
        for binary in binaries:
            pauses[binary].append(pause_of(binary, binaries[0], death))
    for binary, all_of_it in pauses.items():
        print(f"median {statistics.median(all_of_it):.0f} ms, at most {max(all_of_it):.0f} ms  {binary}")


if __name__ == "__main__":
    main()
