#!/usr/bin/env python3
"""Checks what each client owes to its own language, on one node without TLS."""
import argparse
import array
import asyncio
import copy
import http.client
import io
import logging
import math
import os
import pathlib
import pickle
import signal
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from unittest import TestCase, mock

from common import eventually, in_child, raised, run, same
from front import Exchange, Front
from rig.checks import PATIENCE, Wrong, expect, run_cases
from rig.cluster import Cluster
from rig.node import Node
from rig.process import scratch

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "kvserver/clients"))

from cache import AsyncCache, Cache, ConditionFailed, RequestFailed  # noqa: E402
from recipes import Lock, LockLost, NearCache, is_allowed  # noqa: E402

SHOP = "5f1c9a7e3b6d2840a7e9"
raises = TestCase().assertRaises


def forked_processes_share_neither_name_nor_connection(node):
    cache = Cache(node.http, patience=PATIENCE)
    for user in range(4):
        cache.set(f"user/{user}", str(user))
    for total in (10, 20):
        same(in_child(lambda: [cache.incr("orders") for _ in range(10)][-1])(), total)
    same(cache.incr("orders"), 21)
    readers = [in_child(lambda: {cache.get(f"user/{user}") for _ in range(200)})
               for user in range(4)]
    same([result() for result in readers], [{b"0"}, {b"1"}, {b"2"}, {b"3"}])


def a_lock_belongs_to_the_process_that_took_it(node):
    cache = Cache(node.http, patience=PATIENCE, timeout=PATIENCE)
    cache.set("used", "once")
    numbers = [in_child(lambda: Lock(cache, "lapsing", ttl=0.2).__enter__().number)()
               for _ in range(2)]
    expect(numbers[0] < numbers[1], f"two holders have the fencing tokens {numbers}")
    with Lock(cache, "held", ttl=PATIENCE) as lock:
        in_child(lambda: lock.__exit__(None, None, None))()
        lock.set("guarded", "still ours")
    same(cache.get("lock/held"), None)


def an_inherited_near_cache_sees_changes(node):
    cache, near = Cache(node.http, patience=PATIENCE), NearCache("near/", node.http, age=3600)

    def follows(value):
        cache.set("near/key", value)
        return eventually(lambda: near.get("near/key") == value)

    expect(follows(b"1"), "the parent keeps an old value")
    with near.values_lock:  # As if another thread held it during the fork.
        result = in_child(lambda: follows(b"2") and follows(b"3") and follows(b"4"))
    expect(result(), "the child keeps an old value")
    expect(follows(b"5"), "the parent keeps an old value after the fork")


def python_stores_a_value_rightly_or_refuses_it(node):
    cache = Cache(node.http, patience=PATIENCE)
    for value in ("ab", b"ab", bytearray(b"ab"), memoryview(b"ab"), array.array("B", b"ab"),
                  io.BytesIO(b"ab"), io.StringIO("ab"), [b"a", b"b"], iter([b"a", b"b"])):
        cache.delete("typed")
        cache.set("typed", value)
        same(cache.get("typed"), b"ab")
    for value in (0, 5, 0.0, False, None, [], (), {}, ["a"], {b"a": b"b"}, {b"a"}, object()):
        raised(TypeError, cache.set, "typed", value)
        raised(TypeError, cache.fill_once, "unfilled", lambda: value)
    same([cache.get(key) for key in ("typed", "unfilled", "fill/unfilled")], [b"ab", None, None])


def threads_share_a_cache(node: Node) -> None:
    with Cache(node.http, patience=PATIENCE) as cache, ThreadPoolExecutor(8) as pool:
        same(sorted(pool.map(cache.incr, ["threads"] * 400)), list(range(1, 401)))
        connection = cache._pool().current().connection
    same(connection.sock, None)
    same(cache.incr("threads"), 401)
    for twin in (copy.copy(cache), pickle.loads(pickle.dumps(cache))):
        expect(twin.incr("threads") + 1 == cache.incr("threads"), "a copy repeats a write")
        expect(twin._pool().current().name != cache._pool().current().name,
               "a copy has the name of its original")


