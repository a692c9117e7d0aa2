"""What Django's documentation promises of a cache. frameworks.py runs this with DjangoCache."""
import asyncio
import contextvars
import decimal
import itertools
import math
import os
import pickle
import socket
import threading
import time
import unittest
import warnings
from concurrent.futures import ThreadPoolExecutor
from fractions import Fraction
from unittest import mock

import django
from asgiref.sync import ThreadSensitiveContext, async_to_sync, sync_to_async
from django.conf import settings
from django.core.cache import CacheKeyWarning, cache, caches
from django.core.exceptions import ImproperlyConfigured
from django.http import HttpResponse
from django.test import Client
from django.urls import path
from django.views.decorators.cache import cache_page
from kvserver_client import Cache, Lock, RequestFailed, Response
from kvserver_client.django import DjangoCache

NODE, CA = os.environ["NODE"], os.environ["CA"]
OPTIONS = {"ca": CA, "token": os.environ["DJANGO"], "patience": 240}
STORE = {"evictable": False}
TOO_LARGE = b"x" * (1 << 20)  # Pickled, it exceeds the server's --max-value.

settings.configure(
    CACHES={"default": {"BACKEND": "kvserver_client.django.DjangoCache", "LOCATION": NODE,
                        "OPTIONS": OPTIONS}},
    SESSION_ENGINE="django.contrib.sessions.backends.cache", ROOT_URLCONF=__name__,
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"],
    SECRET_KEY="only for tests", ALLOWED_HOSTS=["testserver"])
django.setup()

admin = Cache(NODE, ca=CA, token=os.environ["ADMIN"], patience=240)
renderings = itertools.count(1)


def visit(request):
    request.session["visits"] = request.session.get("visits", 0) + 1
    return HttpResponse(str(request.session["visits"]))


urlpatterns = [path("visit", visit),
               path("log-out", lambda request: request.session.flush() or HttpResponse()),
               path("page", cache_page(600)(lambda request: HttpResponse(str(next(renderings)))))]


def backend(location=NODE, options=(), **params):
    return DjangoCache(location, {"OPTIONS": {**OPTIONS, **dict(options)}, **params})


def ttl_of(key):
    return admin.ttl("django/:1:" + key)


class Case(unittest.TestCase):
    def setUp(self):
        admin.delete_prefix("django/")


class Values(Case):
    def test_any_picklable_value_comes_back_with_its_type(self):
        for value in ("text", "42", b"42", b"\xff", "", 0, -7, 2**63, -2**63, 1.5, True, None,
                      [1], {"a": (1, 2)}, decimal.Decimal("1.10")):
            self.assertIsNone(cache.set("key", value))
            found = cache.get("key", "absent")
            self.assertEqual((found, type(found)), (value, type(value)))
            self.assertEqual(cache.get_many(["key"]), {"key": value})
        with self.assertRaises((pickle.PicklingError, AttributeError)):
            cache.set("key", lambda: 0)

    def test_an_absent_key_differs_from_none(self):
        self.assertEqual([cache.get("a"), cache.get("a", 5), "a" in cache], [None, 5, False])
        cache.set("a", None)
        self.assertEqual([cache.get("a", 5), "a" in cache, cache.add("a", 1)], [None, True, False])
        self.assertIsNone(cache.get_or_set("a", 1))

    def test_add_and_delete_say_whether_they_did(self):
        self.assertEqual([cache.add("a", 1), cache.add("a", 2), cache.get("a")], [True, False, 1])
        self.assertEqual([cache.delete("a"), cache.delete("a")], [True, False])

    def test_get_or_set_keeps_a_value_that_arrives_meanwhile(self):
        self.assertEqual([cache.get_or_set("a", lambda: 1), cache.get_or_set("a", 2)], [1, 1])
        self.assertEqual(cache.get_or_set("b", lambda: cache.set("b", "newer") or "old"), "newer")

    def test_many_keys_of_any_number_and_size(self):
        data = {**{f"key{n}": n for n in range(300)}, **{n: b"v" * 900_000 for n in range(6)}}
        self.assertEqual(cache.set_many(data), [])
        self.assertTrue(cache.get_many([*data, "absent"]) == data)
        cache.delete_many([*data, "key1", "absent"])
        self.assertEqual([cache.get_many(data), cache.get_many([]), cache.set_many({})],
                         [{}, {}, []])
        cache.delete_many([])

    def test_odd_keys_work_with_a_warning(self):
        for key in ("a b\n", "ä" * 5000, "ä" * 5000 + "b", "\ud800 ?#%/../"):
            with self.assertWarns(CacheKeyWarning):
                self.assertTrue(cache.add(key, 1))
            with warnings.catch_warnings():
                warnings.simplefilter("ignore")
                self.assertEqual([cache.incr(key), cache.get_many([key])], [2, {key: 2}])


