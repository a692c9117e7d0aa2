"""A rate limit, a lock and a near cache on the client in cache.py."""
from __future__ import annotations

import contextvars
import http.client
import logging
import math
import os
import threading
import time
from typing import TYPE_CHECKING, Any, Sequence

# A copy of this file finds cache.py on the search path, also from within a package.
if TYPE_CHECKING or __package__ == "kvserver_client":
    from .cache import (Cache, CacheError, Key, Seconds, Value, _change_index, _duration_text,
                        _failure, _key_text, _seconds, _Stream)
else:
    from cache import (Cache, CacheError, Key, Seconds, Value, _change_index, _duration_text,
                       _failure, _key_text, _seconds, _Stream)


def is_allowed(cache: Cache, user: str, limit: int = 100, seconds: Seconds = 60, *,
               prefix: str = "") -> bool:
    """Counts a request of the user in the key `prefix` + rate/USER."""
    return cache.incr(prefix + "rate/" + user, ttl=seconds) <= limit


class LockLost(RuntimeError):
    """The caller does not hold the lock: it has expired, or was released or never taken."""


class _Hold:
    """One acquisition of a Lock."""

    def __init__(self, number: int) -> None:
        self.number, self.pid, self.is_released = number, os.getpid(), False
        self.thread, self.is_claimed = threading.get_native_id(), True
        self.is_in_doubt = False  # Its holder may have called `release`.


class _Claim:
    """Ties a hold to the context that has acquired it, and to later copies of that context."""

    def __init__(self, hold: _Hold, holds: list[_Hold]) -> None:
        self.hold, self.holds = hold, holds  # The list identifies the Lock.

    def __del__(self) -> None:
        self.hold.is_claimed = False


# What this thread or greenlet has acquired.
_claims: contextvars.ContextVar[tuple[_Claim, ...]] = contextvars.ContextVar("claims", default=())


class Lock:
    """Exclusive, but not fair. `number` is a fencing token. Keep `ttl` at a minute or less.

    Threads may share a Lock, and each acts on its own acquisition. A thread without one acts for
    the holder, provided that only one acquisition is unreleased.
    """

    _holds: Sequence[_Hold] = ()
    _is_wanted = False  # An `acquire` has found the lock taken through this object.

    def __init__(self, cache: Cache, name: str, ttl: Seconds = 30, *, prefix: str = "") -> None:
        """All contenders must use the same `prefix`, which is put before the key lock/NAME."""
        self.cache = cache
        self.key = prefix + "lock/" + name
        self.ttl = ttl

    def __enter__(self) -> Lock:
        Lock.acquire(self)  # A subclass may have an `acquire` of its own that calls this method.
        return self

    def __exit__(self, *error: object) -> None:
        Lock.release(self)

    @property
    def number(self) -> int:
        return (self._hold() or self._last_hold).number

    @number.setter
    def number(self, number: int) -> None:
        hold = self._last_hold = _Hold(number)
        holds = vars(self).setdefault("_holds", [])
        # A thread may have inherited the context of another, whose acquisition is not its own.
        earlier = self._own_hold()
        if earlier and earlier in holds and (earlier.thread == hold.thread
                                             or earlier.pid != hold.pid):
            holds.remove(earlier)
        holds.append(hold)
        kept = (own for own in _claims.get() if own.holds is not holds and not own.hold.is_released)
        _claims.set((*kept, _Claim(hold, holds)))

    def acquire(self, timeout: Seconds | None = None) -> bool:
        """Returns False if the lock is still taken after `timeout` seconds. 0 tries once."""
        path = "kv/" + self.key
        deadline = time.monotonic() + (math.inf if timeout is None else _seconds(timeout))
        while (response := self.cache.send("PUT", path, cas=0, ttl=self.ttl)).status == 412:
            self._is_wanted = bool(self._holds)
            if (left := deadline - time.monotonic()) <= 0:
                return False
            # Another client holds the lock. Wait until the key changes.
            self.cache.send("GET", path, index=response.headers["X-Raft-Index"],
                            wait=_duration_text(min(2, left)))
        self.number, self.pid = _change_index(self.cache._check(response)), os.getpid()
        return True

    def release(self) -> bool:
        """Returns whether the caller held the lock until now."""
        hold = self._hold() or self._unclaimed_hold()
        if not hold or hold.pid != os.getpid():  # A forked child leaves its parent's lock alone.
            return False
        self._end(hold)
        return self.cache.send("DELETE", "kv/" + self.key, cas=hold.number).status < 300

    def renew(self) -> None:
        """Lets the lock last for another `ttl`, or raises LockLost."""
        self._renew_with()

    def is_lost(self) -> bool:
        """Asks the cluster. The lock may expire right afterwards, so write with `set`."""
        hold, entry = self._hold(), self.cache.entry(self.key)
        return not (hold and entry and entry.index == hold.number)

    def set(self, key: Key, value: Value) -> None:
        """Renews the lock and writes in one transaction, or raises LockLost."""
        self._renew_with({"op": "put", "key": key, "value": value})

    def _renew_with(self, *operations: dict[str, Any]) -> None:
        if not (hold := self._hold()):
            raise LockLost("the lock is no longer ours")
        renewal = {"op": "touch", "key": self.key, "cas": hold.number, "ttl": self.ttl}
        try:
            self.cache.batch([renewal, *operations])
        except CacheError as error:
            if error.status == 412:
                raise LockLost("the lock is no longer ours") from None
            if error.status != 410:  # After a 410 it is applied, and only the answer is gone.
                raise

    def _hold(self) -> _Hold | None:
        holds = list(self._holds)
        is_certain = len(holds) == 1 and not holds[0].is_in_doubt
        return self._own_hold() or (holds[0] if is_certain else None)

    def _own_hold(self) -> _Hold | None:
        return next((own.hold for own in _claims.get()
                     if own.holds is self._holds and not own.hold.is_released), None)

    def _unclaimed_hold(self) -> _Hold | None:
        """Returns the latest hold, if all were acquired in the way of asyncio.to_thread.

        Their contexts are gone while the pool's thread lives on, so no holder could release them.
        """
        holds, threads = list(self._holds), {each.native_id for each in threading.enumerate()}
        threads -= {threading.main_thread().native_id, os.getpid()}  # It runs tasks and greenlets.
        if not holds or holds[-1].thread not in threads or any(h.is_claimed for h in holds[:-1]):
            return None
        deadline = time.monotonic() + 1  # A pool drops the context just after it has answered.
        while holds[-1].is_claimed and time.monotonic() < deadline:
            time.sleep(0.001)
        if holds[-1].is_claimed:
            return None
        unreleased = [hold for hold in holds if not hold.is_in_doubt]
        # The caller may be the holder whose lock has expired. It would then free its successor's
        # lock, and so would each later holder. So if others want the lock, it stays taken until the
        # next release or until it expires.
        if self._is_wanted and len(unreleased) > 1:
            holds[-1].is_in_doubt = True
            self._end(unreleased[0])
            return None
        return holds[-1]

    def _end(self, hold: _Hold) -> None:
        hold.is_released = True
        if hold in self._holds:
            vars(self)["_holds"].remove(hold)


