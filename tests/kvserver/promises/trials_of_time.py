"""Trials of how late a key expires."""
import time

import promises
from api import describe, new_key, on_key, unique
from promises import Inconclusive
from trial import STALL, OneLeader, attempt, checks, need, stall_of

IDLE = 0.6  # Before each handover. A cluster that loses the time since its last entry loses this.
LATE_MAX = 0.5  # As docs/server/guarantees.md allows with slow disks.


def sleep_until(moment):
    time.sleep(max(0, moment - time.monotonic()))


def check_ttl_across(api, handovers, ttl):
    """Each handover is a function that takes the leader and returns how long it took to replace.

    The log's clock may stop while a handover is under way, so that time is measured and allowed.
    A write then shows the clock exactly: it finds a key absent from its deadline on.
    """
    cluster, key = api.cluster, f"lock/{unique()}"
    leader, term = cluster.leadership()
    attempt(api, on_key("PUT", key, "held", ttl=ttl), leader)
    written, taken = time.monotonic(), []
    for handover in handovers:
        time.sleep(IDLE)
        taken.append(handover(cluster.leader()))
    sleep_until(written + ttl + sum(taken))
    age = time.monotonic() - written
    reply = api.insist(on_key("PUT", key, "taken", cas=0, once=new_key()))
    need(reply, (201, 412), "a write that asks for an absent key")

    def excuse():
        if cluster.leadership()[1] != term + len(handovers):
            return "there was an election beside the handovers"
        return stall_of(max(taken))  # A handover that times out ends in an ordinary election.

    evidence = f"a key with ttl={ttl} is there after {age:.2f} s; handovers took {sum(taken):.2f} s"
    promises.HANDOVER.check_timing(reply.status == 201, evidence, excuse)
    api.clear("lock/")


@checks(promises.HANDOVER)
def handovers(api):
    def transfer(leader):
        begun = time.monotonic()
        api.cluster.hand_over(api.random.choice(api.cluster.others(leader)))
        return time.monotonic() - begun

    check_ttl_across(api, [transfer] * 2, ttl=1.5)


@checks(promises.HANDOVER)
def rolling_restart(api):
    def restart(leader):
        begun = time.monotonic()
        leader.must_run = False
        leader.process.terminate()
        api.cluster.leadership(api.cluster.others(leader))
        taken = time.monotonic() - begun
        leader.stop()
        leader.start()
        api.cluster.wait_ready()
        return taken

    check_ttl_across(api, [restart] * 3, ttl=4)


@checks(promises.PUNCTUAL)
def idle_expiry(api):
    """Only repetitions of one write reach the log. Their round trips show that nothing stalls."""
    ttl, key = 0.3, f"idle/{unique()}"
    repeated = on_key("DELETE", "fence", once=new_key())
    leader = OneLeader(api.cluster)
    attempt(api, repeated, leader.node)
    attempt(api, on_key("PUT", key, "soon gone", ttl=ttl), leader.node)
    written = last = time.monotonic()
    while last < written + ttl + LATE_MAX + 2 * STALL:
        time.sleep(0.05)
        attempt(api, repeated, leader.node)
        before, last = last, time.monotonic()
        if stall := stall_of(last - before):
            api.clear("idle/")
            raise Inconclusive(stall)
    status = need(api.insist(on_key("GET", key)), (200, 404), "a read").status
    evidence = f"a key with ttl={ttl} is there after {last - written:.2f} s"
    promises.PUNCTUAL.check_timing(status == 404, evidence, leader.election)
    api.clear("idle/")


@checks(promises.OUTAGE)
def outage(api):
    """A majority or all nodes are down past a deadline. The first answer afterwards counts."""
    cluster, prefix = api.cluster, f"outage/{unique()}/"
    leader = OneLeader(cluster)
    for name, ttl in (("read", 1), ("lock", 1), ("count", 1), ("lasting", 3600)):
        attempt(api, on_key("PUT", prefix + name, "7", ttl=ttl), leader.node)
    written = time.monotonic()
    for node in cluster.nodes:  # A voter that has missed the term would add no time.
        attempt(api, on_key("GET", prefix + "lasting"), node)
    if reason := leader.election():
        api.clear("outage/")
        raise Inconclusive(reason)
    stopped = [leader.node, *cluster.others(leader.node)[:api.random.choice((1, 2))]]
    for node in stopped:
        node.stop(kill=True)
    sleep_until(written + 3)
    for node in stopped:
        node.start()
    for ask, status, body in (
        (on_key("GET", prefix + "read"), 404, None),
        (on_key("PUT", prefix + "lock", "", cas=0, once=new_key()), 201, None),
        (on_key("POST", prefix + "count", op="incr", once=new_key()), 200, b"1"),
        (on_key("GET", prefix + "lasting"), 200, b"7"),
    ):
        reply = api.insist(ask)
        is_right = reply.status == status and body in (None, reply.body)
        promises.OUTAGE.check(is_right, f"after {stopped} were down, {ask} gets {describe(reply)}")
    api.clear("outage/")


ALL = [handovers, rolling_restart, idle_expiry, outage]