class Timeouts(Case):
    def test_the_default_is_that_of_django_and_without_evictable_none_is_for_ever(self):
        store = backend(options=STORE)
        store.set("default", 1)
        backend(options=STORE, TIMEOUT=None).set("setting", 1)
        store.set("set", 0.5, None)
        store.incr("set")
        store.add("add", 1, None)
        store.set_many({"many": 1}, None)
        self.assertTrue(0 < ttl_of("default") <= 300)
        self.assertTrue(store.touch("default", None))
        for key in ("default", "setting", "set", "add", "many"):
            self.assertEqual(ttl_of(key), math.inf, key)

    def test_by_default_none_is_the_longest_time_to_live(self):
        own = backend(TIMEOUT=None)
        own.set("set", 0.5)
        own.add("add", 1, None)
        own.set_many({"many": 1}, None)
        own.get_or_set("made", 1, None)
        own.set("touched", 1, 600)
        self.assertEqual([own.touch("touched", None), own.incr("set")], [True, 1.5])
        for key in ("set", "add", "many", "made", "touched"):
            self.assertTrue(10**9 < ttl_of(key) < math.inf, key)

    def test_zero_and_less_mean_expired(self):
        for timeout in (0, -1):
            cache.set_many(dict.fromkeys("abcd", "old"))
            cache.set("a", 1, timeout)
            self.assertEqual(cache.set_many({"b": 1}, timeout), [])
            self.assertEqual([cache.touch("c", timeout), cache.touch("c", timeout)], [True, False])
            self.assertEqual([cache.add("d", 1, timeout), cache.add("e", 1, timeout)],
                             [False, True])
            self.assertEqual(cache.get_many("abcde"), {"d": "old"})

    def test_tiny_and_huge_timeouts_are_accepted(self):
        cache.set("huge", 1, 10**12)
        self.assertTrue(10**9 < ttl_of("huge") < math.inf)
        cache.set("tiny", 1, 1e-05)
        deadline = time.monotonic() + 240
        while "tiny" in cache:
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.02)

    def test_touch_sets_a_new_timeout(self):
        cache.set("a", 1, 600)
        self.assertEqual([cache.touch("a", 7200), cache.touch("absent")], [True, False])
        self.assertTrue(3600 < ttl_of("a") <= 7200)


class Counters(Case):
    def test_only_a_present_number_can_be_increased(self):
        self.assertRaises(ValueError, cache.incr, "a")
        self.assertRaises(ValueError, cache.decr, "a")
        self.assertNotIn("a", cache)
        cache.set("a", 1)
        self.assertEqual([cache.incr("a"), cache.incr("a", 10), cache.decr("a", 20)], [2, 12, -8])
        for value in (None, "1"):
            cache.set("a", value)
            self.assertRaises(TypeError, cache.incr, "a")

    def test_every_kind_of_number_counts_atomically_and_keeps_its_timeout(self):
        for first in (0, 0.5, 2**63 - 5):
            cache.set("a", first, 7200)
            with ThreadPoolExecutor(4) as pool:
                sums = sorted(pool.map(lambda _: caches["default"].incr("a"), range(12)))
            self.assertEqual(sums, [first + n for n in range(1, 13)])
            self.assertTrue(3600 < ttl_of("a") <= 7200)

    def test_a_float_keeps_its_deadline(self):
        cache.set("a", 0.5, 2)
        deadline = time.monotonic() + 60
        with self.assertRaises(ValueError):
            while time.monotonic() < deadline:
                cache.incr("a", 0.5)
                time.sleep(0.1)

    def test_add_pins_a_lock_and_get_or_set_pins_no_value(self):
        cache.add("lock", 0.5, 60)
        cache.incr("lock")
        cache.get_or_set("value", 1, 60)
        self.assertEqual([admin.send("GET", "kv/django/:1:" + key).headers["X-KV-Pin"]
                          for key in ("lock", "value")], ["true", None])

    def test_a_touch_for_more_than_an_hour_removes_the_pin_of_add(self):
        for timeout, pin in [(3600, "true"), (3601, None), (None, None)]:
            self.assertTrue(cache.add(timeout, "owner", 600) and cache.touch(timeout, timeout))
            self.assertEqual(admin.send("GET", f"kv/django/:1:{timeout}").headers["X-KV-Pin"], pin)


