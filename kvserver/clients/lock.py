"""A lock that is a lease, for threads and for asyncio, on the client in cache.py."""
from __future__ import annotations

import concurrent.futures
import contextlib
import contextvars
import copy
import functools
import math
import os
import threading
import time
from typing import TYPE_CHECKING, Any, Callable, Iterator

# A copy of this file finds cache.py on the search path, also from within a package.
if TYPE_CHECKING or __package__ == "kvserver_client":
    from .cache import (AsyncCache, Cache, CacheError, Key, RequestFailed, Seconds, Ttl, Value,
                        _Abandoned, _Caller, _change_index, _in_own_thread, _is_outage,
                        _result_of, _run_apart, _seconds, _under, as_bytes)
else:
    from cache import (AsyncCache, Cache, CacheError, Key, RequestFailed, Seconds, Ttl, Value,
                       _Abandoned, _Caller, _change_index, _in_own_thread, _is_outage,
                       _result_of, _run_apart, _seconds, _under, as_bytes)

_VALID_SHARE = 0.9  # Of the ttl. The rest allows for drift between the clocks.
_RENEWAL_SHARE = 1 / 3
_FAILOVER_SECONDS = 4  # Even with a shorter timeout, `acquire` must get past a node that hangs.


class LockLost(RuntimeError):
    """The caller does not hold the lock: it has expired, or was released or never taken."""


def _now() -> float:
    """Linux's monotonic clock stands still while the machine is suspended."""
    if hasattr(time, "CLOCK_BOOTTIME"):
        return time.clock_gettime(time.CLOCK_BOOTTIME)
    return time.monotonic()


class _Lease:
    """One acquisition of a lock, with its deadline and its requests. Its end is final."""

    def __init__(self, lock: _BaseLock, number: int, begun: float) -> None:
        self.cache, self.key, self.ttl, self.number = lock._cache, lock.key, lock.ttl, number
        self.seconds, self.pid = _seconds(lock.ttl), os.getpid()
        # When the last successful call began its first attempt, since a retry can get the response
        # to that attempt.
        self.renewed_at = begun
        self.ends_at_latest = _now() + lock._max_hold
        self.has_ended, self.is_released = False, False
        # These tell which of a shared Lock's users the lease belongs to.
        self.thread, self.is_claimed = threading.get_native_id(), True
        self.is_in_doubt = False  # Its holder may have called `release`.

    def seconds_left(self) -> float:
        deadline = min(self.renewed_at + _VALID_SHARE * self.seconds, self.ends_at_latest)
        left = deadline - _now()
        if left <= 0 or self.pid != os.getpid():  # A child cannot see its parent release the lock.
            self.has_ended = True
        return 0 if self.has_ended else left

    def renewal_due_in(self) -> float:
        return self.renewed_at + _RENEWAL_SHARE * self.seconds - _now()

    def renew(self, cache: Cache | None = None) -> None:
        try:
            self.renew_with(cache=cache)
        except RequestFailed as error:
            if self.seconds_left():
                raise
            raise self.lost() from error
        if not self.seconds_left():
            raise self.lost()

    def renew_with(self, *operations: dict[str, Any], cache: Cache | None = None) -> None:
        """Raises LockLost only if it is certain that nothing was written."""
        begun, left = _now(), self.seconds_left()
        if not left:
            raise self.lost()
        renewal = {"op": "touch", "key": self.key, "cas": self.number, "ttl": self.ttl}
        try:
            with self._within(left):
                (cache or self.cache).batch([renewal, *operations])
        except CacheError as error:
            if error.status in (410, 412):  # A 410 is applied, but the lock has changed since.
                self.has_ended = True
            if error.applied == "no" and not self.seconds_left():
                raise self.lost() from error
            if error.status != 410:
                raise
        if self.seconds_left():
            self.renewed_at = max(self.renewed_at, begun)

    def is_lost(self) -> bool:
        if left := self.seconds_left():
            try:
                with self._within(left):
                    entry = self.cache.entry(self.key)
                if not entry or entry.index != self.number:
                    self.has_ended = True
            except RequestFailed:
                if self.seconds_left():
                    raise
        return not self.seconds_left()

    def end(self) -> Callable[[], bool]:
        """Ends the lease before a successor can begin. The result frees the lock in the cluster."""
        deadline = _now() + self.seconds_left()
        self.has_ended = self.is_released = True

        def free() -> bool:
            if (left := deadline - _now()) <= 0:
                return False
            with self._within(left), _under(caller=None):
                return self.cache.send("DELETE", "kv/" + self.key, cas=self.number).status < 300

        return free

    def lost(self) -> LockLost:
        return LockLost(f"the lock {self.key} is no longer ours")

    def _within(self, seconds: float) -> contextlib.AbstractContextManager[None]:
        return _under(patience=self.cache.patience, deadline=time.monotonic() + seconds)


