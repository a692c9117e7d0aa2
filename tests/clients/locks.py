#!/usr/bin/env python3
"""locks.py KVSERVER [CASE...]: what lock_cases.py cannot check of Python's Lock and AsyncLock."""
import asyncio
import contextlib
import contextvars
import gc
import math
import os
import pathlib
import pickle
import sys
import threading
import time
import weakref
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from common import eventually, in_child, raised, run, same
from front import Exchange, Front
from rig.checks import PATIENCE, expect, run_cases
from rig.cluster import Cluster
from rig.process import scratch

CLIENTS = pathlib.Path(__file__).resolve().parents[2] / "kvserver/clients"
sys.path.insert(0, str(CLIENTS))

from cache import AsyncCache, Cache, RequestFailed  # noqa: E402
from lock import AsyncLock, Lock, LockLost  # noqa: E402
from recipes import Quota, count_request, is_allowed  # noqa: E402

BRIEF = 6  # Seconds. A busy machine can still renew a lock with this ttl.


def patient(*urls, kind=Cache):
    return kind(*urls, patience=PATIENCE, timeout=PATIENCE)


@contextlib.contextmanager
def suspensions():
    """Yields a function that advances only the clock which counts a suspended machine's time."""
    skipped, read = [], time.clock_gettime
    with mock.patch("time.clock_gettime", lambda clock: read(clock) + sum(skipped)):
        yield skipped.append


def hang(exchange):
    exchange.rfile.read()


def hang_after_the_acquisition(exchange):
    is_acquiring = exchange.command == "PUT" or "Prefer" in exchange.headers
    exchange.relay() if is_acquiring else hang(exchange)


def past_the_line(serve):
    """Relays a waiter's reads, and lets `serve` answer the other requests."""
    return lambda exchange: exchange.relay() if "Prefer" in exchange.headers else serve(exchange)


def expire(lock):
    patient(*lock.cache.nodes).delete(lock.key)
    same(lock.is_lost(), True)


def in_new_thread(call, *arguments):
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(call, *arguments).result()


def renewers():
    return [each for each in threading.enumerate() if each.name == "kvserver-lock"]


def a_block_renews_its_lock_and_a_bare_acquire_does_not(node):
    async def use():
        with Lock(cache, "block", BRIEF) as block:
            async with AsyncLock(patient(node.http, kind=AsyncCache), "task", BRIEF) as task:
                same(await asyncio.to_thread(bare.acquire), True)
                same(await asyncio.to_thread(Lock(cache, "bare").acquire), True)
                same([each.is_held() for each in (block, task, bare)], [True, True, False])
                same([block.is_lost(), await task.is_lost()], [False, False])
                events = [block.lost, task.lost]
                same([events[0].wait(0.01), await events[1].wait(0.01)], [False, False])
        same([events[0].wait(), await events[1].wait()], [True, True])
        expect(eventually(lambda: not renewers()), "a thread outlasts its locks")

    cache = patient(node.http)
    bare = Lock(cache, "bare", BRIEF)
    asyncio.run(use())
    same(cache.get_many(["lock/block", "lock/task"]), [None, None])


def the_check_reads_only_the_clock_and_a_loss_is_final(node):
    with Front(node) as front, suspensions() as skip:
        lock = Lock(patient(front.url), "clock", 36_000)
        same([lock.is_held(), lock.acquire(), lock.is_held()], [False, True, True])
        skip(32_000)
        same([lock.is_held(), lock.lost.is_set()], [True, False])
        skip(400)
        same([lock.is_held(), lock.lost.wait()], [False, True])
        skip(-32_400)
        raised(LockLost, lock.renew)
        raised(LockLost, lock.set, "clock", "late")
        same([lock.is_held(), lock.is_lost()], [False, True])
        same([[each.command for each in front.requests], lock.release()], [["GET", "PUT"], False])


def the_deadline_counts_from_the_first_attempt(node):
    def lose_the_answer(exchange):
        exchange.forward()
        skip(6000)
        exchange.bad_gateway()

    for name, before, after in [("taken", [], []), ("renewed", [Exchange.relay], [Lock.renew])]:
        steps = [*before, lose_the_answer, Exchange.relay]
        with Front(node, past_the_line(lambda each: steps.pop(0)(each))) as front, \
                suspensions() as skip:
            lock = Lock(patient(front.url), name, 36_000)
            for call in (Lock.acquire, *after):
                call(lock)
            skip(26_000)
            same((lock.is_held(), steps), (True, []))
            skip(400)
            same(lock.is_held(), False)


