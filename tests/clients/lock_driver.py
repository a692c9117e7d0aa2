"""lock_driver.py [--asyncio]: the driver of Python's Lock, or of its AsyncLock. See README.md."""
import asyncio
import gc
import inspect
import os
import pathlib
import queue
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "kvserver/clients"))

from cache import AsyncCache, Cache, ConditionFailed, RequestFailed  # noqa: E402
from lock import AsyncLock, Lock, LockLost  # noqa: E402

IS_ASYNC = "--asyncio" in sys.argv
CACHE, LOCK = (AsyncCache, AsyncLock) if IS_ASYNC else (Cache, Lock)
ERRORS = [(LockLost, "lost"), (ConditionFailed, "condition"), (RequestFailed, "failed"),
          (RuntimeError, "nested"), ((TypeError, ValueError), "refused"), (Exception, "other")]
objects, skipped = {}, {"boot": 0, "date": 0}


def argument(word):
    if word in ("-", "true"):
        return None if word == "-" else True
    return int(word) if word.lstrip("-").isdigit() else objects.get(word, word)


def skip(boot, date):
    skipped.update(boot=skipped["boot"] + boot, date=skipped["date"] + date)


async def abandon(cache, name, ttl):
    """A thread drops its lock. A task stays in its block, while its event loop is closed."""
    async def stay(entered):
        async with AsyncLock(cache, name, ttl):
            entered.set_result(None)
            await asyncio.Event().wait()

    def in_a_loop():
        loop = asyncio.new_event_loop()
        entered = loop.create_future()
        objects["abandoned"] = loop.create_task(stay(entered))
        loop.run_until_complete(entered)
        loop.close()

    thread = threading.Thread(
        target=in_a_loop if IS_ASYNC else lambda: Lock(cache, name, ttl).__enter__())
    thread.start()
    thread.join()
    gc.collect()


CALLS = {
    "open": lambda name, url, timeout: objects.update(
        {name: CACHE(url, patience=240, timeout=timeout)}),
    "new": lambda name, cache, lock, ttl, max_hold: objects.update(
        {name: LOCK(cache, lock, ttl, value=name, max_hold=max_hold)}),
    "acquire": lambda lock, timeout: lock.acquire(timeout),
    "release": lambda lock: lock.release(),
    "renew": lambda lock: lock.renew(),
    "set": lambda lock, key, value, ttl: lock.set(key, value, ttl),
    "held": lambda lock: lock.is_held(),
    "ended": lambda lock: lock.lost.is_set(),
    "ask": lambda lock: lock.is_lost(),
    "number": lambda lock: lock.number,
    "close": lambda cache: cache.close(),
    "abandon": abandon,
    "skip": skip,
}


class Actor:
    """On a thread, its coroutines never suspend, and so run without an event loop."""

    def __init__(self, name):
        self.name, self.calls = name, asyncio.Queue() if IS_ASYNC else queue.Queue()
        if IS_ASYNC:
            self.task = asyncio.run_coroutine_threadsafe(self.serve(), LOOP)
        else:
            threading.Thread(target=self.serve().send, args=(None,), daemon=True).start()

    def post(self, words):
        if IS_ASYNC:
            LOOP.call_soon_threadsafe(self.calls.put_nowait, words)
        else:
            self.calls.put(words)

    def say(self, text):
        os.write(1, f"{self.name} {text}\n".encode())

    async def serve(self):
        """Returns at the call `leave`."""
        while (words := await self.calls.get() if IS_ASYNC else self.calls.get()) != ["leave"]:
            try:
                result = {**CALLS, "enter": self.block}[words[0]](*map(argument, words[1:]))
                result = await result if inspect.isawaitable(result) else result
                self.say("ok" if result is None else f"ok {result:d}")
            except Exception as error:
                kind = next(name for kind, name in ERRORS if isinstance(error, kind))
                self.say(f"error {kind} {error!r}")

    async def block(self, lock):
        if IS_ASYNC:
            async with lock:
                self.say("ok")
                await self.serve()
        else:
            with lock:
                self.say("ok")
                await self.serve()


boot_clock, date = time.clock_gettime, time.time
time.clock_gettime = lambda clock: boot_clock(clock) + skipped["boot"]
time.time = lambda: date() + skipped["date"]
LOOP, actors = asyncio.new_event_loop(), {}
threading.Thread(target=LOOP.run_forever, daemon=True).start()
for name, *words in map(str.split, sys.stdin):
    actors[name] = actors.get(name) or Actor(name)
    actors[name].post(words)
os._exit(0)