def another_thread_closes_a_watch(node: Node) -> None:
    cache, has_event = Cache(node.http, patience=PATIENCE), threading.Event()
    cache.set("closed/before", "0")
    with cache.watch("closed/") as watch, ThreadPoolExecutor(1) as pool:
        cache.set("closed/after", "1")
        keys = pool.submit(lambda: [has_event.set() or event.key for event in watch])
        expect(has_event.wait(PATIENCE), "the event does not arrive")
        watch.close()
        same(keys.result(PATIENCE), ["closed/after"])


def a_mirror_misses_no_change(node: Node) -> None:
    cache = Cache(node.http, patience=PATIENCE)
    cache.set("mirror/a", "1")
    listing = cache.list("mirror/", keys_only=True)
    same([(entry.key, entry.value) for entry in listing], [("mirror/a", b"")])
    cache.set("mirror/b", "2")
    with cache.watch("mirror/", start=listing.index + 1) as watch:
        same(next(watch).key, "mirror/b")
    error = raised(ConditionFailed, cache.batch, [{"op": "delete", "key": "mirror/a", "cas": 0}])
    same(pickle.loads(pickle.dumps(error)).problem["operation"], 0)


def a_name_is_kept_while_it_is_in_use(node: Node) -> None:
    with Front(node) as front:
        cache = Cache(front.url, timeout=PATIENCE)
        for minutes in (0, 25, 50, 75, 106):
            with mock.patch("cache.time", monotonic=lambda: 60 * minutes):
                cache.set("named", "")
    names = [each.headers["Idempotency-Key"].split(":") for each in front.requests]
    same([sequence for _, sequence in names], ["2", "3", "4", "5", "2"])
    same([name == names[0][0] for name, _ in names], [True, True, True, True, False])


def a_near_cache_survives_a_broken_event(node: Node) -> None:
    cache = Cache(node.http, patience=PATIENCE)
    with Front(node, lambda exchange: exchange.relay(cut_after=b"broken/cut")) as front, \
            NearCache("broken/", front.url, node.http, age=3600, patience=PATIENCE) as near:
        expect(eventually(lambda: near.last_id), "the watch does not begin")
        same(near.get("broken/key"), None)
        cache.set("broken/cut", "x" * 100_000)
        cache.set("broken/key", "new")
        expect(eventually(lambda: near.get("broken/key") == b"new"), "it keeps an old value")
    cache.set("broken/key", "newer")
    same(near.get("broken/key"), b"newer")


def recipes_work_with_a_token_for_one_prefix(node: Node) -> None:
    with Cluster(node.binary, node.folder / "guarded", ["--token-file=tokens"], size=1) as cluster:
        cluster.folder.mkdir()
        (cluster.folder / "tokens").touch(0o600)
        (cluster.folder / "tokens").write_text(f"write {SHOP} prefix=shop/\n")
        (guarded,) = cluster.nodes
        guarded.token = SHOP
        cluster.found()
        cache = Cache(guarded.http, patience=PATIENCE, token=SHOP)
        same([is_allowed(cache, "ann", 1, 600, prefix="shop/") for _ in range(2)], [True, False])
        with Lock(cache, "report", PATIENCE, prefix="shop/") as lock:
            lock.set("shop/report", "made")
            same([entry.key for entry in cache.list("shop/")],
                 ["shop/lock/report", "shop/rate/ann/600s/1", "shop/report"])
        same(raised(RequestFailed, Lock(cache, "report").__enter__).status, 403)
        same(raised(RequestFailed, is_allowed, cache, "ann").status, 403)
        with NearCache("shop/", guarded.http, age=3600, patience=PATIENCE, token=SHOP) as near:
            expect(eventually(lambda: near.last_id), "the watch does not begin")
            same(near.get("shop/report"), b"made")
            cache.set("shop/report", "changed")
            expect(eventually(lambda: near.get("shop/report") == b"changed"), "it is stale")
        # The watch of a wider prefix is refused.
        with mock.patch.object(logging.getLogger("kvserver_client"), "warning") as warning, \
                NearCache("", guarded.http, age=3600, patience=PATIENCE, token=SHOP) as near:
            expect(eventually(lambda: warning.called), "the refusal is hidden")
            for value in (b"1", b"2"):
                cache.set("shop/report", value)
                same(near.get("shop/report"), value)