def a_late_answer_grants_the_lock_only_if_it_is_still_ours(node):
    def answer_late(exchange):
        if len(front.requests) == 1:
            exchange.forward()
            skip(3600)
            if has_expired:
                cache.delete(lock.key)
                rival.acquire()
            return exchange.bad_gateway()
        exchange.relay()

    cache = patient(node.http)
    for has_expired in (False, True):
        with Front(node, answer_late) as front, suspensions() as skip:
            lock, rival = (Lock(each, f"late/{has_expired}", 3600)
                           for each in (patient(front.url), cache))
            same([lock.acquire(0), lock.is_held()], [not has_expired] * 2)


def no_call_waits_beyond_the_deadline(node):
    """Without the deadline, each call would wait for minutes, and then raise RequestFailed."""
    def cut_off(call):
        with Front(node, hang_after_the_acquisition) as cut:
            lock = Lock(patient(cut.url), f"cut/{calls.index(call)}", BRIEF)
            lock.acquire()
            result = call(lock)
            expect(not lock.is_held() and cache.get("cut") is None, "it ends too early")
            return result

    def block(lock):
        with Lock(lock.cache, "cut/block", BRIEF) as inner:
            inner.lost.wait()

    calls = [lambda lock: raised(RequestFailed, lock.set, "cut", "").applied,
             lambda lock: type(raised(LockLost, lock.renew)), Lock.is_lost,
             lambda lock: raised(RequestFailed, lock.release).applied,
             lambda lock: type(raised(LockLost, block, lock))]
    cache = patient(node.http)
    with ThreadPoolExecutor(len(calls)) as pool:
        same(list(pool.map(cut_off, calls, timeout=PATIENCE / 2)),
             ["unknown", LockLost, True, "unknown", LockLost])


def a_block_reports_a_loss_unless_it_has_more_to_say(node):
    def block(work):
        with Lock(cache, "ended") as lock:
            work(lock)

    async def task():
        async with AsyncLock(patient(node.http, kind=AsyncCache), "ended", BRIEF) as lock:
            cache.delete(lock.key)
            await lock.lost.wait()

    def release_for_another_thread(lock):
        lock.release()
        other.submit(lock.acquire).result()

    cache = patient(node.http)
    raised(LockLost, block, lambda lock: cache.delete(lock.key))
    raised(LockLost, asyncio.run, task())
    raised(ZeroDivisionError, block, lambda lock: cache.delete(lock.key) or 1 / 0)
    with ThreadPoolExecutor(1) as other:
        block(release_for_another_thread)
    same(cache.get("lock/ended"), b"")


def a_hung_block_loses_its_lock_after_the_longest_hold(node):
    def hung():
        with Lock(cache, "hung", BRIEF, max_hold=1) as lock:
            same([Lock(cache, "hung").acquire(PATIENCE), lock.is_held()], [True, False])

    cache = patient(node.http)
    raised(LockLost, hung)
    for settings in ({"max_hold": 0}, {"ttl": math.inf}):
        raised(ValueError, lambda: Lock(cache, "hung", **settings))
    raised(TypeError, Lock, AsyncCache(node.http), "hung")
    raised(TypeError, AsyncLock, cache, "hung")


def a_block_outlasts_a_hung_node(node):
    """With these settings, only the lock's deadline shortens an attempt."""
    with Front(node, hang_after_the_acquisition) as first, \
            Lock(Cache(first.url, node.http, patience=0, timeout=PATIENCE), "moved", BRIEF) as lock:
        same(lock.lost.wait(BRIEF), False)


def acquire_waits_through_an_outage_until_its_timeout(node):
    def serve(exchange):
        exchange.relay() if len(front.requests) > failures else exchange.bad_gateway()

    for failures in (5, math.inf):
        with Front(node, past_the_line(serve)) as front:
            lock = Lock(Cache(front.url, patience=0, timeout=PATIENCE), f"outage/{failures}")
            if failures == 5:
                same(lock.acquire(), True)
                same(len({each.headers["Idempotency-Key"] for each in front.requests[1:]}), 1)
            else:
                same([raised(RequestFailed, lock.acquire, t).status for t in (0, 0.3)], [502] * 2)


def a_short_timeout_gets_past_a_hung_node(node):
    with Front(node, hang) as hung:
        lock = Lock(patient(hung.url, node.http), "past")
        same(lock.acquire(0.01), True)