class Names(Case):
    def test_versions_are_separate_keys(self):
        cache.set("a", "two", version=2)
        self.assertEqual([cache.get("a"), backend(VERSION=2).get("a")], [None, "two"])
        self.assertEqual(cache.incr_version("a", version=2), 3)
        self.assertEqual([cache.get_many("a", version=n) for n in (2, 3)], [{}, {"a": "two"}])
        self.assertEqual(cache.decr_version("a", 2, version=3), 1)
        self.assertEqual(cache.get("a"), "two")
        self.assertRaises(ValueError, cache.incr_version, "absent")

    def test_clear_stays_within_its_prefix(self):
        admin.set("lock/other", "kept")
        shop, inner = backend(KEY_PREFIX="shop"), backend(options={"prefix": "django/inner/"})
        custom = backend(options={"prefix": "django/custom/"}, KEY_FUNCTION=lambda key, *_: key)
        everything = [cache, shop, inner, custom]
        for cleared in everything:
            for each in everything:
                each.set("a", 1)
            cleared.clear()
            self.assertEqual(["a" in each for each in everything],
                             [each is not cleared for each in everything])
        self.assertEqual(admin.get("lock/other"), b"kept")


class Settings(Case):
    def test_the_location_is_a_text_or_a_list(self):
        with socket.socket() as unused:
            unused.bind(("127.0.0.1", 0))
            dead = f"https://127.0.0.1:{unused.getsockname()[1]}"
            for location in ([dead, NODE], f"{dead},{NODE}", f"{dead}; {NODE}"):
                self.assertIsNone(backend(location, {"MAX_ENTRIES": 5}).get("a"))
            self.assertRaises(RequestFailed, backend(dead, {"patience": 0}).get, "a")

    def test_options_may_have_either_letter_case(self):
        options = {**OPTIONS, "prefix": "django/case/", "evictable": False, "max_entries": 5,
                   "ignore_exceptions": True}
        for spell in (str.upper, str.lower):
            own = DjangoCache(NODE, {"OPTIONS": {spell(name): options[name] for name in options}})
            own.set("a", 1, None)
            self.assertEqual(admin.ttl("django/case/:1:a"), math.inf)

    def test_wrong_settings_are_refused(self):
        for options in ({"prefix": ""}, {"tokn": "a"}, {"ca": "absent.pem"}, {"timeout": 0},
                        {"evictable": "no"}, {"IGNORE_EXCEPTIONS": "no"}, {"PATIENCE": 1}):
            self.assertRaises(ImproperlyConfigured, backend, options=options)
        for location in ("", [], "redis://host"):
            self.assertRaises(ImproperlyConfigured, backend, location)

    def test_all_backends_and_requests_share_a_connection(self):
        cache.get("a")
        connection = cache.client._pool().current().connection
        cache.close()
        self.assertIsNotNone(connection.sock)
        self.assertIs(backend().client._pool().current().connection, connection)