def a_near_cache_reads_side_by_side(node: Node) -> None:
    """One read is held up after the node has answered it, while its key changes."""
    cache, may_end = Cache(node.http, patience=PATIENCE), threading.Event()
    has_read = threading.Event()

    def serve(exchange: Exchange) -> None:
        if "side/held" in exchange.path and not has_read.is_set():
            value = exchange.forward().read()
            has_read.set()
            may_end.wait(PATIENCE)
            exchange.answer(200, value)
        else:
            exchange.relay()

    cache.set("side/held", "old")
    with Front(node, serve) as front, ThreadPoolExecutor(1) as pool, \
            NearCache("side/", front.url, age=3600, timeout=PATIENCE) as near:
        expect(eventually(lambda: near.last_id), "the watch does not begin")
        held = pool.submit(near.get, "side/held")
        expect(has_read.wait(PATIENCE), "the read does not arrive")
        same(near.get(b"side/bytes"), None)
        cache.set("side/held", "new")
        cache.set("side/bytes", "new")
        is_fresh = eventually(lambda: near.get(b"side/bytes") == b"new")
        may_end.set()
        same([is_fresh, held.result(), near.get("side/held")], [True, b"old", b"new"])


def the_manual_serves_the_old_value_while_one_caller_recomputes(node: Node) -> None:
    cache = Cache(node.http, patience=PATIENCE)
    page, recipe = (HERE.parents[1] / "docs/server/recipes.md").read_text(), {"cache": cache}
    exec(page[page.index("def serve_stale"):].partition("```")[0], recipe)

    def serve(key, compute=mock.Mock(side_effect=Wrong("a second caller computes"))):
        return recipe["serve_stale"](cache, key, compute, fresh=3600, stale=600)

    def compute_while_others_read():
        same([serve("stale/due") for _ in range(3)], [b"old"] * 3)
        return b"new"

    for key in ("stale/due", "stale/failing", "stale/raced"):
        same([serve(key, lambda: b"old"), serve(key)], [b"old"] * 2)
        cache.touch(key, 599)  # The fresh time passes.
    same([serve("stale/due", compute_while_others_read), serve("stale/due")], [b"new"] * 2)
    expect(cache.ttl("stale/due") > 3600, "the new value is not fresh")
    raised(ZeroDivisionError, serve, "stale/failing", lambda: 1 / 0)
    same(serve("stale/failing"), b"old")
    serve("stale/raced", lambda: cache.set("stale/raced", "newer") or b"new")
    same(serve("stale/raced"), b"newer")


def a_lock_can_be_tried_renewed_and_lost(node: Node) -> None:
    cache = Cache(node.http, patience=PATIENCE)
    lock, rival = Lock(cache, "tried", timedelta(hours=1)), Lock(cache, "tried", 3600)
    # A client without our library takes a lock with this request.
    same(cache.send("PUT", "kv/lock/tried", cas=0, ttl=3600).status, 201)
    same([lock.acquire(0), lock.acquire(timedelta(seconds=0.05)), lock.release()], [False] * 3)
    threading.Timer(0.1, cache.delete, ["lock/tried"]).start()
    same([lock.acquire(PATIENCE), lock.is_lost(), rival.acquire(0)], [True, False, False])
    same(cache.send("PUT", "kv/lock/tried", cas=0, ttl=3600).status, 412)
    cache.touch("lock/tried", 600)
    lock.renew()
    expect(cache.ttl("lock/tried") > 600, "the lock is not renewed")
    cache.delete("lock/tried")
    same([lock.is_lost(), rival.acquire(0), lock.is_lost()], [True, True, True])
    raised(LockLost, lock.renew)
    same([lock.release(), rival.is_lost(), rival.release()], [False, False, True])


