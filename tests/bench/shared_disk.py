#!/usr/bin/env python3
"""Writes to three nodes that share one disk, and tells whether that disturbed them.

    tests/bench/shared_disk.py build/bench/kvserver/kvserver                  # ten minutes
    tests/bench/shared_disk.py --seconds 50 NEW OLD                          # two binaries, in turns
    tests/bench/shared_disk.py --rate 2500 --clients 64 --seconds 40 --rounds 3 NEW OLD
    tests/bench/shared_disk.py --folder /mnt/slow build/bench/kvserver/kvserver -- --store=rocksdb
    tests/bench/shared_disk.py --down --clients 16 --value-bytes 1000000 --keys 200 build/bench/kvserver/kvserver

Each binary gets a fresh cluster with default settings, in a temporary folder below --folder, and
clients that write without pause, or --rate times a second, to the node that led first. `elections`
is by how much the term rose, `refused` counts replies that are no success, `longest gap` is the
longest time in which no client was told that its write is done. With --down a follower is dead
meanwhile.
"""
import argparse
import os
import sys
import time

from loaded import LoadedCluster


def measure(binary, arguments):
    # The disk is still freeing what the last cluster has left.
    os.sync()
    time.sleep(5)
    with LoadedCluster.running(binary, arguments.flags, parent=arguments.folder) as cluster:
        before = cluster.state()["term"]
        if arguments.down:
            cluster.nodes[2].stop(kill=True)
        result = cluster.load(
            arguments.binaries[0], rate=arguments.rate, connections=arguments.clients,
            seconds=arguments.seconds, value_bytes=arguments.value_bytes, keys=arguments.keys,
            mixed_sizes=arguments.mixed_sizes)
        result["memory"] = cluster.memory_mib()
        result["elections"] = cluster.state()["term"] - before
        if arguments.logs:
            for node in cluster.nodes:
                sys.stderr.write(node.logged())
        return result


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries", nargs="+", help="kvserver, one or more")
    parser.add_argument("--seconds", type=int, default=600)
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--rate", type=int, default=0, help="writes a second, if not all they can")
    parser.add_argument("--clients", type=int, default=128)
    parser.add_argument("--value-bytes", type=int, default=2048)
    parser.add_argument("--mixed-sizes", action="store_true", help="of any size up to that")
    parser.add_argument("--down", action="store_true", help="a follower is dead meanwhile")
    parser.add_argument("--keys", type=int, default=100_000)
    parser.add_argument("--folder", default=os.getcwd(), help="on the disk to be tried")
    parser.add_argument("--logs", action="store_true", help="print what the nodes have logged")
    own, flags = sys.argv[1:], []
    if "--" in own:
        at = own.index("--")
        own, flags = own[:at], own[at + 1:]
    arguments = parser.parse_args(own)
    arguments.flags = flags

    print("elections  refused  longest gap  writes/s   p50 ms   p99 ms  MiB a node  binary")
    for _ in range(arguments.rounds):
        for binary in arguments.binaries:
            run = measure(os.path.abspath(binary), arguments)
            print(f"{run['elections']:9} {run['failed']:8.0f} {run['gap']:9.0f} ms "
                  f"{run['rate']:9.0f} {run['p50']:8.1f} {run['p99']:8.1f} "
                  f"{run['memory']:11.0f}  {binary}",
                  flush=True)


if __name__ == "__main__":
    main()
