"""A rate limit and a near cache on the client in cache.py. It also exports the lock of lock.py."""
from __future__ import annotations

import functools
import http.client
import logging
import math
import os
import threading
import time
import weakref
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Awaitable, Callable, Sequence, cast, overload

# A copy of this file finds the others on the search path, also from within a package.
if TYPE_CHECKING or __package__ == "kvserver_client":
    from .cache import (AsyncCache, Cache, CacheError, Key, Seconds, _duration_text, _failure,
                        _key_text, _seconds, _Stream)
    from .lock import AsyncLock, Lock, LockLost
else:
    from cache import (AsyncCache, Cache, CacheError, Key, Seconds, _duration_text, _failure,
                       _key_text, _seconds, _Stream)
    from lock import AsyncLock, Lock, LockLost

__all__ = ["AsyncLock", "Lock", "LockLost", "NearCache", "Quota", "count_request", "is_allowed"]


@dataclass(frozen=True)
class Quota:
    """What a rate limit says about one request. It is true if the request is allowed."""
    is_allowed: bool
    remaining: int  # The requests that the window still allows.
    reset_after: float  # The seconds until the window ends, rounded up.

    def __bool__(self) -> bool:
        return self.is_allowed


@overload
def is_allowed(cache: Cache, user: str, limit: int = ..., seconds: Seconds = ..., *,
               prefix: str = ..., pin: bool = ...) -> bool: ...


@overload
def is_allowed(cache: AsyncCache, user: str, limit: int = ..., seconds: Seconds = ..., *,
               prefix: str = ..., pin: bool = ...) -> Awaitable[bool]: ...


def is_allowed(cache: Cache | AsyncCache, user: str, limit: int = 100, seconds: Seconds = 60, *,
               prefix: str = "", pin: bool = True) -> bool | Awaitable[bool]:
    """Counts a request as `count_request` does. Await it with an AsyncCache."""
    count = _counting(user, limit, seconds, prefix, pin)
    if isinstance(cache, AsyncCache):
        client = cache.cache
        return cache._run(lambda: count(client).is_allowed)
    return count(cache).is_allowed


@overload
def count_request(cache: Cache, user: str, limit: int = ..., seconds: Seconds = ..., *,
                  prefix: str = ..., pin: bool = ...) -> Quota: ...


@overload
def count_request(cache: AsyncCache, user: str, limit: int = ..., seconds: Seconds = ..., *,
                  prefix: str = ..., pin: bool = ...) -> Awaitable[Quota]: ...


def count_request(cache: Cache | AsyncCache, user: str, limit: int = 100, seconds: Seconds = 60, *,
                  prefix: str = "", pin: bool = True) -> Quota | Awaitable[Quota]:
    """Counts a request in `prefix` + rate/USER/WINDOW/LIMIT. Await it with an AsyncCache."""
    count = _counting(user, limit, seconds, prefix, pin)
    if isinstance(cache, AsyncCache):
        return cache._run(functools.partial(count, cache.cache))
    return count(cache)


def _counting(user: str, limit: float, seconds: Seconds, prefix: str,
              pin: bool) -> Callable[[Cache], Quota]:
    """Checks the arguments, and returns the function that counts."""
    window = 0 if seconds is None else _seconds(seconds)
    if not 0 < window < math.inf:
        raise ValueError(f"a rate limit's window must be finite and above zero, not {seconds!r}")
    if not limit >= 0:
        raise ValueError(f"a limit is at least 0, not {limit!r}")
    limit = limit if limit == math.inf else math.floor(limit)
    key = prefix + "rate/" + user + f"/{_duration_text(window)}/{limit}"

    def count(cache: Cache) -> Quota:
        response = cache._check(cache.send("POST", "kv/" + key, op="incr", ttl=seconds, pin=pin))
        used, left = int(response.value), float(response.headers.get("X-KV-TTL", "inf"))
        if left > math.ceil(window):  # Another writer has made the counter, so `incr` set no ttl.
            cache.touch(key, seconds, pin=pin)
        return Quota(used <= limit, cast(int, max(limit - used, 0)), min(left, window))

    return count


