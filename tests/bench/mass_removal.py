#!/usr/bin/env python3
"""What others notice while a million keys expire at once, are evicted, or are deleted.

    tests/bench/mass_removal.py build/bench/kvserver/kvserver

Three nodes on this machine under 2,000 writes a second, both stores. Times in milliseconds.
"""
import argparse
import os
import time

from loaded import LoadedCluster
from rig.network import in_background
from rig.node import wait_ready

LOAD = dict(rate=2000, connections=64)


def expire(cluster, keys):
    deadline = time.monotonic() + 30 + keys / 8_000
    cluster.fill(keys, 1, lambda: deadline - time.monotonic())
    yield
    time.sleep(max(0, deadline - time.monotonic()))
    yield


def evict(cluster, keys):
    cluster.fill(keys, 1, lambda: 3600)
    yield
    for node in cluster.nodes:
        node.stop(kill=True)
        wait_ready([node.start("--max-data=10MiB")])
    yield


def delete(cluster, keys):
    cluster.fill(keys, 1)
    yield
    in_background(remove_all, cluster.leader())
    yield


def remove_all(leader):
    reply = leader.ask("DELETE", "/v1/kv?prefix=key&timeout=60s", timeout=None)
    assert reply.status < 300, reply


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", help="kvserver")
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--seconds", type=int, default=20)
    parser.add_argument("--way", nargs="+", default=["expire", "evict", "delete"])
    parser.add_argument("--store", nargs="+", default=["memory", "rocksdb"])
    parser.add_argument("--folder", default=os.getcwd(), help="on the disk to be tried")
    arguments = parser.parse_args()

    print("store    keys        p50    p99    max   meanwhile    p99    max   left")
    for store in arguments.store:
        for way in map(globals().get, arguments.way):
            flags = [f"--store={store}"]
            with LoadedCluster.running(arguments.binary, flags, parent=arguments.folder) as cluster:
                steps = way(cluster, arguments.keys)
                next(steps)
                before = cluster.load(arguments.binary, seconds=arguments.seconds, **LOAD)
                next(steps)
                during = cluster.load(arguments.binary, seconds=arguments.seconds, **LOAD)
                print(f"{store:8} {way.__name__:8}"
                      f"{before['p50']:7.1f}{before['p99']:7.1f}{before['max']:7.1f}"
                      f"{during['p50']:12.1f}{during['p99']:7.1f}{during['max']:7.1f}"
                      f"{cluster.nodes[0].status()['keys']:9}", flush=True)


if __name__ == "__main__":
    main()