def a_relative_token_file_outlasts_a_chdir(node: Node) -> None:
    def token_after_chdir():
        os.chdir(node.folder)
        pathlib.Path("relative.token").write_text("old")
        with Front(node) as front:
            cache = Cache(front.url, token_file="relative.token", patience=PATIENCE)
            os.chdir("/")
            (node.folder / "relative.token").write_text("new")
            cache.get("absent")
            return front.requests[0].headers["Authorization"]

    same(in_child(token_after_chdir)(), "Bearer new")


def the_waiters_of_an_asynchronous_fill_share_a_result(node: Node) -> None:
    async def compute() -> str:
        while reads.call_count <= 100:  # All tasks miss the key.
            await asyncio.sleep(0.01)
        if failures:
            raise failures.pop()
        return "page"

    async def herd():
        return await asyncio.gather(*(cache.fill_once("herd", compute) for _ in range(100)),
                                    return_exceptions=True)

    cache, failures = AsyncCache(node.http, patience=PATIENCE), [KeyError()]
    with mock.patch.object(cache.cache, "fill_once", wraps=cache.cache.fill_once) as fills, \
            mock.patch.object(cache.cache, "get", wraps=cache.cache.get) as reads:
        same((asyncio.run(herd()).count(b"page"), fills.call_count), (99, 2))


def a_fill_that_begins_after_a_deletion_gets_the_new_value(node: Node) -> None:
    async def new() -> str:
        return "new"

    async def outdated() -> str:
        await cache.delete("outdated")
        later.append(asyncio.create_task(cache.fill_once("outdated", new)))
        while not any(fill.lock._waiters for fill in cache._workers().fills.values()):
            await asyncio.sleep(0.01)
        return "old"

    async def both():
        return [await cache.fill_once("outdated", outdated), await later[0]]

    cache, later = AsyncCache(node.http, patience=PATIENCE), []
    same(asyncio.run(both()), [b"old", b"new"])


def durations_may_be_timedeltas(node: Node) -> None:
    hour = timedelta(hours=1)
    cache = Cache([node.http], patience=timedelta(seconds=PATIENCE), timeout=timedelta(minutes=1))
    cache.set("delta/set", "", hour)
    cache.batch([{"op": "put", "key": "delta/batch", "value": "", "ttl": hour}])
    cache.fill_once("delta/fill", lambda: "", hour)
    is_allowed(cache, "ann", seconds=hour, prefix="delta/")
    same([3000 < cache.ttl(entry.key) <= 3600 for entry in cache.list("delta/")], [True] * 4)
    raised(ValueError, cache.touch, "delta/set", -hour)
    cache.touch("delta/set", timedelta(microseconds=1))
    expect(eventually(lambda: cache.ttl("delta/set") is None), "a tiny time means for ever")


def a_ttl_of_zero_is_refused_in_each_call(node: Node) -> None:
    cache = Cache(node.http, patience=PATIENCE)
    cache.set("zero", "1", 3600)
    with Lock(cache, "zero") as lock:
        calls = [lambda ttl: cache.set("zero", "2", ttl), lambda ttl: cache.incr("zero", 1, ttl),
                 lambda ttl: cache.touch("zero", ttl), lambda ttl: lock.set("zero", "2", ttl),
                 lambda ttl: cache.compare_and_swap("zero/new", "2", 0, ttl),
                 lambda ttl: cache.fill_once("zero", bytes, ttl),
                 lambda ttl: asyncio.run(AsyncCache(node.http).fill_once("zero", bytes, ttl)),
                 lambda ttl: cache.batch([{"op": "touch", "key": "zero", "ttl": ttl}])]
        for ttl in (0, 0.0, -1, False, "0", "0s", "0h0m", timedelta(0), math.nan):
            for call in calls:
                expect("math.inf" in str(raised(ValueError, call, ttl)), "it names no way out")
            raised(ValueError, Lock, cache, "zero", ttl)
            raised(ValueError, is_allowed, cache, "zero", 1, ttl)
    raised(ValueError, cache.fill_once, "zero/new", bytes, "keep")
    same([cache.get("zero"), cache.ttl("zero") <= 3600, cache.get("zero/new")], [b"1", True, None])
    cache.batch([{"op": "put", "key": "zero", "value": "", "ttl": math.inf}])
    same([cache.ttl("zero"), cache.touch("zero/new", "keep")], [math.inf, False])


