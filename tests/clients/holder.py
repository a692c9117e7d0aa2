"""holder.py FORM URLS NAME TTL: holds a lock again and again for leases.py, as holder.mjs does.

FORM is `threads` or `asyncio`. Each line of output is a fencing number, and a moment at which the
holder has counted its lock as valid.
"""
import asyncio
import contextlib
import itertools
import pathlib
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "kvserver/clients"))

from cache import AsyncCache, Cache  # noqa: E402
from lock import AsyncLock, Lock, LockLost  # noqa: E402


def checks(lock):
    """The moment precedes the check, so that a pause between them cannot fake an overlap."""
    ends = time.monotonic() + 1.5 * lock.ttl
    for moment in itertools.takewhile(lambda _: lock.is_held(), iter(time.monotonic_ns, None)):
        sys.stdout.write(f"{lock.number} {moment}\n")
        sys.stdout.flush()
        if time.monotonic() > ends:
            return
        yield


def hold(lock):
    while True:
        with contextlib.suppress(LockLost), lock:
            for _ in checks(lock):
                time.sleep(0.01)
        time.sleep(0.1)


async def hold_in_a_task(lock):
    while True:
        with contextlib.suppress(LockLost):
            async with lock:
                for _ in checks(lock):
                    await asyncio.sleep(0.01)
        await asyncio.sleep(0.1)


if __name__ == "__main__":
    form, urls, name, ttl = sys.argv[1:]
    if form == "threads":
        hold(Lock(Cache(urls), name, float(ttl), value=form))
    asyncio.run(hold_in_a_task(AsyncLock(AsyncCache(urls), name, float(ttl), value=form)))