class NearCache:
    """Keeps the values under a prefix in this process until a watch reports a change."""

    def __init__(self, prefix: str, *nodes: str | Sequence[str], age: Seconds = 60,
                 **settings: Any) -> None:
        """The nodes and the settings are those of a Cache."""
        self.cache = Cache(*nodes, **settings)
        if not self.cache.nodes:
            raise ValueError("no node is known: pass their URLs, or set KV_URLS")
        self.prefix = prefix
        self.nodes = self.cache.nodes
        self._is_closed = False
        self._stream: _Stream | None = None
        self.age = _seconds(age)
        self.start_locks: dict[int, threading.Lock] = {}  # By process id.
        self.start()

    def __enter__(self) -> NearCache:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends the watch. Later reads go to the cluster."""
        self._is_closed = True
        if self._stream:
            self._stream.interrupt()
        self.cache.close()

    def start(self) -> None:
        """Runs once in each process, because a fork copies held locks but no threads."""
        self.values: dict[str, tuple[bytes | None, float]] = {}  # With their times of expiry.
        self._reads: dict[object, str] = {}  # Reads in flight whose key has not changed meanwhile.
        self._is_refused = False  # While the cluster refuses the watch, no value is kept.
        self.values_lock = threading.Lock()
        self.last_id = ""  # Where the watch resumes.
        threading.Thread(target=self.watch, args=(self.prefix,), daemon=True).start()
        self.pid = os.getpid()

    def get(self, key: Key) -> bytes | None:
        key = _key_text(key)
        if self._is_closed:
            return self.cache.get(key)
        if self.pid != os.getpid():
            with self.start_locks.setdefault(os.getpid(), threading.Lock()):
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
                self._reads = {read: other for read, other in self._reads.items() if other != key}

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

    def _note_refusal(self, error: CacheError) -> None:
        """A gap in the history or a node's failure is no refusal: the next watch will succeed."""
        is_refusal = (error.status < 500 and error.status != 410) or error.code == "overloaded"
        if is_refusal and not self._is_refused:
            self._is_refused = True
            self.forget(None)
            logging.getLogger("kvserver_client").warning(
                "the near cache of %r keeps no values, since its watch is refused: %s",
                self.prefix, error.detail)