def a_near_cache_keeps_only_what_its_watch_covers(node: Node) -> None:
    cache = Cache(node.http, patience=PATIENCE)
    with NearCache("inside/", node.http, age=3600, patience=PATIENCE) as near:
        expect(eventually(lambda: near.last_id), "the watch does not begin")
        for value in (b"old", b"new"):
            cache.set("outside", value)
            same(near.get("outside"), value)


def a_dropped_near_cache_ends_its_watch(node: Node) -> None:
    began, has_ended = threading.Event(), threading.Event()

    def relay(exchange):
        response = exchange.forward()
        exchange.begin(response.status, dict(response.headers))
        began.set()
        exchange.rfile.read()  # It returns when the client closes the connection.
        has_ended.set()

    with Front(node, relay) as front:
        near = NearCache("dropped/", front.url)
        expect(began.wait(PATIENCE), "the watch does not begin")
        del near
        expect(has_ended.wait(PATIENCE), "the watch stays open")


def a_signal_handler_may_read_through_a_near_cache(node: Node) -> None:
    def read_in_a_handler():
        values, near = [], NearCache("", node.http, patience=PATIENCE)
        signal.signal(signal.SIGUSR1, lambda *_: values.append(near.get("absent")))
        with near.values_lock:  # The signal arrives while `get` holds it.
            signal.raise_signal(signal.SIGUSR1)
        return values

    same(in_child(read_in_a_handler)(), [None])


def a_write_without_a_name_is_not_repeated(node: Node) -> None:
    cache = Cache(node.http, patience=PATIENCE, timeout=PATIENCE)
    cache.set("route/a", "")
    same(cache.send("DELETE", "kv", prefix="route/").value.strip(), b'{"deleted":1}')
    with Front(node, Exchange.bad_gateway) as front:
        cache.nodes = (front.url,)
        error = raised(RequestFailed, lambda: cache.send("DELETE", "kv", prefix="route/"))
        same((error.applied, len(front.requests)), ("unknown", 1))


def a_cluster_change_is_repeated_only_if_that_is_harmless(node: Node) -> None:
    def requests_for(applied: str, method: str, path: str, body: str = "", **query: str) -> int:
        steps = [lambda each: each.answer(200, b""), lambda each: each.refuse(503, "x", applied)]
        with Front(node, lambda exchange: steps.pop()(exchange)) as front, \
                Cache(front.url, patience=PATIENCE, timeout=PATIENCE) as cache:
            try:
                cache.send(method, "cluster/" + path, body, **query)
            except RequestFailed as error:
                same((error.status, error.applied), (503, "unknown"))
            return len(front.requests)

    for change in [("POST", "leader"), ("DELETE", "members/3"), ("POST", "trust", '{"id":2}')]:
        same((change, requests_for("unknown", *change), requests_for("no", *change)),
             (change, 1, 2))
    same(requests_for("unknown", "PUT", "members", "[]", cas="*"), 1)
    for change in [("POST", "leader", '{"to":2}'), ("POST", "compare"), ("PUT", "members", "[]"),
                   ("POST", "members", '{"id":4}')]:
        same((change, requests_for("unknown", *change)), (change, 2))


