"""Trials of how late a key expires."""
import time

import promises
from api import new_key, on_key, unique
from promises import Inconclusive
from trial import attempt, checks, one_leader, timed

IDLE = 0.6  # Before each handover. A cluster that loses the time since its last entry loses this.
LATE_MAX = 0.5  # As docs/guarantees.md allows with slow disks.
STALL = 0.2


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
    written, allowed = time.monotonic(), 0
    for handover in handovers:
        time.sleep(IDLE)
        allowed += handover(leader)
        leader = cluster.leader()
    sleep_until(written + ttl + allowed)
    age = time.monotonic() - written
    reply = api.insist(on_key("PUT", key, "taken", cas=0, once=new_key()))
    api.clear("lock/")
    if cluster.leadership()[1] != term + len(handovers):
        raise Inconclusive("there was an election beside the handovers")
    evidence = f"a key with ttl={ttl} is there after {age:.2f} s; handovers took {allowed:.2f} s"
    promises.HANDOVER.check(reply.status == 201, evidence)


@checks(promises.HANDOVER)
@timed
def handovers(api):
    def transfer(leader):
        begun = time.monotonic()
        api.cluster.hand_over(api.random.choice(api.cluster.others(leader)))
        return time.monotonic() - begun

    check_ttl_across(api, [transfer] * 2, ttl=1.5)


@checks(promises.HANDOVER)
@timed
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
@timed
def idle_expiry(api):
    """Only repetitions of one write reach the log. Their round trips show that nothing stalls."""
    ttl, key = 0.3, f"idle/{unique()}"
    repeated = on_key("DELETE", "fence", once=new_key())
    with one_leader(api) as leader:
        attempt(api, repeated, leader)
        attempt(api, on_key("PUT", key, "soon gone", ttl=ttl), leader)
        written = last = time.monotonic()
        while last < written + ttl + LATE_MAX + 2 * STALL:
            time.sleep(0.05)
            attempt(api, repeated, leader)
            before, last = last, time.monotonic()
            if last - before > STALL:
                api.clear("idle/")
                raise Inconclusive(f"the machine stalled for {last - before:.2f} s")
        status = api.insist(on_key("GET", key)).status
        api.clear("idle/")
        evidence = f"a key with ttl={ttl} is there after {last - written:.2f} s"
        promises.PUNCTUAL.check(status == 404, evidence)


ALL = [handovers, rolling_restart, idle_expiry]