def acquire_needs_no_long_poll(node):
    def refuse_long_polls(exchange):
        if "wait=" not in exchange.path:
            return exchange.relay()
        cache.delete("lock/polled")
        exchange.refuse(503, "overloaded", "no")

    cache = patient(node.http)
    Lock(cache, "polled", 3600).acquire()
    with Front(node, refuse_long_polls) as front:
        same(Lock(patient(front.url), "polled").acquire(), True)
        same(sum("wait=" in each.path for each in front.requests), 1)


def a_lock_waits_in_no_queue(node):
    async def use(cache):
        reads = asyncio.gather(*(cache.entry("queued") for _ in range(100)))
        expect(await asyncio.to_thread(eventually, lambda: len(front.requests) == 64), "no queue")
        with Lock(cache.cache, "queue") as lock:
            lock.renew()
        async with AsyncLock(cache, "queue") as task:
            await task.renew()
        same(reads.done(), False)
        may_answer.set()
        await reads

    def serve(exchange):
        if "queued" in exchange.path:
            may_answer.wait(PATIENCE)
        exchange.relay()

    may_answer = threading.Event()
    with Front(node, serve) as front:
        asyncio.run(use(patient(front.url, kind=AsyncCache)))


def a_holder_registers_its_address_and_writes_with_a_ttl(node):
    cache = patient(node.http)
    with cache.watch("lock/web/") as events, Lock(cache, "web/1", 3600, value="host:80") as lock:
        lock.set("web/page", "", 30)
        same([(each.value, each.index) for each in cache.list("lock/web/")],
             [(b"host:80", lock.number)])
        same([next(events).value, 0 < cache.ttl("web/page") <= 30], [b"host:80", True])
        same([cache.send("GET", "kv/" + key).headers["X-KV-Pin"] for key in (lock.key, "web/page")],
             ["true", None])


def a_block_holds_up_no_exit_and_a_child_renews_nothing(node):
    program = f"import cache, lock; lock.Lock(cache.Cache('{node.http}'), 'left').__enter__()"
    run(node.folder, sys.executable, "-B", "-c", program, PYTHONPATH=str(CLIENTS))
    with Lock(patient(node.http), "parent") as lock:
        same(in_child(lambda: [lock.is_held(), renewers(), type(raised(LockLost, lock.renew))])(),
             [False, [], LockLost])
        same(lock.is_lost(), False)


def tasks_share_a_lock_and_a_rate_limit(node):
    async def count():
        async with lock:
            number = int(await cache.get("tasks") or 0) + 1
            await lock.set("tasks", str(number))
            return number, lock.number, await is_allowed(cache, "tasks", 3, 3600)

    async def use():
        counts, numbers, allowed = zip(*sorted(await asyncio.gather(*(count() for _ in range(5)))))
        same([counts, numbers, allowed],
             [(1, 2, 3, 4, 5), tuple(sorted(set(numbers))), (True, True, True, False, False)])
        same([await lock.acquire(0), await lock.release(), await lock.release()],
             [True, True, False])

    cache = patient(node.http, kind=AsyncCache)
    lock = AsyncLock(cache, "tasks")
    asyncio.run(use())


def the_manual_elects_a_leader_and_registers_a_service(node):
    class Stop(Exception):
        pass

    def lead(lock):
        leaders.append(cache.get("lock/leader"))
        if len(leaders) == 2:
            raise Stop
        cache.delete(lock.key)  # The candidate loses the lock, and campaigns again.
        lock.is_lost()
        raise RequestFailed  # As `lock.set` does if the lock ends during the call.

    async def register(cache):
        async with cache.watch("lock/web/") as events:
            task = asyncio.ensure_future(recipes["stay_registered"](cache, "b:80"))
            same([(await anext(events)).type, await recipes["addresses"](cache)], ["put", ["b:80"]])
            task.cancel()
            same([(await anext(events)).type, await recipes["addresses"](cache)], ["delete", []])
            await asyncio.wait([task])

    cache, leaders, recipes = patient(node.http), [], {"Lock": Lock}
    page = (CLIENTS.parents[1] / "docs/server/recipes.md").read_text()
    for heading in ("### Electing a leader", "### A registry of services"):
        block = page.partition(heading)[2].partition("```python")[2].partition("```")[0]
        exec(block.replace("kvserver_client", "lock"), recipes)
    raised(Stop, recipes["campaign"], cache, "a:80", lead)
    same(leaders, [b"a:80"] * 2)
    asyncio.run(register(patient(node.http, kind=AsyncCache)))