class NoRoom(Case):
    def test_a_value_that_is_too_large_removes_the_old_one(self):
        cache.set_many({"a": "old", "b": "old"})
        with self.assertLogs("kvserver_client", "WARNING"):
            cache.set("a", TOO_LARGE)
            self.assertEqual(cache.set_many({"b": TOO_LARGE, "c": 1}), ["b"])
            self.assertTrue(cache.get_or_set("d", TOO_LARGE) == TOO_LARGE)
        self.assertRaises(RequestFailed, cache.add, "e", TOO_LARGE)
        self.assertEqual(cache.get_many("abcde"), {"c": 1})

    def test_a_full_cluster_keeps_no_stale_value(self):
        cache = backend(options=STORE)
        cache.set("a", "old", None)
        with self.assertLogs("kvserver_client", "WARNING") as logs:
            failed = cache.set_many({n: b"v" * 900_000 for n in range(12)}, None)
            cache.set("a", b"v" * 1_000_000, None)
        self.assertTrue(0 < len(failed) < 12)
        self.assertEqual([n for n in range(12) if n not in cache], failed)
        self.assertNotIn("a", cache)
        self.assertIn("have no ttl", logs.output[-1])
        with self.assertRaisesRegex(RequestFailed, "have no ttl"):
            cache.add("b", b"v" * 1_000_000)

    def test_values_without_a_timeout_make_room_by_default(self):
        for n in range(12):
            cache.set(n, b"v" * 900_000, None)
        self.assertTrue(cache.add("b", b"v" * 1_000_000))
        self.assertLess(len([n for n in range(12) if n in cache]), 12)


