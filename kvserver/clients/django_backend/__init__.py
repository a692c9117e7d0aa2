"""A cache backend for Django 3.2 and newer, which is installed as kvserver_client.django.

Its folder has another name, since it would hide Django while the clients' folder is on sys.path.
"""
from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import hashlib
import logging
import math
import os
import pickle
import re
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Awaitable, Callable, Iterable, Iterator, Mapping, Sequence, TypeVar

from asgiref.sync import AsyncToSync, SyncToAsync, sync_to_async
from django.core.cache.backends import base  # type: ignore[import]
from django.core.exceptions import ImproperlyConfigured  # type: ignore[import]
from django.db import connections  # type: ignore[import]

from ..cache import (_BATCH_OPERATIONS_MAX, _CALLS_MAX, Cache, RequestFailed, Response, Ttl,
                     _Caller, _change_index, _duration_text, _seconds, _under)

__all__ = ["DjangoCache"]

_KEY_BYTES_MAX = 2000  # Percent-encoded, such a key still fits into a proxy's request line.
_BATCH_BYTES_MAX = 1 << 20
_TTL_MAX = 100 * 365 * 86400  # The server refuses more.
_LOCK_SECONDS_MAX = 3600  # The server pins no key for longer by default.
_NO_ROOM = (413, 507)  # The value is too large, or the cluster is full.
_COUNTER = re.compile(rb"-?\d+")
_EXPIRED = "expired"  # In place of a time to live.

T = TypeVar("T")

# `get_or_set` stores no lock, so it declines the pin. An override of `add` has no parameter for it.
_pin_of_add: contextvars.ContextVar[bool | None] = contextvars.ContextVar("pin", default=None)


class _Client(Cache):
    """Fails fast during an outage."""

    _fails_fast = True


@functools.lru_cache(maxsize=None)
def _shared_cache(*nodes: str, **settings: Any) -> Cache:
    """Django makes a backend for each thread and task, and all of them share the connections."""
    return _Client(*nodes, **settings)


def _is_counter(value: object) -> bool:
    return type(value) is int and -2**63 <= value < 2**63


def _dumps(value: object) -> bytes:
    """A counter is stored as digits, so that the server can add to it."""
    return str(value).encode() if _is_counter(value) else pickle.dumps(value, protocol=5)


def _loads(stored: bytes) -> Any:
    return int(stored) if _COUNTER.fullmatch(stored) else pickle.loads(stored)


def _batches(items: Iterable[T], size_of: Callable[[T], int]) -> Iterator[list[T]]:
    batch: list[T] = []
    size = 0
    for item in items:
        if batch and (len(batch) == _BATCH_OPERATIONS_MAX
                      or size + size_of(item) > _BATCH_BYTES_MAX):
            yield batch
            batch, size = [], 0
        batch.append(item)
        size += size_of(item)
    if batch:
        yield batch


@functools.lru_cache(maxsize=None)
def _threads(pid: int) -> ThreadPoolExecutor:
    """Each process needs its own, since a fork copies no threads."""
    return ThreadPoolExecutor(_CALLS_MAX, "kvserver")


def _is_plain(*values: object) -> bool:
    """Whether using the values certainly runs no code of the site. False for large collections."""
    parts: list[Any] = list(values)
    for part in parts:
        if type(part) in (list, tuple, dict) and len(parts) + len(part) < 2000:
            parts += part.items() if type(part) is dict else part
        elif type(part) not in (str, bytes, int, float, bool, type(None), object):
            return False
    return True


def _request_thread_waits_for(task: Any) -> bool:
    """Whether the thread that asgiref would choose is known to wait for the task's end."""
    asgi: Any = SyncToAsync
    if (outer := getattr(asgi.threadlocal, "main_event_loop", None)) and outer.is_running():
        return True  # A synchronous view runs the task's event loop.
    # With a synchronous middleware, asgiref before 3.8 does not find a view's thread from a nested
    # task. Only those versions have a `launch_map`, so the private names below no longer change.
    views = getattr(AsyncToSync, "launch_map", None)
    if not views or task in views:
        return False
    context = asgi.thread_sensitive_context.get(None)
    of_loop = getattr(AsyncToSync, "loop_thread_executors", {}).get(task.get_loop())
    executor = (asgi.context_to_thread_executor.get(context) if context
                else of_loop or asgi.single_thread_executor)
    threads = getattr(executor, "_threads", [getattr(executor, "_work_thread", None)])
    # The thread that has made this loop is merely busy while it works for one of the loop's tasks.
    served = asyncio.all_tasks() if executor is of_loop else set()
    return any([*views.values()].count(thread) > (source in served)
               for thread, source in [*asgi.launch_map.items()] if thread in threads)