class _Block:
    """Renews a lease on a thread of its own while a `with` block runs."""

    def __init__(self, lock: _BaseLock, lease: _Lease) -> None:
        self.lock, self.lease = lock, lease
        self.failure: Exception | None = None  # Of the last renewal.
        self._caller, self._is_over = _Caller(), threading.Event()
        self._thread = threading.Thread(target=self._keep, name="kvserver-lock", daemon=True)
        self._thread.start()

    def end(self, is_raising: bool) -> Callable[[], None]:
        """Stops the renewals at once. The result does the rest, which may wait."""
        lease, was_released = self.lease, self.lease.is_released
        if lease.pid != os.getpid():
            return lambda: None
        left, free = lease.seconds_left(), self.lock._end(lease)
        ends = _now() + left
        self._caller.leave()
        self._is_over.set()

        def finish() -> None:
            try:
                was_held = free()
            except CacheError:  # The block has run under the lock, which now expires.
                was_held = True
            self._thread.join(max(ends - _now(), 0.1))
            if not (was_held or was_released or is_raising):
                raise lease.lost() from self.failure

        return finish

    def _keep(self) -> None:
        lease, cache = self.lease, None
        try:
            while lease.seconds_left():
                if (due_in := lease.renewal_due_in()) <= 0:
                    cache = cache or self._own_cache()
                    due_in = 0 if self._renew(cache) else 0.1
                if self._is_over.wait(min(due_in, 1)):  # This wait does not count a suspension.
                    return
        finally:
            if cache:
                cache.close()

    def _own_cache(self) -> Cache:
        """Under gevent, a connection works only on the thread that has made it."""
        cache = copy.copy(self.lease.cache)
        cache._context, cache._file_token = self.lease.cache._context, self.lease.cache._file_token
        return cache

    def _renew(self, cache: Cache) -> bool:
        try:
            self._caller.run(lambda: self.lease.renew(cache))
            self.failure = None
        except _Abandoned:
            return False
        except Exception as error:
            self.failure = error
        return not self.failure


class _Claim:
    """Ties a lease to the context that has acquired it, and to later copies of that context."""

    def __init__(self, lease: _Lease, leases: list[_Lease]) -> None:
        self.lease, self.leases = lease, leases  # The list identifies the Lock.

    def __del__(self) -> None:
        self.lease.is_claimed = False


# What this thread, greenlet or task has acquired, and the blocks that it is in.
_claims: contextvars.ContextVar[tuple[_Claim, ...]] = contextvars.ContextVar("claims", default=())
_blocks: contextvars.ContextVar[tuple[_Block, ...]] = contextvars.ContextVar("blocks", default=())


class _BaseLoss:
    """An event that is set once the lease has ended. It reads the clock, and so needs no timer."""

    def __init__(self, lease: _Lease | None) -> None:
        self._lease = lease

    def is_set(self) -> bool:
        return not (self._lease and self._lease.seconds_left())

    def __bool__(self) -> bool:
        return self.is_set()

    def _pauses(self, timeout: Seconds | None) -> Iterator[float]:
        ends = _now() + (math.inf if timeout is None else _seconds(timeout))
        while self._lease and (left := min(self._lease.seconds_left(), ends - _now())) > 0:
            yield min(left, 0.05)


class _Loss(_BaseLoss):
    def wait(self, timeout: Seconds | None = None) -> bool:
        """Returns True as soon as the lock is lost or released, or False after `timeout`."""
        for pause in self._pauses(timeout):
            time.sleep(pause)
        return self.is_set()


class _AsyncLoss(_BaseLoss):
    async def wait(self, timeout: Seconds | None = None) -> bool:
        """Returns True as soon as the lock is lost or released, or False after `timeout`."""
        import asyncio
        for pause in self._pauses(timeout):
            await asyncio.sleep(pause)
        return self.is_set()


