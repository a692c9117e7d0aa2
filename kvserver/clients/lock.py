"""A lock that is a lease, for threads and for asyncio, on the client in cache.py."""
from __future__ import annotations

import concurrent.futures
import contextlib
import contextvars
import copy
import functools
import inspect
import math
import os
import sys
import threading
import time
import weakref
from typing import TYPE_CHECKING, Any, Callable, Coroutine, Iterator, NamedTuple, Sequence

# A copy of this file finds cache.py on the search path, also from within a package.
if TYPE_CHECKING or __package__ == "kvserver_client":
    from .cache import (_BATCH_OPERATIONS_MAX, AsyncCache, Cache, CacheError, Key, RequestFailed,
                        Response, Seconds, Ttl, Value, _Abandoned, _change_index, _duration_text,
                        _in_own_thread, _is_outage, _result_of, _run_apart, _seconds, _under,
                        as_bytes)
else:
    from cache import (_BATCH_OPERATIONS_MAX, AsyncCache, Cache, CacheError, Key, RequestFailed,
                       Response, Seconds, Ttl, Value, _Abandoned, _change_index, _duration_text,
                       _in_own_thread, _is_outage, _result_of, _run_apart, _seconds, _under,
                       as_bytes)

_VALID_SHARE = 0.9  # Of the ttl. The rest allows for drift between the clocks.
_RENEWAL_SHARE = 1 / 3
_JITTER_SHARE = 0.02  # The date may gain so much on the boot's clock without a sleep.
_FAILOVER_SECONDS = 4  # Even with a shorter timeout, `acquire` must get past a node that hangs.
_POLL_SECONDS = 2
_PLACE_SECONDS = 0.5  # How long a node keeps a waiter's place between two requests.
_OVERDUE_MAX = 64


class LockLost(RuntimeError):
    """The caller does not hold the lock: it has expired, or was released or never taken."""


def _now() -> float:
    """The boot's clock. Linux's monotonic clock stands still while the machine is suspended."""
    if hasattr(time, "CLOCK_BOOTTIME"):
        return time.clock_gettime(time.CLOCK_BOOTTIME)
    return time.monotonic()


class _Moment(NamedTuple):
    boot: float
    date: float  # Only the date counts a sleep of macOS, or a pause of a virtual machine.

    @staticmethod
    def now() -> _Moment:
        return _Moment(_now(), time.time())


class _Lease:
    """One acquisition of a lock, with its deadline and its requests. Its end is final."""

    def __init__(self, lock: _BaseLock, number: int, begun: _Moment) -> None:
        self.cache, self.key, self.ttl, self.number = lock._cache, lock.key, lock.ttl, number
        self.seconds, self.pid = _seconds(lock.ttl), os.getpid()
        # When the last successful call began its first attempt, since a retry can get the response
        # to that attempt.
        self.renewed_at = begun
        self.ends_at_latest = _now() + lock._max_hold
        self.has_ended, self.is_released = False, False
        self.is_gone = False  # The cluster has said that the key is no longer ours.
        self.can_block_end: Callable[[], bool] = lambda: False  # Without a block, it is False.
        self.failure: Exception | None = None  # Of the last renewal in the background.

    def seconds_left(self) -> float:
        deadline = min(self.renewed_at.boot + _VALID_SHARE * self.seconds, self.ends_at_latest)
        left = deadline - _now()
        # A child cannot see its parent release the lock.
        if left <= 0 or self.is_gone or self.pid != os.getpid():
            self.has_ended = True
        return 0 if self.has_ended else left

    def is_suspended(self) -> bool:
        """Whether only the date says that the lease has run out."""
        boot, date = self.renewed_at
        age = time.time() - date
        return (age >= _VALID_SHARE * self.seconds and self.seconds_left() > 0
                and age - (_now() - boot) > _JITTER_SHARE * self.seconds)

    def is_held(self) -> bool:
        if self.is_suspended():
            _Renewer.of(self).confirm(self)
        return not self.is_suspended() and self.seconds_left() > 0

    def renewal_due_in(self) -> float:
        return self.renewed_at.boot + _RENEWAL_SHARE * self.seconds - _now()

    def renew(self) -> None:
        try:
            self.renew_with()
        except RequestFailed as error:
            if self.seconds_left():
                raise
            raise self.lost() from error
        if not self.seconds_left():
            raise self.lost()

    def renew_with(self, *operations: dict[str, Any]) -> None:
        """Raises LockLost only if it is certain that nothing was written."""
        if not self.seconds_left():
            raise self.lost()
        try:
            _renew(self.cache, [self], *operations)
        except CacheError as error:
            if error.applied == "no" and not self.seconds_left():
                raise self.lost() from error
            if error.status != 410:
                raise

    def is_lost(self) -> bool:
        if left := self.seconds_left():
            try:
                with _within(self.cache, left):
                    entry = self.cache.entry(self.key)
                if not entry or entry.index != self.number:
                    self.is_gone = True
            except RequestFailed:
                if self.seconds_left():
                    raise
        return not self.seconds_left()

    def end(self, patience: float = math.inf) -> Callable[[], bool]:
        """Ends the lease at once. The result frees the key, and tells whether the lock was held."""
        left = self.seconds_left()
        may_exist = not (self.is_released or self.is_gone) and self.pid == os.getpid()
        self.has_ended = self.is_released = True

        def free() -> bool:
            seconds = min(patience, left or min(self.cache._attempt_timeout, 1))
            try:
                return may_exist and self.delete(self.cache, seconds) and left > 0
            except RequestFailed:
                _Deleter.of(self).add(self)
                if left:
                    raise
                return False

        return free

    def delete(self, cache: Cache, seconds: float) -> bool:
        with _within(cache, seconds), _under(caller=None):
            return cache.send("DELETE", "kv/" + self.key, cas=self.number).status < 300

    def lost(self) -> LockLost:
        return LockLost(f"the lock {self.key} is no longer ours")