def the_readme_writes_under_a_lock(node):
    page = (CLIENTS.parents[1] / "README.md").read_text().partition("## Take a lock")[2]
    block = page.partition("```python")[2].partition("```")[0]
    for port in (6000, 6001, 6002):
        block = block.replace(f'"localhost:{port}"', repr(node.http))
    package = mock.Mock(Cache=patient, Lock=Lock)
    with mock.patch.dict(sys.modules, kvserver_client=package):
        exec(block, {})
    same(patient(node.http).get_many(["report", "lock/report"]),
         [b"made by one client at a time", None])


def a_cancelled_task_leaves_no_lock_behind(node):
    def answer_after_the_cancellation(exchange):
        has_arrived.set()
        is_cancelled.wait(PATIENCE)
        exchange.relay()

    async def cancel(work, moment):
        task = asyncio.ensure_future(work)
        await asyncio.to_thread(moment.wait, PATIENCE)
        task.cancel()
        await asyncio.wait([task])
        is_cancelled.set()

    async def hold():
        async with lock:
            has_entered.set()
            await lock.lost.wait()

    has_arrived, is_cancelled, has_entered = (threading.Event() for _ in range(3))
    with Front(node, past_the_line(answer_after_the_cancellation)) as front, \
            patient(node.http).watch("lock/cancelled") as events:
        lock = AsyncLock(patient(front.url, kind=AsyncCache), "cancelled", 120)
        for work, moment in ((lock.acquire, has_arrived), (hold, has_entered)):
            asyncio.run(cancel(work(), moment))
            same([next(events).type for _ in range(2)], ["put", "delete"])


def a_cancelled_task_gives_up_its_place(node):
    def has_sent(preference):
        return any(each.headers.get("Prefer", "").endswith(preference) for each in front.requests)

    async def cancel():
        lock = AsyncLock(patient(front.url, kind=AsyncCache), "left")
        task = asyncio.ensure_future(lock.acquire())
        same(await asyncio.to_thread(eventually, lambda: len(front.requests) > 1), True)
        same(has_sent("; last"), False)
        task.cancel()
        await asyncio.wait([task])

    with Front(node) as front, Lock(patient(node.http), "left"):
        asyncio.run(cancel())
        same(eventually(lambda: has_sent("; last")), True)


def a_former_holder_of_a_shared_lock_never_acts_for_its_successor(node):
    cache = patient(node.http)
    with ThreadPoolExecutor(1) as a, ThreadPoolExecutor(1) as b:
        threads = [lambda *call, pool=pool: pool.submit(*call).result() for pool in (a, b)]
        greenlets = [contextvars.Context().run for _ in range(2)]
        for first, second in (threads, greenlets):
            lock = Lock(cache, "shared", 3600)
            first(lock.acquire)
            number = first(lambda: lock.number)
            in_new_thread(lock.set, b"shared/\xff", b"\xfe")
            expire(lock)
            second(lock.acquire)
            raised(LockLost, first, lock.set, b"shared/\xff", "by the former holder")
            raised(LockLost, first, lock.renew)
            same([first(lambda: lock.number), first(lock.release), cache.get(lock.key),
                  cache.get(b"shared/\xff"), second(lock.release)],
                 [number, False, b"", b"\xfe", True])


def the_helpers_of_a_stalled_block_never_act_for_its_successor(node):
    def block():
        with lock:
            expire(lock)
            in_new_thread(successor.run, lock.acquire)
            for helper in (lambda call, *words: call(*words), contextvars.copy_context().run,
                           in_new_thread):
                raised(LockLost, helper, lock.set, "fenced", "by the former holder")

    lock, successor = Lock(patient(node.http), "fenced", 3600), contextvars.copy_context()
    raised(LockLost, block)
    same([lock.cache.get("fenced"), in_new_thread(lock.release)], [None, True])