class NearCache:
    """Keeps the values under a prefix in this process until a watch reports a change."""

    def __init__(self, prefix: str, *nodes: str | Sequence[str], age: Seconds = 60,
                 **settings: Any) -> None:
        """The nodes and the settings are those of a Cache."""
        self.cache = Cache(*nodes, **settings)
        if not self.cache.nodes:
            raise ValueError("no node is known: pass their URLs, or set KV_URLS")
        self.prefix = _key_text(prefix)
        self.nodes = self.cache.nodes
        self._is_closed = False
        self._stream: _Stream | None = None
        self.age = _seconds(age)
        self.start_locks: dict[int, threading.RLock] = {}  # By process id.
        self.start()

    def __enter__(self) -> NearCache:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends the watch. Later reads go to the cluster."""
        self._end_watch()
        self.cache.close()

    def start(self) -> None:
        """Runs once in each process, because a fork copies held locks but no threads."""
        self.values: dict[str, tuple[bytes | None, float]] = {}  # With their times of expiry.
        self._reads: dict[object, str] = {}  # Reads in flight whose key has not changed meanwhile.
        self._is_refused = False  # While the cluster refuses the watch, no value is kept.
        self.values_lock = threading.RLock()  # A signal handler may read during a read.
        self.last_id = ""  # Where the watch resumes.
        # The thread gets a twin with the same attributes, so that it does not keep `self` alive.
        twin = object.__new__(type(self))
        twin.__dict__ = self.__dict__
        weakref.finalize(self, twin._end_watch)
        threading.Thread(target=twin.watch, args=(self.prefix,), daemon=True).start()
        self.pid = os.getpid()

    def get(self, key: Key) -> bytes | None:
        key = _key_text(key)
        if self._is_closed or not key.startswith(self.prefix):  # No watch reports its changes.
            return self.cache.get(key)
        if self.pid != os.getpid():
            with self.start_locks.setdefault(os.getpid(), threading.RLock()):
                if self.pid != os.getpid():
                    self.start()
        value, expires = self.values.get(key, (None, 0))
        if time.monotonic() < expires:
            return value
        read, expires = object(), time.monotonic() + self.age
        with self.values_lock:
            self._reads[read] = key
        try:
            value = self.cache.get(key)
            with self.values_lock:
                if len(self.values) >= 10_000:
                    self.values.clear()
                if read in self._reads and not self._is_refused:
                    self.values[key] = (value, expires)
        finally:
            with self.values_lock:
                self._reads.pop(read, None)
        return value

    def forget(self, key: Key | None) -> None:
        """Drops one key, or all of them if `key` is None."""
        with self.values_lock:
            if key is None:
                self.values.clear()
                self._reads.clear()
            else:
                key = _key_text(key)
                self.values.pop(key, None)
                self._reads = {read: other for read, other in self._reads.copy().items()
                               if other != key}

    def watch(self, prefix: str) -> None:
        while not self._is_closed:
            try:
                self.watch_node(self.nodes[0], prefix)
            except (OSError, http.client.HTTPException, ValueError):
                pass
            self.nodes = self.nodes[1:] + self.nodes[:1]
            time.sleep(0.1)

    def watch_node(self, node: str, prefix: str) -> None:
        start = int(self.last_id) + 1 if self.last_id else None
        stream = self._stream = _Stream(self.cache, node, prefix, start, keys_only=True)
        if stream.response.status != 200:
            self.last_id = ""
            self._note_refusal(_failure(node, stream.response))
            return
        if not self.last_id:  # A new watch does not report earlier changes.
            self.forget(None)
        self._is_refused = False
        while not self._is_closed and (event := stream.read()):
            if event["event"] != "progress":
                self.forget(event.get("key"))  # An overflow has no key.
            self.last_id = str(event.get("id", self.last_id))
        stream.close()

    def _end_watch(self) -> None:
        self._is_closed = True
        if self._stream:
            self._stream.interrupt()

    def _note_refusal(self, error: CacheError) -> None:
        """A gap in the history or a node's failure is no refusal: the next watch will succeed."""
        is_refusal = (error.status < 500 and error.status != 410) or error.code == "overloaded"
        if is_refusal and not self._is_refused:
            self._is_refused = True
            self.forget(None)
            logging.getLogger("kvserver_client").warning(
                "the near cache of %r keeps no values, since its watch is refused: %s",
                self.prefix, error.detail)