def _within(cache: Cache, seconds: float) -> contextlib.AbstractContextManager[None]:
    return _under(patience=cache.patience, deadline=time.monotonic() + seconds)


def _renew(cache: Cache, leases: Sequence[_Lease], *operations: dict[str, Any]) -> None:
    """Renews the leases and applies the operations, in one transaction."""
    begun = _Moment.now()
    renewals = [{"op": "touch", "key": each.key, "cas": each.number, "ttl": each.ttl}
                for each in leases]
    try:
        with _within(cache, min(each.seconds_left() for each in leases)):
            cache.batch([*renewals, *operations])
    except CacheError as error:
        # A 410 is applied, but a lock has changed since. A later operation has its own conditions.
        if len(leases) == 1 and error.status in (410, 412) and not error.problem.get("operation"):
            leases[0].is_gone = True
        raise
    for each in leases:
        if each.seconds_left():
            each.renewed_at = max(each.renewed_at, begun)


class _Background:
    """A thread of one client, which runs only while it has leases to look after."""

    def __init__(self) -> None:
        self.leases: dict[_Lease, float] = {}  # With the time at which each was added.
        self.guard = threading.RLock()  # The garbage collector can end a block at any point.
        self.thread: threading.Thread | None = None
        self.has_news = threading.Event()

    def add(self, lease: _Lease) -> None:
        with self.guard:
            self.leases.setdefault(lease, _now())
            if not (self.thread and self.thread.is_alive()) and not sys.is_finalizing():
                self.thread = threading.Thread(target=contextvars.Context().run, daemon=True,
                                               args=(self._run, lease.cache), name="kvserver-lock")
                self.thread.start()

    def step(self, cache: Cache) -> float:
        """Does the work that is due, and returns the seconds until there is more."""
        raise NotImplementedError

    def _run(self, client: Cache) -> None:
        # Under gevent, a connection works only on the thread that has made it.
        with contextlib.closing(copy.copy(client)) as cache:
            while True:
                self.has_news.clear()
                vars(cache).update(vars(client), _pools=cache._pools, nodes=cache.nodes)
                self.has_news.wait(min(self.step(cache), 1))  # It does not count a suspension.
                with self.guard:
                    if not self.leases:
                        self.thread = None
                        return


