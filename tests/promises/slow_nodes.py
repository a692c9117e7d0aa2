#!/usr/bin/env -S python3 -B
"""Slow links depose no leader and carry a snapshot once, and a leader with a slow disk hands over.

A stall of the machine can cause an election too, so a case fails only if it fails three times.
"""
import json
import os
import pathlib
import sys

from cases import member_of, put, run, wait_compacted
from compat import expect

MBIT = 125_000  # Bytes a second.


def large_value(cluster):
    """The value takes twice the election timeout to reach a follower."""
    cluster.found()
    leader, term = cluster.leadership()
    with cluster.network.throttling(8 * MBIT):
        put(leader, "large", os.urandom(1_000_000))
        for node in cluster.nodes:
            reply = node.ask("GET", "/v1/kv/large?timeout=50s")
            expect(len(reply.body) == 1_000_000, f"{node} answers {reply.status}")
    expect(cluster.leadership() == (leader, term), "there was an election")


def slow_snapshot(cluster):
    """Each chunk of the snapshot takes longer than the receiver waits for a silent sender."""
    cluster.found()
    leader, term = cluster.leadership()
    follower = cluster.others(leader)[0]
    follower.stop()
    size = 1_600_000
    for key in range(8):
        put(leader, f"key/{key}", os.urandom(size // 8))
    wait_compacted(cluster, leader, leader.status()["last_index"])
    allowed = 1.5 * size  # Some of the log after the snapshot is sent too.
    before = cluster.network.carried
    with cluster.network.throttling(1.6 * MBIT):
        follower.start()
        cluster.wait(lambda: cluster.network.carried - before > allowed
                     or follower.metric("raft_snapshots_installed_total"), "it has the snapshot")
        carried = cluster.network.carried - before
    expect(carried <= allowed, f"{carried} bytes were sent for a snapshot of {size}")
    expect(cluster.leadership() == (leader, term), "there was an election")


def slow_disk(cluster):
    """Syncs of 200 ms cause no election timeout, so only the leader itself can end its term."""
    cluster.found()
    slow = cluster.leader()
    other = cluster.others(slow)[0]

    def while_writing(condition, what):
        cluster.wait(lambda: put(other, "key", "value") and condition(), what)

    with slow.disk("crawl"):
        while_writing(lambda: other.status()["leader"] not in (0, slow.number), "another one leads")
        lines = pathlib.Path(slow.log).read_text().splitlines()
        expect(any(" warn" in line and "this node's disk takes" in line for line in lines),
               "no warning names the disk")
        for node in cluster.nodes:
            while_writing(lambda node=node: member_of(node, slow).get("health") == "slow",
                          f"{node} names the slow member")
        refused = other.ask("POST", "/v1/cluster/leader", json.dumps({"to": slow.number}))
        expect(refused.status == 409, f"a transfer to the slow member gets {refused}")
    while_writing(lambda: member_of(other, slow).get("health") == "ok", "it is well again")

    slow.stop(kill=True)
    for node in cluster.others(slow):
        cluster.wait(lambda node=node: member_of(node, slow).get("health") == "silent",
                     f"{node} misses the dead member")
    for node in cluster.others(slow):
        refused = node.ask("POST", "/v1/cluster/leader", json.dumps({"to": slow.number}))
        expect(refused.status == 504 and b"does not answer" in refused.body,
               f"a transfer to the dead member gets {refused}")


CASES = {large_value: [], slow_snapshot: ["--snapshot-log-bytes=64KiB"], slow_disk: []}

if __name__ == "__main__":
    sys.exit(run(__doc__, CASES, tries=3))
