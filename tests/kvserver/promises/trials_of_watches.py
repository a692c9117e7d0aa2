"""Trials of watches and long polls."""
import concurrent.futures
import contextlib
import threading
import time

import promises
from api import describe, entries_of, is_delayed, new_key, on_key, unique
from promises import Inconclusive
from rig.checks import BROKEN_CONNECTION, PATIENCE, expect
from trial import attempt, checks

POLLS, POLL_TIMEOUT = 24, 1
WATCHES, WRITERS = 300, 3


@checks(promises.LONG_POLL)
def long_polls(api):
    """Polls wait for longer than their `timeout`, and then the key changes."""
    node, key = api.any_node(), f"polled/{unique()}"
    index = api.must(on_key("PUT", key, "old", once=new_key())).headers["ETag"].strip('"')
    poll = on_key("GET", key, index=index, wait=PATIENCE, timeout=POLL_TIMEOUT)
    api.cluster.wait(lambda: node.metric("kv_watchers") == 0, f"earlier watches on {node} end")
    snapshots = node.metric("raft_snapshots_installed_total")

    def send():
        return api.send(poll, node), time.monotonic()

    with concurrent.futures.ThreadPoolExecutor(POLLS) as pool:
        polls = [pool.submit(send) for _ in range(POLLS)]
        api.cluster.wait(
            lambda: any(each.done() for each in polls) or node.metric("kv_watchers") == POLLS,
            "the polls wait",
        )
        have_begun = not any(each.done() for each in polls)
        time.sleep(POLL_TIMEOUT + 0.1)
        early, changed = [each for each in polls if each.done()], time.monotonic()
        api.must(on_key("PUT", key, "new", once=new_key()))
    api.must(on_key("GET", key), [node])
    has_restored = node.metric("raft_snapshots_installed_total") > snapshots
    for each in polls:
        reply, ended = each.result()
        if reply and reply.status == 200:  # A snapshot ends a poll early.
            is_right = reply.body == b"new" or (has_restored and reply.body == b"old")
            holds = is_right and ended - changed < PATIENCE / 2
        elif reply and reply.status == 504:  # The reads before and after the wait can time out.
            holds = has_restored or not have_begun or ended - changed >= POLL_TIMEOUT
        else:
            holds = each in early and is_delayed(reply)
        evidence = f"{ended - changed:.2f} s after the change, a poll gets {describe(reply)}"
        promises.LONG_POLL.check(holds, evidence)
    api.clear("polled/")
    if early:
        raise Inconclusive("a poll ended before the change")


def watches_of_the_present(api):
    """Watches without `from` begin while writers keep the node busy."""
    node, is_over = api.any_node(), threading.Event()
    acknowledged = 0

    def write():
        nonlocal acknowledged
        while not is_over.is_set():
            reply = api.send(on_key("PUT", "busy", "x"), node)
            if reply and reply.status < 300:
                acknowledged = int(reply.headers["X-Raft-Index"])

    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        writers = [pool.submit(write) for _ in range(WRITERS)]
        try:
            until = time.monotonic() + 5
            for _ in range(WATCHES):
                if time.monotonic() < until:
                    check_start_of_watch(api, node, acknowledged)
        finally:
            is_over.set()
    for writer in writers:
        writer.result()


def check_start_of_watch(api, node, acknowledged):
    with api.watch(node, "busy", None, PATIENCE) as watch:
        if watch.status < 500:
            refusal = watch.status != 200 and watch.read()
            promises.EVERY_CHANGE.check(not refusal, f"a watch of the present gets {refusal}")
            start = int(watch.headers["X-KV-Watch-From"])
            evidence = f"a watch starts at {start}, after write {acknowledged} was acknowledged"
            promises.LINEARIZABLE.check(start > acknowledged, evidence)


@checks(promises.NO_SILENT_GAP)
def slow_watcher(api):
    """A watcher reads nothing while more is written than the history and the sockets hold."""
    leader, key, writes = api.cluster.leader(), f"flood/{unique()}", 30
    versions, is_told = [], False
    with contextlib.suppress(*BROKEN_CONNECTION), api.watch(leader, key, None, PATIENCE) as watch:
        if watch.status != 200:
            expect(is_delayed(watch), f"the watch gets {watch.status}")
            raise Inconclusive(f"the watch got {watch.status}")
        try:
            for _ in range(writes):
                attempt(api, on_key("PUT", key, "x" * (900 << 10), timeout=60), leader)
        finally:
            api.clear("flood/")
        for (event,) in entries_of(watch):
            if event["event"] == "put":
                versions.append(event["version"])
            elif event["event"] != "progress":
                is_told = event["event"] == "overflow" or len(versions) == writes
                promises.NO_SILENT_GAP.check(is_told, f"the deletion follows versions {versions}")
                break
    expected = list(range(1, len(versions) + 1))
    promises.NO_SILENT_GAP.check_equal(versions, expected, "the versions that a slow watcher got")


ALL = [long_polls, watches_of_the_present, slow_watcher]