def a_prefix_that_is_deleted_in_part_says_so(node: Node) -> None:
    def serve(exchange: Exchange) -> None:
        exchange.refuse(403, "forbidden", "no") if "after=" in exchange.path else exchange.relay()

    cache = Cache(node.http, patience=PATIENCE, timeout=PATIENCE)
    for half in "ab":
        cache.batch({"op": "put", "key": f"part/{half}{n}", "value": ""} for n in range(100))
    with Front(node, serve) as front:
        cache.nodes = (front.url,)
        error = raised(RequestFailed, cache.delete_prefix, "part/")
    same((error.applied, "128 keys" in str(error)), ("unknown", True))


def unusual_replies_are_read_rightly(node: Node) -> None:
    start = b"HTTP/1.1 200 OK\r\nServer: kvserver\r\nX-Raft-Node: 1\r\nETag: \"7\"\r\n"
    chunks = b"Transfer-Encoding: chunked\r\n\r\n2\r\nva\r\n3\r\nlue\r\n0\r\n\r\n"
    usual = start + b"Content-Length: 5\r\n\r\nvalue"
    replies = [usual, start + chunks, start + b"Content-Length: 2\r\n" + chunks,
               start + b"\r\nvalue", start + b"content-length:5\r\n\r\nvalue",
               b"HTTP/1.1 100 Continue\r\n\r\n" + usual,
               start + b"Long: " + b"x" * 20_000 + b"\r\nContent-Length: 5\r\n\r\nvalue"]
    for reply in [*replies, usual[:-1], usual.replace(b"X-Raft-Node", b"X-Other")]:
        with Front(node, lambda exchange: exchange.wfile.write(reply)) as front:
            cache = Cache(front.url, patience=0, timeout=PATIENCE)
            if reply in replies:
                entry = cache.entry("key")
                same((entry.value, entry.index), (b"value", 7))
            else:
                raised(RequestFailed, cache.get, "key")
    cache = Cache(node.http, patience=PATIENCE)
    headers = pickle.loads(pickle.dumps(cache.send("GET", "kv/absent"))).headers
    same((headers["server"], headers.get_content_type()), ("kvserver", "application/problem+json"))
    cache.headers = {"Authorization": "a\r\nB: c"}
    raised(ValueError, cache.get, "absent")


def a_cut_head_fails_each_kind_of_request_and_closes_its_response(node: Node) -> None:
    cut, response_class = b"HTTP/1.1 200 OK\r\nServer: kvserver\r\n", http.client.HTTPResponse
    with Front(node, lambda exchange: exchange.wfile.write(reply)) as front, mock.patch.object(
            response_class, "begin", autospec=True, side_effect=response_class.begin) as begin:
        cache = Cache(front.url, patience=0, timeout=PATIENCE)
        for reply in (b"", cut, b"HTTP/1.1 103 Early Hints\r\nConnection: close\r\n\r\n" + cut):
            # With a header of the caller's, http.client sends the request.
            for headers, call in [({}, cache.get), ({"A": "b"}, cache.get), ({}, cache.watch)]:
                cache.headers = headers
                same(raised(RequestFailed, call, "key").status, 0)
                expect(begin.call_args.args[0].closed, f"the response {reply!r} stays open")


def usual_replies_need_no_parser_and_a_late_one_is_dropped(node: Node) -> None:
    cache, large = Cache(node.http, patience=PATIENCE, timeout=PATIENCE), os.urandom(900_000)
    with mock.patch("http.client.HTTPResponse.begin", side_effect=Wrong("http.client parses it")):
        for value in (b"", b"\r\n\r\nContent-Length: 1\r\n", large):
            cache.set("usual:key", value)
            same([cache.get("usual:key") == value, cache.ttl("usual:key")], [True, float("inf")])
        same([cache.remove("usual:key"), cache.get("usual:key")], [True, None])
    with mock.patch("socket.socket.recv", side_effect=TimeoutError):
        raised(TimeoutError, cache.attempt, "GET", "/v1/status", b"", {})
    same(cache.attempt("GET", "/v1/kv/usual:key", b"", {}).status, 404)