class Outage(unittest.TestCase):
    """The client has a clock that only its own pauses and this test advance."""

    def setUp(self):
        self.now, self.attempts, self.answering = 0, [], set()
        self.during_attempt = lambda: None
        self.nodes = [f"{self._testMethodName}:{port}" for port in (1, 2, 3)]
        for patch in (mock.patch("kvserver_client.cache.time", monotonic=lambda: self.now,
                                 sleep=self.sleep),
                      mock.patch.object(Cache, "attempt", lambda *call: self.attempt(*call))):
            patch.start()
            self.addCleanup(patch.stop)

    def sleep(self, seconds):
        self.now += seconds

    def attempt(self, client, method, target, body, headers):
        node = client._pool().current().node
        if "cas=9007199254740991" in target:
            return Response(412, {}, b"")
        self.attempts.append((node, target.rpartition("timeout=")[2]))
        self.during_attempt()
        if node not in self.answering:
            raise ConnectionRefusedError()
        if "prefix=" in target:
            return Response(200, {}, b'{"items":[],"index":1}')
        return Response(404, {}, b"")

    def during_next_attempt(self, call):
        """Makes the call as another thread would."""
        def once():
            self.during_attempt = lambda: None
            contextvars.Context().run(call)

        self.during_attempt = once

    def paused(self, seconds_per_attempt, **options):
        """Returns a backend whose probe has just failed."""
        own = DjangoCache(self.nodes, {"OPTIONS": options})
        self.failure_of(own)
        self.during_attempt = lambda: self.sleep(seconds_per_attempt)
        self.assertEqual(len(self.failure_of(own)[1]), 3)
        self.attempts = []
        return own

    def failure_of(self, client):
        """Returns the seconds and the attempts that a failing read takes."""
        begun, self.attempts = self.now, []
        self.assertRaises(RequestFailed, client.get, "a")
        return int(self.now - begun), self.attempts

    def test_further_calls_try_each_node_once(self):
        own = DjangoCache(self.nodes, {})
        self.assertEqual(self.failure_of(own)[0], 10)
        # Once a minute the nodes get the full timeout, which a slow cluster needs.
        for timeout in ["800ms"] * 6 + ["2s", "800ms"]:
            self.sleep(9)
            begun, (_, attempts) = self.now, self.failure_of(own)
            self.assertEqual(sorted(attempts), [(node, timeout) for node in self.nodes])
            self.assertEqual(self.now, begun)

    def test_a_success_or_a_quiet_time_restores_the_patience(self):
        own = DjangoCache(self.nodes, {})
        self.failure_of(own)
        self.answering = {own.client.nodes[-1]}
        self.assertIsNone(own.get("a"))
        self.answering = set()
        self.assertEqual(self.failure_of(own)[0], 10)
        self.sleep(10.1)
        self.assertEqual(self.failure_of(own)[0], 10)

    def test_the_pause_is_five_probes_long_and_at_most_half_the_patience(self):
        for seconds, pause, patience in [(0.1, 1.5, 10), (1, 10, 20)]:
            own = self.paused(seconds, patience=patience)
            self.sleep(pause - 0.01)
            with self.assertRaisesRegex(RequestFailed, "not sent.*ConnectionRefused") as failure:
                own.set("a", 1)
            self.assertEqual((failure.exception.status, failure.exception.applied, self.attempts),
                             (0, "no", []))
            self.sleep(0.02)
            self.assertEqual(len(self.failure_of(own)[1]), 3)

    def test_only_one_call_probes_and_an_interrupted_probe_ends(self):
        def interrupt():
            self.assertEqual(self.failure_of(own), (0, []))
            raise KeyboardInterrupt

        own = DjangoCache(self.nodes, {})
        self.failure_of(own)
        self.during_next_attempt(interrupt)
        self.assertRaises(KeyboardInterrupt, own.get, "a")
        self.assertEqual(len(self.failure_of(own)[1]), 3)

    def test_a_write_that_the_breaker_ends_may_have_been_applied(self):
        own = DjangoCache(self.nodes, {})
        self.during_next_attempt(lambda: self.paused(1))
        with self.assertRaises(RequestFailed) as failure:
            own.set("a", 1)
        self.assertEqual((failure.exception.applied, self.attempts), ("unknown", []))

    def test_clear_and_long_polls_are_sent_during_the_pause(self):
        for patience, call in [(10, DjangoCache.clear),
                               (11, lambda own: own.client.send("GET", "kv/a", index=1))]:
            self.answering = set()
            own = self.paused(1, patience=patience)
            self.answering = set(self.nodes)
            call(own)
            self.assertEqual([own.get("a"), len(self.attempts)], [None, 2])

    def test_a_failure_among_answered_calls_is_no_outage(self):
        def succeed():
            self.answering = set(self.nodes)
            own.get("b")
            self.answering = set()

        own = DjangoCache(self.nodes, {})
        self.during_next_attempt(succeed)
        self.assertEqual([self.failure_of(own)[0] for _ in range(3)], [10, 10, 0])

    def test_an_asynchronous_call_without_patience_is_sent_after_a_failure(self):
        own = DjangoCache(self.nodes, {"OPTIONS": {"patience": 0}})
        self.during_attempt = lambda: self.sleep(0.001)
        self.failure_of(own)
        self.answering = set(self.nodes)
        self.sleep(300)
        self.assertIsNone(asyncio.run(own.aget("a")))

    def test_asynchronous_calls_do_not_queue_beyond_their_patience(self):
        own = DjangoCache(self.nodes, {"OPTIONS": {"IGNORE_EXCEPTIONS": True}})
        self.assertRaises(RequestFailed, own.client.get, "a")
        self.attempts = []
        with mock.patch("kvserver_client.django.time", monotonic=iter([0, 11]).__next__), \
                self.assertLogs("kvserver_client", "WARNING"):
            self.assertEqual([asyncio.run(own.aget("a", 5)), self.attempts], [5, []])

    def test_a_cancelled_call_begins_no_further_attempt(self):
        async def cancel(value):
            task = asyncio.ensure_future(own.aset("a", value))
            await asyncio.get_running_loop().run_in_executor(None, has_begun.wait, 60)
            task.cancel()
            await asyncio.wait([task])
            is_cancelled.set()
            await asyncio.get_running_loop().run_in_executor(None, has_ended.wait, 60)

        def set_and_tell(*arguments):
            try:
                DjangoCache.set(own, *arguments)
            finally:
                has_ended.set()

        own = DjangoCache(self.nodes, {})
        own.set = set_and_tell
        for value in (1, Fraction(1, 2)):
            has_begun, is_cancelled, has_ended = (threading.Event() for _ in range(3))
            self.attempts = []
            self.during_attempt = lambda: has_begun.set() or is_cancelled.wait(60)
            asyncio.run(cancel(value))
            self.assertEqual(len(self.attempts), 1)

    def test_a_lock_ignores_the_breaker(self):
        own = self.paused(1)
        self.assertRaises(RequestFailed, Lock(own.client, "a").acquire, 5)
        self.assertGreater(len(self.attempts), 3)

    def test_a_plain_cache_keeps_its_patience(self):
        plain = Cache(self.nodes)
        self.assertEqual([self.failure_of(plain)[0] for _ in range(2)], [10, 10])

    def test_failures_can_be_ignored_except_where_an_answer_would_mislead(self):
        own, strict = (DjangoCache(self.nodes, {"OPTIONS": {"IGNORE_EXCEPTIONS": each}})
                       for each in (True, False))
        for name, arguments, result in [
                ("get", ("a", 5), 5), ("get_many", ("ab",), {}), ("has_key", ("a",), False),
                ("get_or_set", ("a", lambda: 7), 7), ("set", ("a", 1), None),
                ("set", ("a", 1, 0), None), ("set_many", ({"a": 1, "b": 2},), ["a", "b"]),
                ("touch", ("a",), False), ("delete", ("a",), False),
                ("delete_many", ("ab",), None), ("clear", (), None)]:
            with self.assertLogs("kvserver_client", "WARNING"):
                self.assertEqual(getattr(own, name)(*arguments), result)
            self.assertRaises(RequestFailed, getattr(strict, name), *arguments)
        for call in (own.add, own.incr, own.decr):
            self.assertRaises(RequestFailed, call, "a", 1)


