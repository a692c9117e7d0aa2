"""What trials share. A trial sets up one situation while the other clients pause.

A trial must not blame the cluster for a busy machine. It raises Inconclusive where an election or a
timeout keeps it from setting up its situation, but never after it has seen something wrong.
"""
import promises
from api import describe, is_delayed
from promises import Broken, Inconclusive, Missed
from rig.checks import expect

TRIES = 3
STALL = 0.2  # Seconds. A shorter pause explains neither an election nor a late expiry.


def checks(*its_promises):
    """Names the promises that may stay unchecked if the trial has no verdict."""

    def note(trial):
        trial.promises = its_promises
        return trial

    return note


def promises_of(trials):
    return {promise for trial in trials for promise in getattr(trial, "promises", ())}


def reach_verdict(trial, say):
    """Repeats the trial while it is inconclusive. Returns whether it has passed."""
    reasons = []
    while len(reasons) < TRIES:
        try:
            trial()
            return True
        except Inconclusive as reason:
            say(f"  no verdict: {reason}")
            reasons.append(reason)
    if all(isinstance(reason, Missed) for reason in reasons):
        raise Broken(f"a promise about time is missed every time: {reasons[-1]}")
    return False


def stall_of(seconds):
    """The excuse that a pause of this length gives, or None."""
    return f"the machine stalled for {seconds:.2f} s" if seconds > STALL else None


class OneLeader:
    """The leader and the term with which a trial begins."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.node, self.term = cluster.leadership()

    def election(self):
        """The excuse that an election since then gives, or None."""
        has_changed = self.cluster.leadership() != (self.node, self.term)
        return "the leader has changed" if has_changed else None


def need(reply, statuses, what):
    """The trial needs one of these statuses. Any other is wrong, unless a delay can cause it."""
    if reply is None or reply.status not in statuses:
        evidence = f"{what} gets {describe(reply)}"
        # For a second after a disk has room again, a node may still refuse writes.
        expect(is_delayed(reply) or b'"code":"storage_full"' in reply.body, evidence)
        raise Inconclusive(evidence)
    return reply


def attempt(api, request, node, statuses=range(200, 300)):
    """Sends a request once, and needs it to succeed."""
    return need(api.send(request, node), statuses, f"{request.method} {request.target}")


def check_replicas_agree(api, prefix="", promise=promises.SAME_STATE):
    """Nothing under the prefix may be about to change."""
    first, *others = api.cluster.nodes
    expected = api.listing(prefix, [first])
    for node in others:
        found = api.listing(prefix, [node])
        differing = {key for key in {*found, *expected} if found.get(key) != expected.get(key)}
        promise.check(not differing, f"{first} and {node} differ in {sorted(differing)}")