class _BaseLock:
    """What Lock and AsyncLock share: how a lease is taken, and which caller it belongs to."""

    _last_lease: _Lease

    def __init__(self, cache: Cache, key: str, ttl: Seconds, value: Value,
                 max_hold: Seconds | None) -> None:
        if not 0 < _seconds(ttl) < math.inf:
            raise ValueError(f"a lock's ttl must be finite and above zero, not {ttl!r}")
        self._max_hold = math.inf if max_hold is None else _seconds(max_hold)
        if not self._max_hold > 0:
            raise ValueError(f"max_hold must be above zero, not {max_hold!r}")
        self._cache, self.key, self.ttl, self._value = cache, key, ttl, as_bytes(value)
        self._leases: list[_Lease] = []  # Those that are not released.
        self._open_blocks: list[_Block] = []
        self._is_wanted = False  # An `acquire` has found the lock taken through this object.

    @property
    def number(self) -> int:
        """The fencing token, which rises with each new holder."""
        return (self._lease() or self._last_lease).number

    def is_held(self) -> bool:
        """Reads only the clock. It turns False before any other client can get the lock."""
        return not _BaseLoss(self._lease()).is_set()

    def _take(self, timeout: Seconds | None) -> _Lease | None:
        seconds = math.inf if timeout is None else _seconds(timeout)
        cache, ends, was_taken = self._cache, _now() + seconds, False
        while True:
            begun, least = _now(), 0 if was_taken else min(cache.patience, _FAILOVER_SECONDS)
            try:
                with _under(patience=max(ends - begun, least) if seconds > 0 else cache.patience):
                    response = cache.send("PUT", "kv/" + self.key, self._value, cas=0,
                                          ttl=self.ttl, pin=True)
            except RequestFailed as error:
                if was_taken and _is_outage(error) and _now() >= ends:
                    return None
                if error.code != "session_expired" or _now() >= ends:
                    raise
                continue
            if response.status == 412:
                was_taken, self._is_wanted = True, bool(self._leases)
            elif lease := self._confirmed(_change_index(cache._check(response)), begun):
                return lease
            if (left := ends - _now()) <= 0:
                return None
            if response.status == 412:
                cache._await_release(self.key, response, min(2, left))

    def _confirmed(self, number: int, begun: float) -> _Lease | None:
        """After a late answer, only a renewal shows that the lock is still ours."""
        lease = _Lease(self, number, begun)
        if lease.renewal_due_in() > 0:
            return lease
        lease.renewed_at = _now()  # The lease is handed out only if this renewal succeeds.
        with _under(caller=None), contextlib.suppress(LockLost, RequestFailed):
            lease.renew()
            return lease
        return None

    def _claim(self, lease: _Lease | None) -> bool:
        if not lease:
            return False
        lease.thread, self._last_lease, leases = threading.get_native_id(), lease, self._leases
        # A thread may have inherited the context of another, whose acquisition is not its own.
        earlier = self._own_lease()
        if earlier and earlier in leases and (earlier.thread == lease.thread
                                              or earlier.pid != lease.pid):
            leases.remove(earlier)
        leases.append(lease)
        kept = (own for own in _claims.get()
                if own.leases is not leases and not own.lease.is_released)
        _claims.set((*kept, _Claim(lease, leases)))
        return True

    def _enter(self) -> None:
        block = _Block(self, self._held_lease())
        self._open_blocks.append(block)
        _blocks.set((*(each for each in _blocks.get() if each in each.lock._open_blocks), block))

    def _exit(self, is_raising: bool) -> Callable[[], None]:
        """A block may end in another context, as an ExitStack or a test's fixture can make it."""
        blocks = [each for each in _blocks.get() if each in self._open_blocks]
        block = blocks[-1] if blocks else self._open_blocks[0]
        self._open_blocks.remove(block)
        _blocks.set(tuple(each for each in _blocks.get() if each is not block))
        return block.end(is_raising)

    def _end(self, lease: _Lease | None) -> Callable[[], bool]:
        if not lease:
            return lambda: False
        with contextlib.suppress(ValueError):
            self._leases.remove(lease)
        return lease.end()

    def _held_lease(self) -> _Lease:
        if not (lease := self._lease()):
            raise LockLost(f"the lock {self.key} is not ours")
        return lease

    def _lease(self) -> _Lease | None:
        leases = list(self._leases)
        is_certain = len(leases) == 1 and not leases[0].is_in_doubt
        return self._own_lease() or (leases[0] if is_certain else None)

    def _own_lease(self) -> _Lease | None:
        return next((own.lease for own in _claims.get()
                     if own.leases is self._leases and not own.lease.is_released), None)