async def behind_a_synchronous_middleware(view):
    return await sync_to_async(async_to_sync(view))()


class Asynchronous(Case):
    """A Fraction stands for an object that may run the site's code when it is pickled."""

    def test_a_task_stores_an_object_after_the_response(self):
        async def request():
            async def store():
                await has_responded.wait()
                await cache.aset("a", Fraction(1, 2))

            async def view():
                return asyncio.create_task(store())

            has_responded = asyncio.Event()
            task = await behind_a_synchronous_middleware(view)
            has_responded.set()
            await task

        asyncio.run(request())
        self.assertEqual(cache.get("a"), 0.5)

    def test_tasks_store_objects_while_the_thread_of_their_request_waits_for_them(self):
        async def store(key):
            await cache.aset(key, Fraction(1, 4))
            await cache.aset(key, await cache.aget(key) * 2)

        async def view():
            await asyncio.gather(store("a"), asyncio.wait_for(store("b"), 60))

        async def request():
            async with ThreadSensitiveContext():  # Django has it from 4.0 on.
                await behind_a_synchronous_middleware(view)
                await sync_to_async(asyncio.run)(asyncio.wait_for(store("c"), 60))

        # A server that loads the site outside its event loop gives the view a loop of its own.
        for serve, keys in [(lambda: behind_a_synchronous_middleware(view), "ab"),
                            (sync_to_async(async_to_sync(view)), "ab"), (request, "abc")]:
            cache.clear()
            with self.subTest(serve), mock.patch("django.db.connections.close_all") as close_all:
                asyncio.run(serve())
                self.assertEqual(cache.get_many(keys), dict.fromkeys(keys, 0.5))
        self.assertTrue(close_all.called)  # No version of asgiref gives "c" the request's thread.

    def test_a_call_leaves_a_thread_that_stays_busy_for_longer_than_any_call(self):
        own = backend(options={"patience": 0, "timeout": 60})

        def view(loop):
            asyncio.run_coroutine_threadsafe(own.aset("a", Fraction(1, 2)), loop).result(60)

        async def request():
            async with ThreadSensitiveContext():
                await sync_to_async(view)(asyncio.get_running_loop())

        asyncio.run(request())
        self.assertEqual(cache.get("a"), 0.5)

    def test_tasks_wait_for_the_thread_of_their_request_during_an_election(self):
        own = backend(KEY_FUNCTION=lambda *_: threads.append(threading.get_ident()) or "key")
        delays, threads, is_busy = [0, 1.5], [], threading.Event()
        own.validate_key = lambda key: is_busy.set() or time.sleep(delays.pop())

        async def second():
            await asyncio.to_thread(is_busy.wait, 60)
            await own.aget("b")

        async def view():
            await asyncio.gather(own.aget("a"), second())

        async_to_sync(view)()
        self.assertEqual(threads, [threading.get_ident()] * 2)

    def test_a_call_on_the_thread_of_its_request_runs_once_and_can_be_cancelled(self):
        class Failing:
            def __reduce__(self):
                calls.append(self)
                raise RuntimeError("of the site")

        async def view():
            with self.assertRaisesRegex(RuntimeError, "of the site"):
                await cache.aset("a", Failing())
            may_end = threading.Event()
            busy = asyncio.create_task(sync_to_async(may_end.wait)(60))
            waiting = asyncio.create_task(cache.aset("a", Fraction(1, 2)))
            await asyncio.sleep(0)
            waiting.cancel()
            await asyncio.wait([waiting])
            may_end.set()
            self.assertEqual([await busy, waiting.cancelled()], [True, True])

        calls = []
        asyncio.run(view())
        self.assertEqual([len(calls), cache.get("a")], [1, None])

    def test_a_value_is_pickled_on_the_thread_of_its_request(self):
        class Lazy:  # Like a QuerySet, which runs its query when it is pickled.
            def __reduce__(self):
                return int, (threading.get_ident(),)

        async def view():
            await cache.aset("a", Lazy())
            await cache.aadd("b", Lazy())
            await cache.aset_many({"c": Lazy()})

        async_to_sync(view)()
        self.assertEqual(cache.get_many("abc"), dict.fromkeys("abc", threading.get_ident()))

    def test_requests_do_not_queue_for_the_threads_of_the_loop(self):
        together = threading.Barrier(40, timeout=60)  # The loop has at most 32 threads.
        own = backend(KEY_FUNCTION=lambda *_: str(together.wait()))

        async def request():
            async with ThreadSensitiveContext():  # As in Django's handler for ASGI.
                return await own.aget("a")

        async def requests():
            return await asyncio.gather(*(request() for _ in range(together.parties)))

        self.assertEqual(asyncio.run(requests()), [None] * together.parties)

    def test_calls_with_plain_arguments_run_side_by_side(self):
        together = threading.Barrier(40, timeout=20)
        own = backend()
        own.validate_key = lambda key: together.wait()

        async def view():
            return await asyncio.gather(*(call for n in range(20) for call in (
                own.aget(n), own.aset("a", {"list": [n, None]}, timeout=60))))

        self.assertEqual(async_to_sync(view)(), [None] * together.parties)

    def test_each_call_has_its_twin(self):
        async def calls():
            return [await cache.aset("a", 1), await cache.aadd("a", 2), await cache.aget("a"),
                    await cache.aget_or_set("b", lambda: 2), await cache.ahas_key("b"),
                    await cache.aset_many({"c": 3}, timeout=None), await cache.aget_many("acd"),
                    await cache.atouch("c", 60), await cache.adecr("c", delta=2),
                    await cache.aincr_version("c"), await cache.adecr_version("c", version=2),
                    await cache.adelete("a"), await cache.adelete_many("b"),
                    await cache.aget_many("abc"), await cache.aclear(), await cache.aclose(),
                    await cache.aget("c", "gone")]

        self.assertEqual(asyncio.run(calls()),
                         [None, False, 1, 2, True, [], {"a": 1, "c": 3}, True, 1, 2, 1, True, None,
                          {"c": 1}, None, None, "gone"])

    def test_concurrent_increments_all_count(self):
        async def count():
            return await asyncio.gather(*(cache.aincr("a") for _ in range(20)))

        backend(options=STORE).set("a", 0, None)
        self.assertEqual(sorted(asyncio.run(count())), list(range(1, 21)))
        self.assertEqual(ttl_of("a"), math.inf)


class Site(Case):
    def test_each_visitor_has_a_session(self):
        ann, bob = Client(), Client()
        self.assertEqual([each.get("/visit").content for each in (ann, ann, bob, ann)],
                         [b"1", b"2", b"1", b"3"])
        ann.get("/log-out")
        self.assertEqual(len(admin.list("django/")), 1)
        self.assertEqual([each.get("/visit").content for each in (ann, bob)], [b"1", b"2"])

    def test_a_cached_page_is_rendered_once(self):
        first = Client().get("/page").content
        self.assertEqual(Client().get("/page").content, first)
        cache.clear()
        self.assertNotEqual(Client().get("/page").content, first)


if __name__ == "__main__":
    unittest.main()