class _Renewer(_Background):
    """Renews leases in batches, until they end."""

    def __init__(self, seconds: float) -> None:
        super().__init__()
        self.pause_max = seconds / 32  # A lease that is added wakes no thread.
        self.suspended_at = math.inf  # Since when holders have waited in `confirm`.

    @staticmethod
    def of(lease: _Lease) -> _Renewer:
        """Only similar ttls share a thread, since a long lease may wait long for a hung node."""
        seconds = 2.0 ** math.frexp(lease.seconds)[1]
        renewer: _Renewer = lease.cache._pool().background.setdefault(seconds, _Renewer(seconds))
        return renewer

    def confirm(self, lease: _Lease) -> None:
        """Waits for a renewal of the suspended lease. In an outage, all callers share 1 s."""
        self.add(lease)
        self.has_news.set()
        self.suspended_at = min(self.suspended_at, _now())
        ends = self.suspended_at + 1
        while lease.is_suspended() and _now() < ends:
            time.sleep(0.005)

    def step(self, cache: Cache) -> float:
        due_in: dict[_Lease, float] = {}
        for lease in list(self.leases):
            if not lease.seconds_left():
                del self.leases[lease]
            elif lease.is_suspended():
                due_in[lease] = 0
            elif lease.can_block_end():
                due_in[lease] = lease.renewal_due_in()
        if (first := min(due_in.values(), default=math.inf)) > 0:
            self.suspended_at = math.inf
            return min(first, self.pause_max)
        # Those that are half due come along, so that the leases fall into step.
        due = sorted((each for each in due_in if due_in[each] < _RENEWAL_SHARE / 2 * each.seconds),
                     key=due_in.__getitem__)
        for at in range(0, len(due), _BATCH_OPERATIONS_MAX):
            self._renew(cache, due[at:at + _BATCH_OPERATIONS_MAX])
        return 0.1 if any(each.failure for each in due) else 0

    def _renew(self, cache: Cache, leases: list[_Lease]) -> None:
        if not (leases := [each for each in leases if each.seconds_left()]):
            return
        failure = None
        try:
            _renew(cache, leases)
        except Exception as error:
            if len(leases) > 1 and not _is_outage(error):  # One lease may have caused it.
                self._renew(cache, leases[:len(leases) // 2])
                return self._renew(cache, leases[len(leases) // 2:])
            failure = error
        for each in leases:
            each.failure = failure


class _Deleter(_Background):
    """Frees the keys that an outage has kept from their holders, until they must have expired."""

    @staticmethod
    def of(lease: _Lease) -> _Deleter:
        deleter: _Deleter = lease.cache._pool().background.setdefault(None, _Deleter())
        return deleter

    def step(self, cache: Cache) -> float:
        has_failed = False
        for lease, added_at in self.leases.copy().items():
            left = added_at + lease.seconds - _now()
            if left > 0 and not has_failed:
                try:
                    lease.delete(cache, left)
                except Exception as error:
                    has_failed = _is_outage(error)
            if left <= 0 or not has_failed:
                del self.leases[lease]
        return 0.5


class _User:
    """A thread, greenlet or task. Code that runs in a copy of its context acts on its behalf."""

    def __init__(self, thread: int, task: weakref.ref[Any] | None) -> None:
        self.thread, self.task = thread, task
        # A user that has stalled beyond its lease must not act on its successor's.
        self.leases: weakref.WeakKeyDictionary[_BaseLock, _Lease] = weakref.WeakKeyDictionary()
        self.blocks: list[_Lease] = []  # Of its blocks, from the outermost. Some may have ended.

    @staticmethod
    def current() -> _User:
        asyncio, thread, task = sys.modules.get("asyncio"), threading.get_ident(), None
        with contextlib.suppress(RuntimeError):  # No event loop runs.
            if asyncio and asyncio.current_task():
                task = weakref.ref(asyncio.current_task())
        outer = _user.get()
        if outer and (outer.thread, outer.task) == (thread, task):
            return outer
        _user.set(user := _User(thread, task))
        if outer and (outer.thread, outer.task) == (thread, None):
            user.blocks += outer.blocks  # A block that runs an event loop waits for its tasks.
        return user


_user: contextvars.ContextVar[_User | None] = contextvars.ContextVar("user", default=None)


class _Waiter:
    """One call of `acquire`. It waits behind the other users of its Lock, and then at a node."""

    def __init__(self, lock: _BaseLock, timeout: Seconds | None, blocking: bool) -> None:
        if isinstance(timeout, bool):  # It is the first argument of threading.Lock.
            timeout, blocking = None, timeout and blocking
        if not blocking and timeout is not None:
            raise ValueError("a call that does not block has no timeout")
        self.seconds = 0 if not blocking else math.inf if timeout is None else _seconds(timeout)
        if not self.seconds >= 0:
            raise ValueError(f"a timeout is at least 0, or None to wait for ever, not {timeout!r}")
        self.lock, self.cache, self.ends = lock, lock._cache, _now() + self.seconds
        self.user, self.caller = _User.current(), self.cache._begin_wait()
        self.queue = lock._queues.setdefault(os.getpid(), [])  # A fork copies no waiters.
        self.is_first: concurrent.futures.Future[None] = concurrent.futures.Future()
        self.has_news = threading.Event()  # The previous user has released the lock.
        self.ticket: str | None = None  # It gives the waiter its place in a node's line.
        self.is_taken = False  # The cluster has confirmed that another client was first.
        self._refuse_nesting(lambda lease: not set(lease.cache.nodes).isdisjoint(self.cache.nodes))

    def __enter__(self) -> _Waiter:
        self.queue.append(self)
        self._wake_first()
        return self

    def __exit__(self, *error: object) -> None:
        self.queue.remove(self)
        self._wake_first()

    def left(self) -> float:
        return max(self.ends - _now(), 0)

    def pause(self, wait: Callable[[float], object], seconds: float) -> None:
        """If gevent has patched `time` but not `threading`, a real wait stops all greenlets."""
        if inspect.isbuiltin(threading.get_ident) and not inspect.isbuiltin(time.sleep):
            wait, seconds = time.sleep, 0.002 + 0.0002 * len(self.queue)
        wait(min(seconds, self.left()))

    def take(self) -> _Lease | None:
        """Runs once the waiter is the first of its Lock."""
        while not _BaseLoss(self.lock._latest).is_set():
            if self.caller.has_left:
                raise self.cache._closed()
            if not self.left():
                return None
            self.pause(self.has_news.wait, 0.1)
            self.has_news.clear()
        notice = self.cache._begin_wait()  # Unlike the waiter, it outlasts a task's cancellation.
        try:
            return self.caller.run(self._compete)
        except _Abandoned:
            if self.ticket and not notice.has_left:
                with contextlib.suppress(_Abandoned, CacheError):
                    notice.run(self._leave_line)
            raise self.cache._closed() from None

    def _leave_line(self) -> None:
        """The node may have just given the waiter its turn, and would keep the others waiting."""
        with _under(patience=0, deadline=time.monotonic() + _PLACE_SECONDS):
            self.cache.send("GET", "kv/" + self.lock.key, consistency="stale",
                            prefer=self._turn() + "; last")

    def _wake_first(self) -> None:
        with contextlib.suppress(IndexError, concurrent.futures.InvalidStateError):
            self.queue[0].is_first.set_result(None)

    def _refuse_nesting(self, is_same: Callable[[_Lease], bool]) -> None:
        key = self.lock.key
        if self.seconds == math.inf and any(
                each.key == key and each.seconds_left() and each.can_block_end() and is_same(each)
                for each in self.user.blocks):
            raise RuntimeError(f"the lock {key} is nested in a block that holds it")

    def _compete(self) -> _Lease | None:
        index = None  # The cluster's state at this index has refused the waiter.
        while True:
            try:
                if self.seconds and not self._await_turn(index):
                    return None
                begun = _Moment.now()
                response = self._send("PUT", self.lock._value, cas=0, ttl=self.lock.ttl, pin=True)
            except RequestFailed as error:
                if self.is_taken and _is_outage(error) and not self.left():
                    return None
                if error.code != "session_expired" or not self.left():
                    raise
                continue
            if response.status == 412:
                index, self.is_taken = response.headers["X-Raft-Index"], True
            elif lease := self._confirmed(_change_index(self.cache._check(response)), begun):
                return lease
            if not self.left():
                return None

    def _await_turn(self, index: str | None) -> bool:
        """Returns whether to try the write, which alone decides who gets the lock."""
        while True:
            response = self._poll(index) if index else self._send("GET", consistency="stale",
                                                                  prefer=self._turn())
            if response and response.status in (200, 404):
                self.ticket = response.headers.get("X-KV-Turn", self.ticket)
                if response.status == 404 and "X-KV-Ahead" not in response.headers:
                    return True
                if response.status == 200:  # The clients may know the cluster by other addresses.
                    number = _change_index(response)
                    self._refuse_nesting(lambda lease: lease.number == number)
                self.is_taken |= bool(index)
                if index and not self.left():
                    return False
                index = response.headers["X-KV-Applied-Index"]
            elif not self.left():
                return not self.is_taken
            else:  # The node's watches may be used up. The next read reports a lasting failure.
                index = None
                time.sleep(min(0.2, self.left()))

    def _poll(self, index: str) -> Response | None:
        left = self.left()
        with _under(patience=0), contextlib.suppress(RequestFailed):
            return self.cache.send("GET", "kv/" + self.lock.key, index=index,
                                   wait=_duration_text(min(left, _POLL_SECONDS)),
                                   prefer=self._turn() + "; last" * (left <= _POLL_SECONDS))
        return None

    def _turn(self) -> str:
        return f"turn={self.ticket}" if self.ticket else "turn"

    def _send(self, method: str, body: bytes = b"", **parameters: object) -> Response:
        """Retries through an outage until the waiter's time is up."""
        least = 0 if self.is_taken else min(self.cache.patience, _FAILOVER_SECONDS)
        with _under(patience=max(self.left(), least) if self.seconds else self.cache.patience):
            return self.cache.send(method, "kv/" + self.lock.key, body, **parameters)

    def _confirmed(self, number: int, begun: _Moment) -> _Lease | None:
        """After a late answer, only a renewal shows that the lock is still ours."""
        lease = _Lease(self.lock, number, begun)
        if lease.renewal_due_in() > 0 and not lease.is_suspended():
            return lease
        lease.renewed_at = _Moment.now()  # The lease is handed out only if this renewal succeeds.
        with _under(caller=None), contextlib.suppress(LockLost, RequestFailed):
            lease.renew()
            return lease
        if not lease.is_gone:
            _Deleter.of(lease).add(lease)
        return None


class _BaseLoss:
    """An event that is set once the lease has ended. It reads the clock, and so needs no timer."""

    def __init__(self, lease: _Lease | None) -> None:
        self._lease = lease

    def is_set(self) -> bool:
        return not (self._lease and (self._lease.is_held() or self._lease.seconds_left()))

    def __bool__(self) -> bool:
        return self.is_set()

    def _pauses(self, timeout: Seconds | None) -> Iterator[float]:
        ends = _now() + (math.inf if timeout is None else _seconds(timeout))
        while self._lease and not self.is_set() and (left := ends - _now()) > 0:
            yield min(self._lease.seconds_left(), left, 0.05)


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
    """What Lock and AsyncLock share. Their users take turns, so at most one lease is valid."""

    def __init__(self, cache: Cache, key: str, ttl: Seconds, value: Value,
                 max_hold: Seconds | None) -> None:
        if not 0 < _seconds(ttl) < math.inf:
            raise ValueError(f"a lock's ttl must be finite and above zero, not {ttl!r}")
        self._max_hold = math.inf if max_hold is None else _seconds(max_hold)
        if not self._max_hold > 0:
            raise ValueError(f"max_hold must be above zero, not {max_hold!r}")
        self._cache, self.key, self.ttl, self._value = cache, key, ttl, as_bytes(value)
        self._queues: dict[int, list[_Waiter]] = {}  # By process id.
        self._latest: _Lease | None = None
        self._blocks: list[_Lease] = []  # Of the open blocks, from the oldest.
        self._overdue: list[_Lease] = []  # Of bare acquisitions that have ended without a release.

    def __getstate__(self) -> dict[str, Any]:
        """A copy does not hold the lock."""
        return {**vars(self), "_queues": {}, "_latest": None, "_blocks": [], "_overdue": []}

    @property
    def number(self) -> int:
        """The fencing token, which rises with each new holder."""
        if not (lease := self._lease()):
            raise AttributeError(f"the lock {self.key} has no number, since it was never taken")
        return lease.number

    def is_held(self) -> bool:
        """Turns False before another client can get the lock. Only after a sleep does it wait."""
        return bool((lease := self._lease()) and lease.is_held())

    def _grant(self, lease: _Lease | None, *users: _User) -> bool:
        if lease:
            known = [*self._blocks, *(user.leases.get(self) for user in users)]
            self._overdue = [each for each in (*self._overdue, self._latest)
                             if each and not each.is_released and each not in known][-_OVERDUE_MAX:]
            for user in users:
                user.leases[self] = self._latest = lease
        return bool(lease)

    def _enter(self, can_run: Callable[[], bool] = lambda: True) -> None:
        """A block may end on any thread, so it can end for as long as the Lock is reachable."""
        lease, user, lock = self._held_lease(), _User.current(), weakref.ref(self)
        _Renewer.of(lease).add(lease)
        user.blocks = [*(each for each in user.blocks if each.can_block_end()), lease]
        self._blocks.append(lease)
        lease.can_block_end = lambda: lock() is not None and can_run()

    def _exit(self, is_raising: bool) -> Callable[[], None]:
        """Stops the renewals at once. The result does the rest, which may wait."""
        user = _user.get()
        own = [each for each in user.blocks if each in self._blocks] if user else []
        lease = own[-1] if own else self._blocks[0]
        self._blocks.remove(lease)
        lease.can_block_end = lambda: False
        is_silent = is_raising or lease.is_released or lease.pid != os.getpid()
        was_suspended, free = lease.is_suspended(), self._end(lease, self._cache._attempt_timeout)

        def finish() -> None:
            try:
                was_held = free()
            except CacheError:
                was_held = not was_suspended
            if not (was_held or is_silent):
                raise lease.lost() from lease.failure

        return finish

    def _end(self, lease: _Lease | None, patience: float = math.inf) -> Callable[[], bool]:
        free = lease.end(patience) if lease else lambda: False
        for first in self._queues.get(os.getpid(), [])[:1]:
            first.has_news.set()
        return free

    def _held_lease(self) -> _Lease:
        if not (lease := self._lease()):
            raise LockLost(f"the lock {self.key} is not ours")
        return lease

    def _lease(self) -> _Lease | None:
        """A caller without a lease of its own may be a helper of the oldest unreleased one."""
        own = user.leases.get(self) if (user := _user.get()) else None
        return next((each for each in (own, *self._overdue, *self._blocks)
                     if each and not each.is_released and each.pid == os.getpid()), self._latest)


class Lock(_BaseLock):
    """It renews itself in a `with` block, but not after a bare `acquire`. Threads may share it."""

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

    def acquire(self, timeout: Seconds | None = None, *, blocking: bool = True) -> bool:
        """Returns False if the lock is still taken after `timeout` seconds. 0 tries once."""
        with _Waiter(self, timeout, blocking) as waiter:
            while not waiter.is_first.done():
                if not waiter.left():
                    return False
                waiter.pause(functools.partial(concurrent.futures.wait, [waiter.is_first]), 60)
            return self._grant(waiter.take(), waiter.user)

    def release(self) -> bool:
        """Returns whether the caller held the lock until now."""
        return self._end(self._lease())()

    def renew(self) -> None:
        """Lets the lock last for another `ttl`, or raises LockLost."""
        self._held_lease().renew()

    def is_lost(self) -> bool:
        """Asks the cluster. The lock may expire right afterwards, so write with `set`."""
        return not (lease := self._lease()) or lease.is_lost()

    def set(self, key: Key, value: Value, ttl: Ttl | None = None) -> None:
        """Renews the lock and writes in one transaction, or raises LockLost and writes nothing."""
        self._held_lease().renew_with(_put(key, value, ttl))


class AsyncLock(_BaseLock):
    """A Lock for asyncio. Tasks may share it."""

    def __init__(self, cache: AsyncCache, name: str, ttl: Seconds = 30, *, prefix: str = "",
                 value: Value = b"", max_hold: Seconds | None = None) -> None:
        if not isinstance(cache, AsyncCache):
            raise TypeError("an AsyncLock needs an AsyncCache")
        super().__init__(cache.cache, prefix + "lock/" + name, ttl, value, max_hold)
        self.cache = cache

    async def __aenter__(self) -> AsyncLock:
        import asyncio
        await self.acquire()
        task, thread = weakref.ref(asyncio.current_task()), threading.current_thread()

        def can_run() -> bool:
            """A task that has finished has left the end of its block to another one."""
            if not (own := task()) or own.done():
                return True
            return own.get_loop().is_running() or (thread.is_alive()
                                                   and not own.get_loop().is_closed())

        self._enter(can_run)
        return self

    async def __aexit__(self, kind: object, *error: object) -> None:
        await _result_of(_in_own_thread(self._exit(is_raising=kind is not None)))

    @property
    def lost(self) -> _AsyncLoss:
        return _AsyncLoss(self._lease())

    def acquire(self, timeout: Seconds | None = None, *,
                blocking: bool = True) -> Coroutine[Any, Any, bool]:
        """The lock is the caller's, also if `wait_for` runs the coroutine in another task."""
        return self._acquire(_User.current(), timeout, blocking)

    async def _acquire(self, caller: _User, timeout: Seconds | None, blocking: bool) -> bool:
        import asyncio
        with _Waiter(self, timeout, blocking) as waiter:
            while not waiter.is_first.done():
                if not (left := waiter.left()):
                    return False
                await asyncio.wait([asyncio.wrap_future(waiter.is_first)], timeout=min(left, 86400))
            taking = _in_own_thread(waiter.take)
            try:
                lease = await _result_of(taking, waiter.caller)
                is_in_block = caller.leases.get(self) in self._blocks
                return self._grant(lease, waiter.user, *([] if is_in_block else [caller]))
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