def a_lock_that_another_task_acquires_stays_usable_after_a_loss(node):
    async def use():
        for _ in range(3):
            same([await asyncio.create_task(task.acquire()), task.is_held()], [True, True])
            await task.cache.delete(task.key)
            same(await task.is_lost(), True)
            same([await asyncio.to_thread(lock.acquire), lock.is_held()], [True, True])
            expire(lock)
            same(lock.release(), False)
        same([await asyncio.create_task(task.acquire()), await task.release()], [True, True])
        for _ in range(20):
            same([await asyncio.to_thread(each) for each in (lock.acquire, lock.release)],
                 [True, True])

    lock = Lock(patient(node.http), "again", 3600)
    task = AsyncLock(patient(node.http, kind=AsyncCache), "again/task", 3600)
    asyncio.run(use())


def a_former_holder_that_acquired_through_a_helper_never_acts_for_its_successor(node):
    async def is_fenced(lock, acquire):
        async def successor():
            await may_acquire.wait()
            await acquire()

        may_acquire = asyncio.Event()
        other = asyncio.create_task(successor())
        await acquire()
        lock._latest.is_gone = True
        patient(node.http).delete(lock.key)
        may_acquire.set()
        await other
        return lock._latest.is_held() and not lock.is_held()

    task = AsyncLock(patient(node.http, kind=AsyncCache), "helped/task", 3600)
    lock = Lock(patient(node.http), "helped", 3600)
    same([asyncio.run(is_fenced(task, lambda: asyncio.create_task(task.acquire()))),
          asyncio.run(is_fenced(lock, lambda: asyncio.to_thread(lock.acquire)))], [True, True])


def a_dropped_lock_keeps_no_memory_and_a_copy_holds_nothing(node):
    lock = Lock(patient(node.http), "dropped", 3600)
    lock.acquire()
    same(pickle.loads(pickle.dumps(lock)).is_held(), False)
    lease = weakref.ref(lock._lease())
    del lock
    same(lease(), None)


def a_block_may_end_on_another_thread(node):
    with suspensions() as skip, contextlib.ExitStack() as stack:
        cache = patient(node.http)
        in_new_thread(lambda: stack.enter_context(Lock(cache, "passed", 3600)) and None)
        gc.collect()
        cache.touch("lock/passed", 1800)
        skip(1800)
        expect(eventually(lambda: cache.ttl("lock/passed") > 1800), "the lock is not renewed")
    same(cache.get("lock/passed"), None)


def only_a_wait_that_can_never_end_counts_as_nested(node):
    async def inner():
        async with AsyncLock(client, "nested"):
            return "entered"

    async def outer():
        async with AsyncLock(client, "nested"):
            task = asyncio.ensure_future(inner())
            await asyncio.sleep(0)
        return await task

    client = patient(node.http, kind=AsyncCache)
    same(asyncio.run(outer()), "entered")
    with Front(node) as alias, ThreadPoolExecutor(1) as other:
        with Lock(client.cache, "nested") as lock:
            for call in (lambda: asyncio.run(inner()), Lock(patient(alias.url), "nested").acquire):
                expect("lock/nested is nested" in str(raised(RuntimeError, call)), "no name")
            waiting = other.submit(contextvars.copy_context().run, lock.acquire)
        same([waiting.result(), lock.release()], [True, True])


def the_arguments_of_threadings_lock_are_understood_or_refused(node):
    lock, rival = (Lock(patient(node.http), "arguments") for _ in range(2))
    same([lock.acquire(True), rival.acquire(False), rival.acquire(blocking=False)],
         [True, False, False])
    raised(TypeError, rival.acquire, True, 5)
    raised(ValueError, lambda: rival.acquire(blocking=False, timeout=5))
    raised(ValueError, rival.acquire, math.nan)


def many_locks_share_a_thread_and_a_few_connections(node):
    """Two of them lose their keys, and a second holder takes one of these."""
    async def hold(lock):
        async with lock:
            entered.append(lock)
            await may_leave.wait()

    async def use():
        tasks = [asyncio.ensure_future(hold(AsyncLock(client, f"many/{at}", 3600)))
                 for at in range(200)]
        while len(entered) < 200:
            await asyncio.sleep(0.01)
        expect(sum(bool(each.connection) for each in client.cache._pool().idle) <= 16,
               "the connections of the burst stay open")
        cache.batch([{"op": "delete", "key": f"lock/many/{at}"} for at in (7, 150)])
        tasks.append(asyncio.ensure_future(hold(AsyncLock(client, "many/7", 3600))))
        while len(entered) < 201:
            await asyncio.sleep(0.01)
        before = node.status()["commit"]
        skip(1800)
        expect(eventually(lambda: all(each._lease().renewal_due_in() > 0 or not each.is_held()
                                      for each in entered)), "not all locks are renewed")
        same([len(renewers()), sum(each.is_held() for each in entered)], [1, 199])
        expect(node.status()["commit"] - before < 100, "the renewals share no requests")
        may_leave.set()
        outcomes = await asyncio.gather(*tasks, return_exceptions=True)
        same([at for at, each in enumerate(outcomes) if each], [7, 150])

    cache, client = patient(node.http), patient(node.http, kind=AsyncCache)
    entered, may_leave = [], asyncio.Event()
    expect(eventually(lambda: not renewers()), "an earlier case still renews")
    with suspensions() as skip:
        asyncio.run(use())


