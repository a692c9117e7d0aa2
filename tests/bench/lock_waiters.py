#!/usr/bin/env python3
"""lock_waiters.py KVSERVER DRIVER: what a lock's handover costs, and who gets the lock.

DRIVER is the program clients_lock_driver. Each waiter takes the lock again and again, and holds it
for 5 ms. The waiters use either one follower, or all three nodes in equal shares.
"""
import collections
import os
import subprocess
import sys
import time

from rig.cluster import Cluster
from rig.process import Process, scratch

HANDOVERS = 450


def measure(folder, program, nodes, count):
    """Returns the log entries of a handover, and how often each node's waiters got the lock."""
    driver = Process(folder, "driver").launch([program], stdin=subprocess.PIPE,
                                              stdout=subprocess.PIPE, text=True, bufsize=1)

    def call(actor, line):
        driver.process.stdin.write(f"{actor} {line}\n")

    def answer():
        actor, status, *_ = driver.process.stdout.readline().split()
        assert status == "ok"
        return int(actor)

    for at, node in enumerate(nodes):
        call(0, f"open C{at} {node.http} 20")
        answer()
    for actor in range(count + 1):
        call(actor, f"new L{actor} C{actor % len(nodes)} {len(nodes)}/{count} 600 -")
        answer()
    for actor in range(count + 1):
        call(actor, f"enter L{actor}")
    time.sleep(1 + count / 200)
    before, wins, leaving = nodes[0].status()["commit"], collections.Counter(), set()
    while wins.total() < HANDOVERS:
        if (actor := answer()) in leaving:
            leaving.remove(actor)
            continue
        wins[actor % len(nodes)] += 1
        time.sleep(0.005)
        leaving.add(actor)
        call(actor, "leave")
        call(actor, f"enter L{actor}")
    entries = (nodes[0].status()["commit"] - before) / HANDOVERS
    driver.stop(kill=True)
    return entries, [wins[at] for at in range(len(nodes))]


def main(server, program):
    with scratch() as folder, Cluster(server, folder, ["--election-timeout=3s"]) as cluster:
        cluster.found()
        leader = cluster.leader()
        followers = cluster.others(leader)
        for name, nodes in (("one follower", followers[:1]),
                            ("leader and followers", [leader, *followers])):
            for count in (4, 400):
                entries, wins = measure(folder, os.path.abspath(program), nodes, count)
                print(f"{count} waiters, {name}: {entries:.2f} entries, wins {wins}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