def fill_once_stores_through_an_override_of_set(node: Node) -> None:
    class Tenant(Cache):
        def get(self, key):
            return super().get("tenant/" + key)

        def set(self, key, value, ttl=None):
            super().set("tenant/" + key, value, ttl)

    cache, tenant = Cache(node.http, patience=PATIENCE), Tenant(node.http, patience=PATIENCE)
    same(tenant.fill_once("own", lambda: "private"), b"private")
    same(tenant.fill_once("raced", lambda: tenant.set("raced", "newer") or "older"), b"newer")
    same(tenant.fill_once("gone", lambda: cache.delete("tenant/gone") or "older"), b"older")
    same(cache.get_many(["own", "tenant/own", "tenant/raced", "tenant/gone"]),
         [None, b"private", b"newer", None])


def threads_share_a_value_that_deletions_keep_from_being_stored(node: Node) -> None:
    """An override may depend on the thread, so its callers must not share."""
    class Tenant(Cache):
        def get(self, key):
            return super().get(key)

    def count_computations(cache: Cache) -> int:
        def fill(number: int) -> bytes:
            start.wait(PATIENCE)
            return cache.fill_once("busy", lambda: cache.delete("busy") or str(number))

        start = threading.Barrier(20)
        with ThreadPoolExecutor(20) as threads:
            return len(set(threads.map(fill, range(20))))

    count = count_computations(Cache(node.http, patience=PATIENCE))
    expect(count <= 10, f"20 threads make {count} computations")
    same(count_computations(Tenant(node.http, patience=PATIENCE)), 20)


def a_fork_may_happen_while_a_thread_reads_headers(node: Node) -> None:
    cache = Cache(node.http, patience=PATIENCE)
    index = cache.compare_and_swap("headers", "", 0)
    headers = cache.send("GET", "kv/headers").headers
    is_inside, may_go_on = threading.Event(), threading.Event()

    def pause_in_the_client(frame, event, argument):
        if frame.f_globals["__name__"] == "cache":
            is_inside.set()
            may_go_on.wait(PATIENCE)

    with ThreadPoolExecutor(1, initializer=sys.setprofile, initargs=[pause_in_the_client]) as pool:
        pool.submit(headers.get, "ETag")
        expect(is_inside.wait(PATIENCE), "the headers are not split lazily")
        result = in_child(lambda: cache.entry("headers").index)
        may_go_on.set()
    same(result(), index)


def many_long_polls_keep_their_connections(node: Node) -> None:
    """The waiters of a lock all wake together, and then poll again."""
    together = threading.Barrier(100)

    def serve(exchange: Exchange) -> None:
        together.wait(PATIENCE)
        exchange.answer(200, b"", keep_alive=True)

    with Front(node, serve) as front, Cache(front.url, timeout=PATIENCE) as cache, \
            ThreadPoolExecutor(together.parties) as pool:
        for _ in range(2):
            list(pool.map(lambda _: cache.send("GET", "kv/a", index=1), range(together.parties)))
        same(len({each.client_address for each in front.requests}), together.parties)


