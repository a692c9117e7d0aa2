#!/usr/bin/env python3
"""version_4.py KVSERVER: Python and Django work in an upgrade, while the cluster has no pins."""
import asyncio
import os
import pathlib
import subprocess
import sys

from common import copy_package, raised, run, same
from rig.checks import PATIENCE, expect, skip
from rig.cluster import Cluster
from rig.process import scratch

CLIENTS = pathlib.Path(__file__).resolve().parents[2] / "kvserver/clients"
sys.path.insert(0, str(CLIENTS))

from cache import AsyncCache, Cache, RequestFailed  # noqa: E402
from recipes import AsyncLock, Lock, is_allowed  # noqa: E402

PYTHON = "/usr/bin/python3"  # Debian's Django belongs to it.
SITE = """
import sys
from kvserver_client.django import DjangoCache
site = DjangoCache(sys.argv[1], {"OPTIONS": {"patience": 240}})
site.set_many({"float": 0.5, "whole": 1}, 600)
site.set("lasting", 0.5, None)
print(site.add("lock", 1, 30), site.get_or_set("page", "a", 30), site.touch("page", 3601),
      *map(site.incr, ["float", "whole", "lasting"]), site.client.ttl("django/:1:float") <= 601)
"""


def short_pins_work(cache):
    async def in_a_task(cache):
        async with AsyncLock(cache, "job", 60) as lock:
            await lock.set("made", "in a task", 600)
        return await is_allowed(cache, "ann", 1, 60)

    with Lock(cache, "job", 60, value="here") as lock:
        lock.renew()
        same([Lock(cache, "job").acquire(0), cache.get("lock/job")], [False, b"here"])
    same([is_allowed(cache, "ann", 1, 60), asyncio.run(in_a_task(AsyncCache(cache.nodes)))],
         [True, False])
    cache.set("code", "1", 60, pin=True)
    same([cache.fill_once("page", lambda: "a", 30), is_allowed(cache, "bob", 1, 3600, pin=False),
          cache.get_many(["made", "code"])], [b"a", True, [b"in a task", b"1"]])


def fills_need_no_claim(cache):
    same([cache.fill_once("filled/page", lambda: "a"), cache.delete_prefix("filled/")], [b"a", 1])


def long_pins_are_refused(cache):
    for call in (Lock(cache, "long", 61).acquire, lambda: is_allowed(cache, "long", 1, 61),
                 lambda: cache.set("long", "", 61, pin=True)):
        error = raised(RequestFailed, call)
        expect(error.applied == "no" and "version 5" in str(error), f"it raises {error}")
    same(cache.get_many(["lock/long", "rate/long/61s/1", "long"]), [None] * 3)


def main(kvserver):
    if subprocess.run([PYTHON, "-c", "import django"]).returncode:
        return skip("Django is missing; tests/run --long installs it")
    for name in [name for name in os.environ if name.startswith("KV_")]:
        del os.environ[name]
    with scratch() as folder, Cluster(kvserver, folder, ["--hold-version=4"], size=1) as cluster:
        cluster.found()
        (node,) = cluster.nodes
        cache = Cache(node.http, patience=PATIENCE)
        short_pins_work(cache)
        fills_need_no_claim(cache)
        long_pins_are_refused(cache)
        copy_package(CLIENTS, folder)
        same(run(folder, PYTHON, "-B", "-c", SITE, node.http), "True a True 1.5 2 1.5 True\n")
        same(node.status()["cluster_version"], 4)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]) if len(sys.argv) == 2 else __doc__)
