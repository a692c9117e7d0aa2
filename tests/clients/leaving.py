#!/usr/bin/env python3
"""leaving.py KVSERVER [CASE...]: in Python, work ends with its caller, and each wait has an end."""
import asyncio
import contextlib
import functools
import gc
import os
import pathlib
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from common import eventually, same
from front import Exchange, Front
from rig.checks import PATIENCE, expect, run_cases
from rig.cluster import Cluster
from rig.process import scratch

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "kvserver/clients"))

from cache import AsyncCache, Cache  # noqa: E402
from lock import AsyncLock  # noqa: E402


def patient(url, **settings):
    return AsyncCache(url, patience=PATIENCE, timeout=PATIENCE, **settings)


async def until(condition, what):
    expect(await asyncio.to_thread(eventually, condition), f"not so: {what}")


async def cancel_when(condition, work):
    task = asyncio.ensure_future(work)
    await until(condition, "the call has begun")
    task.cancel()
    await asyncio.wait([task])
    with contextlib.suppress(asyncio.CancelledError):
        task.result()


def is_idle(cache):
    """Whether all sessions that the client has made are back in its pool."""
    pool = cache.cache._pool()
    return all(each in pool.idle for each in gc.get_objects()
               if type(each).__name__ == "_Session" and each.pool is pool)


def a_cancelled_call_begins_no_further_attempt(node):
    def fail_after_the_cancellation(exchange):
        is_cancelled.wait(PATIENCE)
        exchange.bad_gateway()

    async def use(call):
        cache = patient(front.url)
        await cancel_when(lambda: front.requests, call(cache))
        await asyncio.sleep(0.01)
        is_cancelled.set()
        await until(lambda: is_idle(cache), "the call ends")

    for call in (lambda cache: cache.set("a", "old"), lambda cache: cache.delete_prefix("a"),
                 lambda cache: asyncio.gather(cache.get("a"), cache.get("b")),
                 lambda cache: cache.watch("a").__anext__(),
                 lambda cache: AsyncLock(cache, "a").acquire()):
        is_cancelled = threading.Event()
        with Front(node, fail_after_the_cancellation) as front:
            asyncio.run(use(call))
            same(len(front.requests), 1)


def a_call_of_several_steps_ends_after_the_present_one(node):
    def answer_after_the_cancellation(exchange):
        is_cancelled.wait(PATIENCE)
        exchange.relay()

    async def use(call):
        cache = patient(front.url)
        await cancel_when(lambda: front.requests or front.openings, call(cache))
        is_cancelled.set()
        await until(lambda: not cache._workers().calls, "the call ends")

    Cache(node.http, patience=PATIENCE).set("steps/a", "kept")
    for call in (lambda cache: cache.delete_prefix("steps/"),
                 lambda cache: cache.delete("steps/a")):
        is_cancelled = threading.Event()
        with Front(node, answer_after_the_cancellation, serves_openings=True) as front:
            asyncio.run(use(call))
        same(node.ask("GET", "/v1/kv/steps/a").body, b"kept")


def a_cancelled_long_poll_frees_its_place(node):
    async def use(cache):
        await cache.set("polled", "")
        poll = cache.send("GET", "kv/polled", index=(await cache.entry("polled")).index, wait=600)
        await cancel_when(lambda: node.metric("kv_watchers"), poll)
        await until(lambda: not node.metric("kv_watchers") and is_idle(cache), "the poll ends")
        same(await cache.get("polled"), b"")

    asyncio.run(use(patient(node.http)))


def a_cancelled_fill_ends_its_computation_and_releases_its_lock(node):
    async def compute():
        try:
            states.append("begun")
            await asyncio.Event().wait()
        finally:
            states.append("ended")

    async def use(cache):
        async with cache.watch("fill/cancelled") as events:
            await cancel_when(lambda: states, cache.fill_once("cancelled", compute))
            same([(await events.__anext__()).type for _ in range(2)], ["put", "delete"])
        await until(lambda: states == ["begun", "ended"], "the computation ends")

    states = []
    asyncio.run(use(patient(node.http)))