def asyncio_has_the_same_calls(node: Node) -> None:
    async def compute() -> str:
        await asyncio.sleep(0.05)
        return str(await cache.incr("async/computed"))

    async def use() -> None:
        async with cache, cache.watch("async/a") as events:
            waiting = asyncio.ensure_future(anext(events))
            await asyncio.sleep(0.01)
            waiting.cancel()
            await cache.set("async/a", "1", timedelta(hours=1))
            same((await anext(events)).value, b"1")
            index = (await cache.entry("async/a")).index
            # Long polls take no thread from the other calls.
            polls = asyncio.gather(*(cache.send("GET", "kv/async/a", index=index, wait=PATIENCE)
                                     for _ in range(70)))
            sums = await asyncio.gather(*(cache.incr("async/n") for _ in range(500)))
            same((sorted(sums), polls.done()), (list(range(1, 501)), False))
            await cache.compare_and_swap("async/a", "2", index)
            same({response.value for response in await polls}, {b"2"})
            pages = await asyncio.gather(*(cache.fill_once("async/page", compute)
                                           for _ in range(100)))
            same(set(pages), {b"1"})
            await cache.batch([{"op": "put", "key": "async/b", "value": "b"}])
            await cache.delete("async/n")
            same([await cache.touch("async/b", math.inf), await cache.ttl("async/b"),
                  await cache.get_many(["async/b", "async/n"]), await cache.remove("async/b"),
                  len(await cache.list("async/")), await cache.delete_prefix("async/")],
                 [True, float("inf"), [b"b", None], True, 3, 3])
        same([event async for event in events], [])

    cache = AsyncCache(node.http, patience=PATIENCE)
    asyncio.run(use())
    same(in_child(lambda: asyncio.run(cache.incr("async/forked")))(), 1)
    hooks = {"attempt", "connect"}
    calls = {name for name, member in vars(Cache).items() if callable(member) and name[0] != "_"}
    same(calls - hooks - set(vars(AsyncCache)), set())


def javascript_keeps_its_rules(node):
    run(node.folder, "node", HERE / "javascript.mjs", node.http)


def javascript_orders_its_writes(node):
    run(node.folder, "node", HERE / "order.mjs", node.http)


def javascript_holds_a_lease(node):
    run(node.folder, "node", HERE / "lock.mjs", node.http)


def shell_keeps_its_rules(node):
    run(node.folder, "bash", HERE / "shell.sh", f"http://{node.http}")


CASES = [
    forked_processes_share_neither_name_nor_connection,
    a_lock_belongs_to_the_process_that_took_it,
    an_inherited_near_cache_sees_changes,
    python_stores_a_value_rightly_or_refuses_it,
    threads_share_a_cache,
    another_thread_closes_a_watch,
    a_mirror_misses_no_change,
    a_name_is_kept_while_it_is_in_use,
    a_near_cache_survives_a_broken_event,
    recipes_work_with_a_token_for_one_prefix,
    a_near_cache_reads_side_by_side,
    the_manual_serves_the_old_value_while_one_caller_recomputes,
    a_lock_can_be_tried_renewed_and_lost,
    a_relative_token_file_outlasts_a_chdir,
    the_waiters_of_an_asynchronous_fill_share_a_result,
    a_fill_that_begins_after_a_deletion_gets_the_new_value,
    durations_may_be_timedeltas,
    a_ttl_of_zero_is_refused_in_each_call,
    a_near_cache_keeps_only_what_its_watch_covers,
    a_dropped_near_cache_ends_its_watch,
    a_signal_handler_may_read_through_a_near_cache,
    a_write_without_a_name_is_not_repeated,
    a_cluster_change_is_repeated_only_if_that_is_harmless,
    a_prefix_that_is_deleted_in_part_says_so,
    unusual_replies_are_read_rightly,
    a_cut_head_fails_each_kind_of_request_and_closes_its_response,
    usual_replies_need_no_parser_and_a_late_one_is_dropped,
    fill_once_stores_through_an_override_of_set,
    threads_share_a_value_that_deletions_keep_from_being_stored,
    a_fork_may_happen_while_a_thread_reads_headers,
    many_long_polls_keep_their_connections,
    asyncio_has_the_same_calls,
    javascript_keeps_its_rules,
    javascript_orders_its_writes,
    javascript_holds_a_lease,
    shell_keeps_its_rules,
]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kvserver")
    parser.add_argument("--only", nargs="+", choices=[case.__name__ for case in CASES])
    options = parser.parse_args()
    for name in [name for name in os.environ if name.startswith("KV_")]:
        del os.environ[name]
    with scratch() as folder, Cluster(options.kvserver, folder, size=1) as cluster:
        cluster.found()
        return run_cases(CASES, cluster.nodes[0], options.only)


if __name__ == "__main__":
    sys.exit(main())
