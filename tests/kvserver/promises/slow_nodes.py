#!/usr/bin/env -S python3 -B
"""Slow links depose no leader and carry a snapshot once, and a leader with a slow disk hands over.

A stall of the machine can cause an election too. A case has no verdict if it has measured one.
"""
import json
import os
import sys
import time

import promises
from api import describe, is_delayed
from cases import member_of, put, run, wait_compacted
from promises import Inconclusive
from rig.checks import expect
from stalls import Stalls
from trial import OneLeader, stall_of

MBIT = 125_000  # Bytes a second.
CRAWL_US = 200_000  # What a sync takes on the slow disk.


def large_value(cluster):
    """The value takes twice the election timeout to reach a follower."""
    cluster.found()
    value = os.urandom(1_000_000)
    with Stalls(cluster) as stalls, cluster.network.throttling(8 * MBIT):
        leader = OneLeader(cluster)
        put(leader.node, "large", value)
        for node in cluster.nodes:
            reply = node.ask("GET", "/v1/kv/large?timeout=50s")
            evidence = f"{node} answers {describe(reply)}"
            promises.SLOW_LINK.check_timing(not is_delayed(reply), evidence, stalls.excuse)
            expect((reply.status, reply.body) == (200, value), evidence)
        promises.SLOW_LINK.check_timing(not leader.election(), "it is deposed", stalls.excuse)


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

    def is_deposed():
        status = leader.status()
        return (status["leader"], status["term"]) != (leader.number, term)

    def is_connected(node, peer):
        page = node.ask("GET", "/metrics").body.decode()
        return f'raft_peer_connected{{peer="{peer.number}"}} 1' in page

    with Stalls(cluster) as stalls, cluster.network.throttling(1.6 * MBIT):
        if is_deposed():
            raise Inconclusive("there was an election before the links were slow")
        # If both nodes dial, the connection from the smaller id replaces the other one. That would
        # restart the transfer and drop the chunks under way, so only the smaller id may dial.
        with cluster.network.refusing_dials_to(min(leader.number, follower.number)):
            follower.start()
            cluster.wait(lambda: is_connected(leader, follower) and is_connected(follower, leader),
                         "the follower is connected")
        cluster.wait(lambda: cluster.network.carried - before > allowed or is_deposed()
                     or follower.metric("raft_snapshots_installed_total"), "it has the snapshot")
        carried = cluster.network.carried - before
        promises.SLOW_LINK.check_timing(not is_deposed(), "it is deposed", stalls.excuse)
        # The receiver rightly asks again for a chunk whose sender has stalled.
        evidence = f"{carried} bytes were sent for a snapshot of {size}"
        promises.SLOW_LINK.check_timing(carried <= allowed, evidence, stalls.excuse)


def slow_disk(cluster):
    """Syncs of 200 ms cause no election timeout, so only the leader itself can end its term."""
    cluster.found()
    with Stalls(cluster) as stalls:
        slow = cluster.leader()
        other = cluster.others(slow)[0]

        def while_writing(condition, what):
            cluster.wait(lambda: put(other, "key", "value") and condition(), what)

        def is_named():
            lines = slow.logged().splitlines()
            return any(" warn" in line and "this node's disk takes" in line for line in lines)

        with slow.disk("crawl"):
            while_writing(lambda: other.status()["leader"] not in (0, slow.number), "another leads")
            cluster.wait(lambda: is_named() or stalls.excuse(), "a warning names the disk")
            promises.SLOW_DISK.check_timing(is_named(), "no warning names the disk", stalls.excuse)
            for node in cluster.nodes:
                while_writing(lambda node=node: member_of(node, slow).get("health") == "slow",
                              f"{node} names the slow member")
            refuse_slow_member(cluster, other, slow)
    while_writing(lambda: member_of(other, slow).get("health") == "ok", "it is well again")
    refuse_dead_member(cluster, slow)


def transfer(asked, target):
    return asked.ask("POST", "/v1/cluster/leader", json.dumps({"to": target.number}))


def refuse_slow_member(cluster, asked, slow):
    """The leader compares the member with its own last write, which must be quick and recent."""
    begun = 0

    def is_leader_quick():
        nonlocal begun
        leader, begun = cluster.leader(), time.monotonic()
        put(leader, "key", "value")
        own = member_of(leader, leader)
        is_quick = 0 < own["sync_us"] + own["apply_delay_us"] < CRAWL_US / 5
        return is_quick and member_of(leader, slow).get("sync_us", 0) >= CRAWL_US

    with Stalls(cluster) as stalls:
        cluster.wait(is_leader_quick, "the leader is much quicker")
        waited = time.monotonic() - begun
        reply = transfer(asked, slow)
        evidence = f"a transfer to the slow member gets {describe(reply)}"
        expect(reply.status in (204, 409) or is_delayed(reply), evidence)
        promises.SLOW_DISK.check_timing(reply.status == 409, evidence,
                                        lambda: stall_of(waited) or stalls.excuse(since=begun))


def refuse_dead_member(cluster, dead):
    dead.stop(kill=True)
    others = cluster.others(dead)
    with Stalls(cluster) as stalls:
        cluster.leadership(others)
        for node in others:
            cluster.wait(lambda node=node: member_of(node, dead).get("health") == "silent",
                         f"{node} misses the dead member")
        for node in others:
            reply = transfer(node, dead)
            evidence = f"a transfer to the dead member gets {describe(reply)}"
            expect(is_delayed(reply), evidence)
            is_refused = reply.status == 504 and b"does not answer" in reply.body
            promises.SLOW_DISK.check_timing(is_refused, evidence, stalls.excuse)


CASES = {large_value: [], slow_snapshot: ["--snapshot-log-bytes=64KiB"], slow_disk: []}

if __name__ == "__main__":
    sys.exit(run(__doc__, CASES))
