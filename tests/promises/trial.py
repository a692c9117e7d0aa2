"""What trials share. A trial sets up one situation while the other clients pause.

A trial must not blame the cluster for a busy machine. It measures what the machine took, and raises
Inconclusive where that, or an election that it did not ask for, could explain the outcome.
"""
import contextlib
import functools

import promises
from api import describe, is_transient
from compat import expect
from promises import Broken, Inconclusive

TRIES = 3


def checks(*its_promises):
    """Names the promises that may stay unchecked if the trial has no verdict."""

    def note(trial):
        trial.promises = its_promises
        return trial

    return note


def promises_of(trials):
    return {promise for trial in trials for promise in getattr(trial, "promises", ())}


def timed(trial):
    """For a promise about time, which a stall can break unseen: it must break every time."""

    @functools.wraps(trial)
    def repeat(api):
        for _ in range(TRIES - 1):
            try:
                return trial(api)
            except Broken as broken:
                print(f"  trying again, since {broken}", flush=True)
                api.cluster.wait_ready()
        return trial(api)

    return repeat


@contextlib.contextmanager
def one_leader(api):
    """Gives the leader. A promise that is broken in the block counts only if it still leads."""
    leader, term = api.cluster.leadership()
    try:
        yield leader
    except Broken as broken:
        api.fence()
        if api.cluster.leadership() != (leader, term):
            raise Inconclusive("the leader has changed") from broken
        raise


def attempt(api, request, node):
    """Sends a request once, and needs it to succeed."""
    reply = api.send(request, node)
    if is_transient(reply):
        raise Inconclusive(f"{request.target} got {describe(reply)}")
    expect(reply.status < 300, f"{request.method} {request.target}: {describe(reply)}")
    return reply


def check_replicas_agree(api, prefix="", promise=promises.SAME_STATE):
    """Nothing under the prefix may be about to change."""
    first, *others = api.cluster.nodes
    expected = api.listing(prefix, [first])
    for node in others:
        found = api.listing(prefix, [node])
        differing = {key for key in {*found, *expected} if found.get(key) != expected.get(key)}
        promise.check(not differing, f"{first} and {node} differ in {sorted(differing)}")