def closing_a_client_ends_local_waits_and_those_of_fill_once(node):
    async def use():
        await client.set("fill/closed", "1", 3600)
        async with lock:
            waits = [asyncio.ensure_future(call()) for _ in range(3)
                     for call in (lock.acquire, lambda: client.fill_once("closed", bytes))]
            await asyncio.to_thread(eventually, lambda: any(
                "fill/closed?index" in each.path for each in front.requests))
            await client.close()
            errors = await asyncio.gather(*waits, return_exceptions=True)
            same([(type(each), "closed" in str(each)) for each in errors],
                 [(RequestFailed, True)] * 6)
        same([await lock.acquire(), await lock.release()], [True, True])

    with Front(node) as front:
        client = patient(front.url, kind=AsyncCache)
        lock = AsyncLock(client, "closed", 3600)
        asyncio.run(use())


def a_rate_limit_tells_what_is_left_in_one_request(node):
    with Front(node) as front:
        quotas = [count_request(patient(front.url), "left", 2, window)
                  for window in (3600, "1h", 3600.0)]
        same([(bool(each), each.remaining, 3000 < each.reset_after <= 3600) for each in quotas],
             [(True, 1, True), (True, 0, True), (False, 0, True)])
        same(len(front.requests), 3)
    client = patient(node.http, kind=AsyncCache)
    same(asyncio.run(count_request(client, "left", 5, 0.5)), Quota(True, 4, 0.5))
    for limit, window in ((1, None), (1, math.inf), (1, "keep"), (-1, 60), (math.nan, 60)):
        raised(ValueError, is_allowed, client.cache, "left", limit, window)


CASES = [a_block_renews_its_lock_and_a_bare_acquire_does_not,
         the_check_reads_only_the_clock_and_a_loss_is_final,
         the_deadline_counts_from_the_first_attempt,
         a_late_answer_grants_the_lock_only_if_it_is_still_ours, no_call_waits_beyond_the_deadline,
         a_block_reports_a_loss_unless_it_has_more_to_say,
         a_hung_block_loses_its_lock_after_the_longest_hold, a_block_outlasts_a_hung_node,
         acquire_waits_through_an_outage_until_its_timeout, acquire_needs_no_long_poll,
         a_short_timeout_gets_past_a_hung_node,
         a_lock_waits_in_no_queue, a_holder_registers_its_address_and_writes_with_a_ttl,
         a_block_holds_up_no_exit_and_a_child_renews_nothing, tasks_share_a_lock_and_a_rate_limit,
         the_manual_elects_a_leader_and_registers_a_service, the_readme_writes_under_a_lock,
         a_cancelled_task_leaves_no_lock_behind, a_cancelled_task_gives_up_its_place,
         a_former_holder_of_a_shared_lock_never_acts_for_its_successor,
         the_helpers_of_a_stalled_block_never_act_for_its_successor,
         a_lock_that_another_task_acquires_stays_usable_after_a_loss,
         a_former_holder_that_acquired_through_a_helper_never_acts_for_its_successor,
         a_dropped_lock_keeps_no_memory_and_a_copy_holds_nothing, a_block_may_end_on_another_thread,
         only_a_wait_that_can_never_end_counts_as_nested,
         the_arguments_of_threadings_lock_are_understood_or_refused,
         many_locks_share_a_thread_and_a_few_connections,
         closing_a_client_ends_local_waits_and_those_of_fill_once,
         a_rate_limit_tells_what_is_left_in_one_request]


def main(kvserver, *only):
    for name in [name for name in os.environ if name.startswith("KV_")]:
        del os.environ[name]
    with scratch() as folder, Cluster(kvserver, folder, size=1) as cluster:
        cluster.found()
        return run_cases(CASES, cluster.nodes[0], only)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 1 else __doc__)