class Lock(_BaseLock):
    """Exclusive, but not fair. It renews itself in a `with` block, but not after a bare `acquire`.

    Threads may share a Lock, and each acts on its own acquisition. A thread without one acts for
    the holder, provided that only one acquisition is unreleased.
    """

    def __init__(self, cache: Cache, name: str, ttl: Seconds = 30, *, prefix: str = "",
                 value: Value = b"", max_hold: Seconds | None = None) -> None:
        """The key `prefix` + lock/NAME has `value` while the lock is held."""
        if isinstance(cache, AsyncCache):
            raise TypeError("an AsyncCache needs an AsyncLock")
        super().__init__(cache, prefix + "lock/" + name, ttl, value, max_hold)
        self.cache = cache

    def __enter__(self) -> Lock:
        Lock.acquire(self)  # A subclass may have an `acquire` of its own that calls this method.
        self._enter()
        return self

    def __exit__(self, kind: object, *error: object) -> None:
        self._exit(is_raising=kind is not None)()

    @property
    def lost(self) -> _Loss:
        """An event with `is_set` and `wait`, which is set once the lock is lost or released."""
        return _Loss(self._lease())

    def acquire(self, timeout: Seconds | None = None) -> bool:
        """Returns False if the lock is still taken after `timeout` seconds. 0 tries once."""
        return self._claim(self._take(timeout))

    def release(self) -> bool:
        """Returns whether the caller held the lock until now."""
        return self._end(self._lease() or self._unclaimed_lease())()

    def renew(self) -> None:
        """Lets the lock last for another `ttl`, or raises LockLost."""
        self._held_lease().renew()

    def is_lost(self) -> bool:
        """Asks the cluster. The lock may expire right afterwards, so write with `set`."""
        return not (lease := self._lease()) or lease.is_lost()

    def set(self, key: Key, value: Value, ttl: Ttl | None = None) -> None:
        """Renews the lock and writes in one transaction, or raises LockLost and writes nothing."""
        self._held_lease().renew_with(_put(key, value, ttl))

    def _unclaimed_lease(self) -> _Lease | None:
        """Returns the latest lease, if all were acquired in the way of asyncio.to_thread.

        Their contexts are gone while the pool's thread lives on, so no holder could release them.
        """
        leases, threads = list(self._leases), {each.native_id for each in threading.enumerate()}
        threads -= {threading.main_thread().native_id, os.getpid()}  # It runs tasks and greenlets.
        if (not leases or leases[-1].thread not in threads
                or any(lease.is_claimed for lease in leases[:-1])):
            return None
        deadline = time.monotonic() + 1  # A pool drops the context just after it has answered.
        while leases[-1].is_claimed and time.monotonic() < deadline:
            time.sleep(0.001)
        if leases[-1].is_claimed:
            return None
        unreleased = [lease for lease in leases if not lease.is_in_doubt]
        # The caller may be the holder whose lock has expired. It would then free its successor's
        # lock, and so would each later holder. So if others want the lock, it stays taken until the
        # next release or until it expires.
        if self._is_wanted and len(unreleased) > 1:
            leases[-1].is_in_doubt = True
            self._end(unreleased[0])
            return None
        return leases[-1]


class AsyncLock(_BaseLock):
    """A Lock for asyncio. Tasks may share it as threads share a Lock."""

    def __init__(self, cache: AsyncCache, name: str, ttl: Seconds = 30, *, prefix: str = "",
                 value: Value = b"", max_hold: Seconds | None = None) -> None:
        if not isinstance(cache, AsyncCache):
            raise TypeError("an AsyncLock needs an AsyncCache")
        super().__init__(cache.cache, prefix + "lock/" + name, ttl, value, max_hold)
        self.cache = cache

    async def __aenter__(self) -> AsyncLock:
        await self.acquire()
        self._enter()
        return self

    async def __aexit__(self, kind: object, *error: object) -> None:
        await _result_of(_in_own_thread(self._exit(is_raising=kind is not None)))

    @property
    def lost(self) -> _AsyncLoss:
        return _AsyncLoss(self._lease())

    async def acquire(self, timeout: Seconds | None = None) -> bool:
        caller = _Caller()
        taking = _in_own_thread(lambda: caller.run(lambda: self._take(timeout)))
        try:
            return self._claim(await _result_of(taking, caller))
        except BaseException:
            taking.add_done_callback(_free_unwanted)
            raise

    async def release(self) -> bool:
        return await _result_of(_in_own_thread(self._end(self._lease())))

    async def renew(self) -> None:
        await _run_apart(self._held_lease().renew)

    async def is_lost(self) -> bool:
        return not (lease := self._lease()) or await _run_apart(lease.is_lost)

    async def set(self, key: Key, value: Value, ttl: Ttl | None = None) -> None:
        await _run_apart(functools.partial(self._held_lease().renew_with, _put(key, value, ttl)))


def _put(key: Key, value: Value, ttl: Ttl | None) -> dict[str, Any]:
    return {"op": "put", "key": key, "value": value, **({} if ttl is None else {"ttl": ttl})}


def _free_unwanted(taking: concurrent.futures.Future[_Lease | None]) -> None:
    """Frees a lock that was granted after its task was cancelled."""
    if not taking.exception() and (lease := taking.result()):
        _in_own_thread(lease.end())
