#!/usr/bin/env python3
"""batching.py KVSERVER [CASE...]: checks the calls that put several keys into one request."""
import asyncio
import os
import pathlib
import random
import sys
import threading
from unittest import mock
from urllib.parse import quote

from common import eventually, run, same
from front import Exchange, Front
from rig.checks import PATIENCE, expect, run_cases
from rig.cluster import Cluster
from rig.process import scratch

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "kvserver/clients"))

from cache import AsyncCache, Cache, _query_parts, _query_text  # noqa: E402

VALUES = {"py/a": b"1", "py/empty": b"", b"py/\xff &": b"\xff"}


def batching(url, **settings):
    return AsyncCache(url, patience=0, timeout=PATIENCE, **settings)


def read(cache, *keys):
    """Reads concurrently. An error appears as its status, or else as its type."""
    async def gather():
        calls = asyncio.gather(*map(cache.get, keys), return_exceptions=True)
        return await asyncio.wait_for(calls, PATIENCE)

    return [getattr(each, "status", type(each)) if isinstance(each, Exception) else each
            for each in asyncio.run(gather())]


def keys_are_quoted_and_divided_as_with_urllib(node):
    def query(keys):
        return "".join("&key=" + quote(key, safe="") for key in keys)

    def fits(keys):
        return len(keys) <= 127 and len(query(keys)) <= 7000

    draw = random.Random(1)
    for byte in range(256):
        letters = bytes([byte]) + b"key25:/" + draw.randbytes(draw.choice([0, 3, 40]))
        count, length = draw.choice([(2, 9), (127, 9), (128, 9), (300, 9), (64, 120), (4, 4000)])
        keys = [letters, *(bytes(draw.choices(letters, k=draw.randrange(length)))
                           for _ in range(count - 1))]
        parts = list(_query_parts(keys))
        same(sum(parts, []), keys)
        for part, following in zip(parts, [*parts[1:], []]):
            same("&" + _query_text({"key": part}), query(part).replace("%20", "+"))
            expect(len(part) == 1 or fits(part), "a query is too long")
            expect(not following or not fits(part + following[:1]), "a query ends too early")


def requests_for(front, cache, keys, values):
    before = len(front.requests)
    same(read(cache, *keys), values)
    return len(front.requests) - before


def reads_share_a_request_unless_that_is_turned_off(node):
    keys, values = [*VALUES, "py/absent"] * 50, [*VALUES.values(), None] * 50
    with Front(node) as front:
        same([requests_for(front, batching(front.url, **settings), keys, values)
              for settings in ({}, {"batch_reads": True}, {"batch_reads": False})], [2, 2, 200])


def reads_go_alone_while_values_are_large(node):
    page = random.randbytes(100_000)
    Cache(node.http, patience=PATIENCE).set("py/page", page)
    small, large = (["py/a"] * 4, [b"1"] * 4), (["py/page"] * 4, [page] * 4)
    with Front(node) as front:
        cache = batching(front.url)
        same(read(cache, "py/page"), [page])  # A lone read does not count.
        same([requests_for(front, cache, *each) for each in (small, large, large, small, large)],
             [1, 1, 4, 4, 4])
        same([requests_for(front, cache, *small) for _ in range(20)][-2:], [1, 1])


def reads_share_again_after_many_lone_ones(node):
    with Front(node) as front:
        cache = batching(front.url)
        for _ in range(20):
            same(read(cache, "py/a"), [b"1"])
        first, second = (requests_for(front, cache, ["py/a"] * 99, [b"1"] * 99) for _ in range(2))
        expect(1 < first < 50, f"{first} requests, but only the first read should not wait")
        same(second, 1)


def values_that_fit_into_no_response_are_read(node):
    value = random.randbytes(200_000)
    Cache(node.http, patience=PATIENCE).set("py/large", value)
    same(set(read(batching(node.http), *["py/large"] * 127)), {value})


def a_bad_key_fails_no_other_read(node):
    same(read(batching(node.http), "py/a", "", "k" * 5000, 5, "py/a"),
         [b"1", 400, 414, TypeError, b"1"])


def a_forbidden_key_fails_no_other_read(node):
    token = os.urandom(16).hex()
    with scratch() as folder:
        (folder / "tokens").touch(0o600)
        (folder / "tokens").write_text(f"write {token} prefix=shop/\n")
        with Cluster(node.binary, folder, ["--token-file=tokens"], size=1) as cluster:
            (guarded,) = cluster.nodes
            guarded.token = token
            cluster.found()
            Cache(guarded.http, token=token, patience=PATIENCE).set("shop/a", "1")
            with Front(guarded) as front:
                cache = batching(front.url, token=token)
                same(requests_for(front, cache, ["shop/a", "shop/b"], [b"1", None]), 1)
                same(read(cache, "shop/a", "other", "shop/b"), [b"1", 403, None])


def a_failure_reaches_each_read(node):
    with Front(node, Exchange.bad_gateway) as front:
        same((read(batching(front.url), "a", "b"), len(front.requests)), ([502, 502], 1))
    with mock.patch("threading.Thread.start", side_effect=RuntimeError):
        same(read(batching(node.http), "a", "b"), [RuntimeError] * 2)


