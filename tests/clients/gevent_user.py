"""Greenlets share a Cache and a Lock, while gevent leaves the module threading as it is.

All greenlets then have one thread id, and any of them that blocks its thread stops the others.
"""
import os
import subprocess
import sys

from gevent import joinall, monkey, sleep, spawn

monkey.patch_all(thread=False)

from kvserver_client import Cache, Lock  # noqa: E402

# gunicorn --preload makes the Cache first, and then forks a worker, which applies the patches.
PRELOADED = """
import os, kvserver_client
cache = kvserver_client.Cache(os.environ["NODE"], ca=os.path.relpath(os.environ["CA"]),
                              token=os.environ["ADMIN"], patience=240)
if os.fork():
    os._exit(os.wait()[1] != 0)
import gevent.monkey
gevent.monkey.patch_all()
os.chdir("/")
assert cache.get("absent") is None
"""

cache = Cache(os.environ["NODE"], ca=os.environ["CA"], token=os.environ["ADMIN"], patience=240)
lock = Lock(cache, "gevent", ttl=240)


def at_once(count, work):
    return sorted(each.get() for each in joinall([spawn(work) for _ in range(count)]))


def count_under_the_lock():
    with lock:
        count = int(cache.get("gevent/locked") or 0) + 1
        sleep(0.001)
        lock.set("gevent/locked", str(count))
    return count


assert at_once(200, lambda: cache.incr("gevent/sum")) == list(range(1, 201))
assert at_once(8, count_under_the_lock) == list(range(1, 9))
subprocess.run([sys.executable, "-W", "ignore", "-c", PRELOADED], check=True)
print("gevent works")
