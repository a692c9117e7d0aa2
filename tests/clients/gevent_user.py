"""Greenlets share a Cache and a Lock, while gevent leaves the module threading as it is.

All greenlets then have one thread id, and any of them that blocks its thread stops the others.
"""
import contextlib
import os
import subprocess
import sys

from gevent import joinall, monkey, sleep, spawn

monkey.patch_all(thread=False)

from gevent.pywsgi import WSGIServer  # noqa: E402
from kvserver_client import Cache, Lock, RequestFailed  # noqa: E402
from kvserver_client.django import DjangoCache  # noqa: E402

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


def a_block_renews_its_lock_while_other_greenlets_run():
    with Lock(cache, "renewed", ttl=6) as brief:
        assert at_once(8, lambda: brief.lost.wait(6.5) or brief.is_lost()) == [False] * 8


def retry_loops_let_the_probe_run():
    def serve(request, respond):
        respond("204 No Content" if is_back else "503 Service Unavailable",
                [("X-Raft-Node", "1")])
        return []

    def delete_until_done():
        failures = []  # Another greenlet empties this list whenever it gets to run.
        while len(failures) < 100:
            with contextlib.suppress(RequestFailed):
                return backend.delete("key")
            failures.append(spawn(failures.clear))
        return False

    is_back = False
    server = WSGIServer(("127.0.0.1", 0), serve, log=None)
    server.start()
    backend = DjangoCache(f"127.0.0.1:{server.server_port}",
                          {"OPTIONS": {"patience": 0, "timeout": 240}})
    with contextlib.suppress(RequestFailed):
        backend.delete("key")  # This opens the circuit breaker.
    is_back, backend.client.patience = True, 240
    assert at_once(2, delete_until_done) == [True, True]


retry_loops_let_the_probe_run()
a_block_renews_its_lock_while_other_greenlets_run()
assert at_once(200, lambda: cache.incr("gevent/sum")) == list(range(1, 201))
assert at_once(8, count_under_the_lock) == list(range(1, 9))
subprocess.run([sys.executable, "-W", "ignore", "-c", PRELOADED], check=True)
print("gevent works")