async def _on_request_thread(work: Callable[[], T], seconds: float) -> list[T]:
    """Returns [result], or [] if the thread is gone, waits, or does not begin within `seconds`."""
    task: Any = asyncio.current_task()
    if _request_thread_waits_for(task):
        return []
    cancellations = getattr(task, "cancelling", int)()  # Python counts them from 3.11 on.
    first: dict[str, str] = {}

    def wins(name: str) -> bool:
        return first.setdefault("winner", name) == name

    # `wait_for` would start a further task, so a timer cancels the wait of this one.
    timer = task.get_loop().call_later(seconds, lambda: wins("timer") and task.cancel())
    try:
        return list(await sync_to_async(lambda: [work()] if wins("thread") else [])())
    except asyncio.CancelledError:
        if first.get("winner") != "timer" or getattr(task, "uncancel", int)() > cancellations:
            raise
    except RuntimeError:
        if not wins("refusal"):
            raise
    finally:
        timer.cancel()
    return []


def _asynchronous(name: str) -> Callable[..., Awaitable[Any]]:
    """Makes a method's async form. Django's own send a request per key, and lose increments."""
    async def call(self: DjangoCache, *arguments: Any, **named: Any) -> Any:
        method, made = functools.partial(getattr(self, name), *arguments, **named), time.monotonic()
        # The site's code may use the ORM, and so needs the request's thread. Other calls avoid that
        # thread, which all callers share in Django 3.2 and outside requests.
        is_plain = self.key_func is base.default_key_func and _is_plain(arguments, named)
        caller, seconds = _Caller(), self.client.patience + 5

        def run() -> Any:
            # asgiref copies the thread's context to a cancelled task, which may make further calls.
            return contextvars.copy_context().run(caller.run, method, time.monotonic() - made)

        def run_apart() -> Any:
            try:
                return run()
            finally:
                if not is_plain:
                    connections.close_all()  # Django closes only those of a request's thread.

        try:
            if not is_plain and (results := await _on_request_thread(run, seconds)):
                return results[0]
            threads = _threads(os.getpid())
            return await sync_to_async(run_apart, thread_sensitive=False, executor=threads)()
        finally:
            caller.leave()  # After a cancellation, the thread begins no further attempt.

    call.__name__ = call.__qualname__ = "a" + name
    return call


