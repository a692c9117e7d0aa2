"""A rate limit and a near cache on the client in cache.py. It also exports the lock of lock.py."""
from __future__ import annotations

import http.client
import logging
import os
import threading
import time
import weakref
from typing import TYPE_CHECKING, Any, Awaitable, Sequence, overload

# A copy of this file finds the others on the search path, also from within a package.
if TYPE_CHECKING or __package__ == "kvserver_client":
    from .cache import (AsyncCache, Cache, CacheError, Key, Seconds, _failure, _key_text, _seconds,
                        _Stream)
    from .lock import AsyncLock, Lock, LockLost
else:
    from cache import (AsyncCache, Cache, CacheError, Key, Seconds, _failure, _key_text, _seconds,
                       _Stream)
    from lock import AsyncLock, Lock, LockLost

__all__ = ["AsyncLock", "Lock", "LockLost", "NearCache", "is_allowed"]


@overload
def is_allowed(cache: Cache, user: str, limit: int = ..., seconds: Seconds = ..., *,
               prefix: str = ..., pin: bool = ...) -> bool: ...


@overload
def is_allowed(cache: AsyncCache, user: str, limit: int = ..., seconds: Seconds = ..., *,
               prefix: str = ..., pin: bool = ...) -> Awaitable[bool]: ...


def is_allowed(cache: Cache | AsyncCache, user: str, limit: int = 100, seconds: Seconds = 60, *,
               prefix: str = "", pin: bool = True) -> bool | Awaitable[bool]:
    """Counts a request of the user in the key `prefix` + rate/USER. Await it with an AsyncCache."""
    key = prefix + "rate/" + user

    async def awaited(cache: AsyncCache) -> bool:
        return await cache.incr(key, ttl=seconds, pin=pin) <= limit

    if isinstance(cache, AsyncCache):
        return awaited(cache)
    return cache.incr(key, ttl=seconds, pin=pin) <= limit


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