def a_read_after_a_write_joins_no_earlier_request(node):
    has_read, may_answer = threading.Event(), threading.Event()

    def hold_the_first(exchange):
        if has_read.is_set():
            return exchange.relay()
        body = exchange.forward().read()
        has_read.set()
        may_answer.wait(PATIENCE)
        exchange.answer(200, body)

    async def use(cache):
        earlier = asyncio.gather(cache.get("py/new"), cache.get("py/new"))
        await asyncio.to_thread(has_read.wait, PATIENCE)
        await cache.set("py/new", "2")
        later = await asyncio.gather(cache.get("py/new"), cache.get("py/new"))
        may_answer.set()
        same((await earlier, later), ([None] * 2, [b"2"] * 2))

    with Front(node, hold_the_first) as front:
        asyncio.run(use(batching(front.url)))


def a_cancellation_ends_no_other_read(node):
    async def cancel_after(turns):
        first, *others = (asyncio.ensure_future(cache.get(key)) for key in ["py/absent", *VALUES])
        for _ in range(turns):
            await asyncio.sleep(0)
        first.cancel()
        same(await asyncio.wait_for(asyncio.gather(*others), PATIENCE), [*VALUES.values()])

    with Front(node) as front:
        cache = batching(front.url)
        for turns in (1, 2):
            asyncio.run(cancel_after(turns))
        same(["absent" in each.path for each in front.requests], [False, True])


def a_timeout_of_one_read_ends_no_other(node):
    may_answer = threading.Event()

    async def use(cache):
        hasty, other = (asyncio.ensure_future(cache.get("py/a")) for _ in range(2))
        await asyncio.to_thread(eventually, lambda: front.requests)
        (outcome,) = await asyncio.gather(asyncio.wait_for(hasty, 0.01), return_exceptions=True)
        may_answer.set()
        same((type(outcome), await other, len(front.requests)), (asyncio.TimeoutError, b"1", 1))

    with Front(node, lambda exchange: may_answer.wait(PATIENCE) and exchange.relay()) as front:
        asyncio.run(use(batching(front.url)))


def a_silent_node_costs_shared_reads_one_timeout(node):
    has_ended = threading.Event()
    with Front(node, lambda exchange: has_ended.wait(PATIENCE)) as front:
        cache = AsyncCache(front.url, patience=0, timeout=0.1)
        same(read(cache, "a", "b", "c"), [0] * 3)
        has_ended.set()
        expect(eventually(lambda: front.requests), "no request has arrived")
        same([each.path.count("key=") for each in front.requests], [3])


def a_waiting_request_is_cancelled_with_its_last_read(node):
    may_answer, errors = threading.Event(), []

    async def use(cache):
        asyncio.get_running_loop().set_exception_handler(lambda _, error: errors.append(error))
        for _ in range(200):
            reads = [asyncio.ensure_future(cache.get(key)) for key in VALUES]
            for each in reads:
                for _ in range(3):
                    await asyncio.sleep(0)
                each.cancel()
            await asyncio.wait(reads)
        may_answer.set()
        same(await cache.get("py/a"), b"1")

    with Front(node, lambda exchange: may_answer.wait(PATIENCE) and exchange.relay()) as front:
        asyncio.run(use(AsyncCache(front.url, timeout=PATIENCE)))
        expect(len(front.requests) <= 65 and not errors, f"{len(front.requests)} sent, {errors}")


def event_loops_share_a_cache(node):
    async def use(cache):
        loops = (asyncio.to_thread(read, cache, *[key] * 200) for key in VALUES)
        same(await asyncio.gather(*loops), [[value] * 200 for value in VALUES.values()])

    asyncio.run(use(batching(node.http)))


def an_override_sees_each_read(node):
    cache = batching(node.http)
    for name in ("get", "send"):
        with mock.patch.object(cache.cache, name, wraps=getattr(cache.cache, name)) as override:
            same((read(cache, "py/a", "py/a"), len(override.mock_calls)), ([b"1"] * 2, 2))


def javascript_batches_its_writes(node):
    run(node.folder, "node", HERE / "batching.mjs", node.http)


CASES = [keys_are_quoted_and_divided_as_with_urllib,
         reads_share_a_request_unless_that_is_turned_off, reads_go_alone_while_values_are_large,
         reads_share_again_after_many_lone_ones, values_that_fit_into_no_response_are_read,
         a_bad_key_fails_no_other_read, a_forbidden_key_fails_no_other_read,
         a_failure_reaches_each_read, a_timeout_of_one_read_ends_no_other,
         a_silent_node_costs_shared_reads_one_timeout,
         a_read_after_a_write_joins_no_earlier_request, a_cancellation_ends_no_other_read,
         a_waiting_request_is_cancelled_with_its_last_read,
         event_loops_share_a_cache, an_override_sees_each_read, javascript_batches_its_writes]


def main(kvserver, *only):
    for name in [name for name in os.environ if name.startswith("KV_")]:
        del os.environ[name]
    flags = ["--max-data=1MiB", "--default-ttl=1h"]
    with scratch() as folder, Cluster(kvserver, folder, flags, size=1) as cluster:
        cluster.found()
        (node,) = cluster.nodes
        with Cache(node.http, patience=PATIENCE) as cache:
            cache.batch({"op": "put", "key": key, "value": VALUES[key]} for key in VALUES)
        return run_cases(CASES, node, only)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 1 else __doc__)