class DjangoCache(base.BaseCache):  # type: ignore[misc]
    """LOCATION has the nodes. OPTIONS has the settings of a Cache, and the `prefix` of all keys.

    It also has the switches `evictable` and `ignore_exceptions`. Letter case does not matter.
    """

    def __init__(self, location: str | Sequence[str], params: Mapping[str, Any]) -> None:
        super().__init__(params)
        options = {str(name).lower(): value for name, value in params.get("OPTIONS", {}).items()}
        if len(options) < len(params.get("OPTIONS", {})):
            raise ImproperlyConfigured("kvserver's OPTIONS has one option in two spellings")
        for name in ("max_entries", "cull_frequency"):  # The cluster evicts keys.
            options.pop(name, None)
        self._is_evictable = options.pop("evictable", True)
        self._ignores_failures = options.pop("ignore_exceptions", False)
        if self._is_evictable not in (True, False) or self._ignores_failures not in (True, False):
            raise ImproperlyConfigured("evictable and IGNORE_EXCEPTIONS are True or False")
        self.prefix = options.pop("prefix", "django/")
        if not isinstance(self.prefix, str) or not 0 < len(self.prefix.encode()) <= 1000:
            raise ImproperlyConfigured("the option prefix is a text of 1 to 1,000 bytes")
        nodes = location.replace(";", " ").split() if isinstance(location, str) else location
        try:
            self.client = _shared_cache(*nodes, **options)
        except (TypeError, ValueError) as error:
            raise ImproperlyConfigured(f"kvserver's LOCATION or OPTIONS: {error}") from error
        if not self.client.nodes:
            raise ImproperlyConfigured("no node of kvserver is known: set LOCATION or KV_URLS")

    def get(self, key: Any, default: Any = None, version: int | None = None) -> Any:
        stored = None
        with self._may_fail("get"):
            stored = self.client.get(self._key(key, version))
        return default if stored is None else _loads(stored)

    def get_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        keys, values = list(keys), []
        with self._may_fail("get_many"):
            values = self.client.get_many([self._key(key, version) for key in keys])
        return {key: _loads(stored) for key, stored in zip(keys, values) if stored is not None}

    def has_key(self, key: Any, version: int | None = None) -> bool:
        with self._may_fail("has_key"):
            return self.client.ttl(self._key(key, version)) is not None
        return False

    def add(self, key: Any, value: Any, timeout: Any = base.DEFAULT_TIMEOUT,
            version: int | None = None) -> bool:
        """Raises if there is no room, since callers take False to mean that the key exists."""
        name, stored, ttl = self._key(key, version), _dumps(value), self._ttl(timeout)
        if ttl == _EXPIRED:
            return self.client.ttl(name) is None
        return self.client.compare_and_swap(name, stored, 0, ttl, pin=_pin_of_add.get()) is not None

    def get_or_set(self, key: Any, default: Any, timeout: Any = base.DEFAULT_TIMEOUT,
                   version: int | None = None) -> Any:
        missing = object()
        if (value := self.get(key, missing, version)) is not missing:
            return value
        with _under(caller=None, waited=0):  # The site's own calls run to their end.
            value = default() if callable(default) else default
        with self._may_fail("get_or_set"):
            outer = _pin_of_add.set(False)
            try:
                if not self.add(key, value, timeout, version):
                    return self.get(key, value, version)
            except RequestFailed as error:
                self._tolerate_no_room(error)
            finally:
                _pin_of_add.reset(outer)
        return value

    def set(self, key: Any, value: Any, timeout: Any = base.DEFAULT_TIMEOUT,
            version: int | None = None) -> None:
        name, stored, ttl = self._key(key, version), _dumps(value), self._ttl(timeout)
        with self._may_fail("set"):
            if ttl == _EXPIRED:
                self.client.delete(name)
            else:
                self._put(name, stored, ttl)

    def set_many(self, data: Mapping[Any, Any], timeout: Any = base.DEFAULT_TIMEOUT,
                 version: int | None = None) -> list[Any]:
        """Returns the keys for which there was no room, or whose failure is ignored."""
        if (ttl := self._ttl(timeout)) == _EXPIRED:
            self.delete_many(data, version)
            return []
        keys = {self._key(key, version): key for key in data}
        values = {name: _dumps(data[key]) for name, key in keys.items()}
        stored: set[bytes] = set()
        with self._may_fail("set_many"):
            for names in _batches(values, lambda name: len(name) + len(values[name])):
                try:
                    self.client.batch({"op": "put", "key": name, "value": values[name], "ttl": ttl}
                                      for name in names)
                    stored.update(names)
                except RequestFailed as error:
                    if error.status not in _NO_ROOM:
                        raise
                    stored.update(name for name in names if self._put(name, values[name], ttl))
        return [key for name, key in keys.items() if name not in stored]

    def touch(self, key: Any, timeout: Any = base.DEFAULT_TIMEOUT,
              version: int | None = None) -> bool:
        name, ttl = self._key(key, version), self._ttl(timeout)
        with self._may_fail("touch"):
            if ttl == _EXPIRED:
                return self.client.remove(name)
            # A key that `add` has pinned must not fill the cache for long.
            pin = False if _seconds(ttl) > _LOCK_SECONDS_MAX else None
            return self.client.touch(name, ttl, pin=pin)
        return False

    def incr(self, key: Any, delta: Any = 1, version: int | None = None) -> Any:
        """Is atomic, and keeps the key's time to live."""
        name = self._key(key, version)
        path = "kv/" + name.decode(errors="surrogateescape")
        if _is_counter(delta):
            response = self.client.send("POST", path, op="incr", by=delta, cas="*")
            if response.status != 412:
                return int(self.client._check(response).value)
        # The server adds only whole numbers of 64 bits. Python adds the rest, or raises TypeError.
        while (response := self.client.send("GET", path)).status == 200:
            total = _loads(response.value) + delta
            if self._replace(name, _dumps(total), response):
                return total
        raise ValueError(f"Key '{key}' not found")

    def delete(self, key: Any, version: int | None = None) -> bool:
        with self._may_fail("delete"):
            return self.client.remove(self._key(key, version))
        return False

    def delete_many(self, keys: Iterable[Any], version: int | None = None) -> None:
        with self._may_fail("delete_many"):
            for names in _batches({self._key(key, version) for key in keys}, len):
                self.client.batch({"op": "delete", "key": name} for name in names)

    def clear(self) -> None:
        """Deletes the keys of this KEY_PREFIX, or all under `prefix` if their form is unknown."""
        has_usual_keys = (self.key_func is base.default_key_func
                          and type(self).make_key is base.BaseCache.make_key)
        own = f"{self.prefix}{self.key_prefix}:" if has_usual_keys else self.prefix
        with self._may_fail("clear"):
            self.client.delete_prefix(own.encode()[:_KEY_BYTES_MAX])

    def close(self, **arguments: Any) -> None:
        """Django calls this after each request, so the connections stay open."""

    aget = _asynchronous("get")
    aget_many = _asynchronous("get_many")
    ahas_key = _asynchronous("has_key")
    aadd = _asynchronous("add")
    aget_or_set = _asynchronous("get_or_set")
    aset = _asynchronous("set")
    aset_many = _asynchronous("set_many")
    atouch = _asynchronous("touch")
    aincr = _asynchronous("incr")
    adecr = _asynchronous("decr")
    aincr_version = _asynchronous("incr_version")
    adecr_version = _asynchronous("decr_version")
    adelete = _asynchronous("delete")
    adelete_many = _asynchronous("delete_many")
    aclear = _asynchronous("clear")
    aclose = _asynchronous("close")

    def _key(self, key: Any, version: int | None) -> bytes:
        made = self.make_key(key, version=version)
        self.validate_key(made)
        name = f"{self.prefix}{made}".encode(errors="surrogatepass")
        if len(name) <= _KEY_BYTES_MAX:
            return name
        return name[:_KEY_BYTES_MAX] + hashlib.sha256(name).hexdigest().encode()

    def _ttl(self, timeout: Any) -> Ttl:
        """Django's None means for ever, and its 0 means expired."""
        seconds = self.default_timeout if timeout is base.DEFAULT_TIMEOUT else timeout
        if seconds is None:  # The server evicts only keys that have a time to live.
            return _duration_text(_TTL_MAX) if self._is_evictable else math.inf
        return _duration_text(min(float(seconds), _TTL_MAX)) if seconds > 0 else _EXPIRED

    def _replace(self, name: bytes, stored: bytes, read: Response) -> int | None:
        """Keeps the time to live. Returns None if the key has changed since the read."""
        swap = functools.partial(self.client.compare_and_swap, name, stored, _change_index(read))
        try:
            return swap("keep")
        except RequestFailed as error:
            if error.code != "version_too_old" or error.applied != "no":
                raise
        # Cluster version 4 lacks ttl=keep. The header rounds the time up to whole seconds.
        left = read.headers.get("X-KV-TTL")
        return swap(self._ttl(max(float(left), 0.001)) if left else math.inf)

    def _put(self, name: bytes, stored: bytes, ttl: Ttl) -> bool:
        try:
            self.client.set(name, stored, ttl)
            return True
        except RequestFailed as error:
            self._tolerate_no_room(error)
        self.client.delete(name)  # The old value would be stale.
        return False

    @contextlib.contextmanager
    def _may_fail(self, call: str) -> Iterator[None]:
        """Applies IGNORE_EXCEPTIONS.

        `add` and `incr` do not use this, since a made-up result could grant a lock or cause a loop.
        """
        try:
            yield
        except RequestFailed as error:
            if not self._ignores_failures:
                raise
            logging.getLogger("kvserver_client").warning("a failed %s is ignored: %s", call, error)

    @staticmethod
    def _tolerate_no_room(error: RequestFailed) -> None:
        if error.status not in _NO_ROOM:
            raise error
        logging.getLogger("kvserver_client").warning("a value is not cached: %s", error.detail)