def a_watch_ends_with_its_task_or_its_client(node):
    async def follow(cache):
        async for _ in cache.watch("followed/"):
            pass

    def watches():
        gc.collect()
        return node.metric("kv_watchers")

    async def use(cache):
        await cancel_when(watches, follow(cache))
        await until(lambda: not watches(), "a dropped watch ends")
        following = asyncio.ensure_future(follow(cache))
        await until(watches, "the watch begins")
        await cache.close()
        await asyncio.wait_for(following, PATIENCE)

    asyncio.run(use(patient(node.http)))
    with ThreadPoolExecutor(1) as pool, Cache(node.http, patience=PATIENCE) as cache:
        events = pool.submit(list, cache.watch("followed/"))
    same(events.result(), [])
    expect(eventually(lambda: not watches()), "a watch stays open")


def closing_a_watch_ends_the_wait_for_its_beginning(node):
    async def use(watch):
        events = asyncio.ensure_future(anext(watch, "ended"))
        await until(lambda: front.requests, "the watch is asked for")
        await watch.close()
        same(await asyncio.wait_for(events, PATIENCE / 2), "ended")

    with Front(node, Exchange.bad_gateway) as front:
        asyncio.run(use(patient(front.url).watch()))


def a_waiter_takes_over_from_a_hung_computation(node):
    """Both classes keep the manual's limit, which this test shortens."""
    def hang():
        has_begun.set()
        may_end.wait(PATIENCE)
        return "late"

    async def use(fill, key):
        first = asyncio.ensure_future(fill(key, hang))
        await until(has_begun.is_set, "the computation begins")
        values = await asyncio.gather(*(fill(key, lambda: "second") for _ in range(3)))
        may_end.set()
        same([*values, await first], [b"second"] * 4)

    cache = patient(node.http)
    in_a_thread = functools.partial(asyncio.to_thread, cache.cache.fill_once)
    for key, fill in [("hung/task", cache.fill_once), ("hung/thread", in_a_thread)]:
        has_begun, may_end = threading.Event(), threading.Event()
        with mock.patch("cache._FILL_SECONDS", 1):
            asyncio.run(use(fill, key))


def during_an_outage_the_wait_for_a_thread_counts_towards_the_patience(node):
    async def use():
        reads = asyncio.gather(*(call("a") for _ in range(count)), return_exceptions=True)
        await until(lambda: len(patiences) == 64, "all threads are busy")
        may_fail.set()
        await reads

    def retry(session, call, attempt):
        patiences.append(call.patience)
        may_fail.wait(PATIENCE)
        raise OSError

    cache = patient(node.http)
    for call, count in [(cache.entry, 65), (cache.get, 65 * 127)]:  # 127 reads share a request.
        patiences, may_fail = [], threading.Event()
        with mock.patch.object(cache.cache._pool().breaker, "outage_at"), \
                mock.patch.object(cache.cache, "_retry", retry):
            asyncio.run(use())
        same([patiences[:64], patiences[64] < PATIENCE], [[PATIENCE] * 64, True])


CASES = [a_cancelled_call_begins_no_further_attempt,
         a_call_of_several_steps_ends_after_the_present_one, a_cancelled_long_poll_frees_its_place,
         a_cancelled_fill_ends_its_computation_and_releases_its_lock,
         a_watch_ends_with_its_task_or_its_client, closing_a_watch_ends_the_wait_for_its_beginning,
         a_waiter_takes_over_from_a_hung_computation,
         during_an_outage_the_wait_for_a_thread_counts_towards_the_patience]


def main(kvserver, *only):
    for name in [name for name in os.environ if name.startswith("KV_")]:
        del os.environ[name]
    with scratch() as folder, Cluster(kvserver, folder, size=1) as cluster:
        cluster.found()
        return run_cases(CASES, cluster.nodes[0], only)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 1 else __doc__)
