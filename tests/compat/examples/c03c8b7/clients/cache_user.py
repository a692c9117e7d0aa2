"""Uses all that the package kvserver_client of release c03c8b7 added, but for Django's backend."""
import asyncio
import math
import os
from datetime import timedelta

from kvserver_client import (AsyncCache, AsyncWatch, Cache, Entry, Event, Lock, LockLost, NearCache,
                             is_allowed)
from kvserver_client.cache import Seconds

URL = os.environ["KV_URLS"]
HOUR: Seconds = timedelta(hours=1)


def raised(kind, call, *words, **named):
    try:
        call(*words, **named)
    except kind as error:
        return error
    raise AssertionError(f"{call} raised no {kind}")


def values(cache):
    cache.set("py/v/a", "a", HOUR)
    cache.set(b"py/v/\xff", "b")
    assert cache.get_many(keys=iter([b"py/v/\xff", "py/absent", "py/v/a"])) == [b"b", None, b"a"]
    assert 0 < cache.ttl(key="py/v/a") <= 3600
    assert cache.ttl(b"py/v/\xff") == math.inf and cache.ttl("py/absent") is None
    assert cache.remove(key="py/v/a") is True and cache.remove("py/v/a") is False
    assert cache.delete_prefix(prefix="py/v/") == 1 and cache.get(b"py/v/\xff") is None
    raised(ValueError, cache.delete_prefix, "")

    def compute_too_late():
        cache.set("py/filled", "newer")
        return "older"

    assert cache.fill_once("py/filled", compute_too_late, HOUR) == b"newer"


def settings(_):
    listed = Cache([URL, f"https://{URL}"], patience=HOUR, timeout=timedelta(seconds=30))
    assert listed.nodes == (URL, f"https://{URL}") and listed.patience == 3600
    assert listed.incr("py/made", ttl=HOUR) == 1
    raised(ValueError, Cache, timeout=0)


def recipes(cache):
    assert [is_allowed(cache, "py", 1, HOUR) for _ in range(2)] == [True, False]
    lock, rival = Lock(cache, "py", HOUR), Lock(cache, "py", HOUR)
    assert lock.acquire() is True and rival.acquire(timeout=0) is False
    assert rival.acquire(timedelta(milliseconds=10)) is False
    lock.renew()
    lock.set(b"py/guarded", b"\xff")
    assert lock.is_lost() is False and cache.get("py/guarded") == b"\xff"
    assert lock.release() is True and lock.release() is False and lock.is_lost() is True
    assert isinstance(raised(LockLost, lock.renew), RuntimeError)
    raised(LockLost, lock.set, "py/guarded", "")
    with NearCache("py/", [URL], age=HOUR, patience=240) as near:
        assert near.get(b"py/guarded") == b"\xff"
        near.forget(b"py/guarded")


async def asynchronous_values(cache):
    await cache.set(key="py/a/1", value="1", ttl=HOUR)
    assert await cache.get(key="py/a/1") == b"1" and await cache.ttl(key="py/a/1") <= 3600
    assert await cache.get_many(keys=["py/a/1", "py/absent"]) == [b"1", None]
    entry = await cache.entry(key="py/a/1")
    index = await cache.compare_and_swap(key="py/a/1", value="2", index=entry.index, ttl=60)
    assert list(await cache.list(prefix="py/a/", keys_only=False)) == [Entry("py/a/1", b"2", index)]
    assert await cache.incr(key="py/a/1", by=3, ttl=60) == 5
    assert await cache.touch(key="py/a/1", ttl=0) is True
    (result,) = await cache.batch(operations=[{"op": "put", "key": "py/a/2", "value": ""}])
    assert result.outcome == "created"
    assert (await cache.send(method="PUT", path="kv/py/a/3", body="3", cas=0)).status == 201
    assert await cache.remove(key="py/a/1") is True and await cache.delete(key="py/a/2") is None
    assert await cache.delete_prefix(prefix="py/a/") == 1
    assert await cache.fill_once("py/a/4", lambda: "4") == b"4"
    assert await cache.fill_once(key="py/a/5", compute=lambda: asyncio.sleep(0, "5"), ttl=9) == b"5"


async def asynchronous_watches(cache):
    async with cache.watch("py/w/") as events:
        assert isinstance(events, AsyncWatch)
        index = await cache.compare_and_swap("py/w/a", "a", 0)
        async for event in events:
            assert event == Event("put", index, "py/w/a", b"a")
            break
    events = await cache.watch(prefix="py/w/", start=index, keys_only=True)
    assert await events.__anext__() == Event("put", index, "py/w/a", None)
    await events.close()
    assert [event async for event in events] == []


async def asynchronous():
    async with AsyncCache([URL], patience=240, timeout=30) as cache:
        assert isinstance(cache.cache, Cache)
        await asynchronous_values(cache)
        await asynchronous_watches(cache)
    await cache.close()


with Cache(patience=240, timeout=30) as shared:
    for part in (values, settings, recipes):
        part(shared)
asyncio.run(asynchronous())
print("done")
