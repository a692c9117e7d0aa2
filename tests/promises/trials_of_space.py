"""Trials of a cache at its limit, and of disks at theirs."""
import contextlib
import itertools
import time

import promises
from api import batch, describe, new_key, on_key, request, unique
from cluster import PATIENCE
from promises import Inconclusive
from trial import attempt, check_replicas_agree, checks, one_leader, timed

HOUR = 3600
MAX_DATA = 1 << 20
VALUE = "x" * (32 << 10)
FITTING = MAX_DATA // len(VALUE)
# The limit, "about 4 KiB", the write that passed the limit, and one in flight.
BYTES_MAX = MAX_DATA + (4 << 10) + 2 * (len(VALUE) + 512)


@contextlib.contextmanager
def scratch(api):
    """A prefix that no earlier trial has used. Its keys are deleted afterwards."""
    try:
        yield f"scratch/{unique()}/"
    finally:
        api.clear("scratch/")


def check_size(api, leader):
    size = attempt(api, request("GET", "/v1/status"), leader).json()["bytes"]
    promises.BOUNDED.check(size <= BYTES_MAX, f"{size} bytes with --max-data={MAX_DATA}")


@checks(promises.PROTECTED, promises.ONLY_GROWTH)
def full_while_keys_expire(api):
    """Each key that expires in a full cache must not let a large write in."""
    with scratch(api) as prefix, one_leader(api) as leader:
        count = on_key("POST", f"{prefix}count", op="incr", by=0)
        attempt(api, count, leader)
        large = (on_key("PUT", f"{prefix}large/{number}", VALUE) for number in itertools.count())
        for write in itertools.islice(large, FITTING - 4):
            attempt(api, write, leader)
        brief = [
            {"op": "put", "key": f"{prefix}brief/{number}", "value": "", "ttl": f"{number}0ms"}
            for number in range(20, 120)
        ]
        attempt(api, batch(brief), leader)
        until, rejected = time.monotonic() + 1.2, []
        while time.monotonic() < until or not rejected:
            attempt(api, count, leader)
            write = next(large)
            reply = api.send(write, leader)
            if reply is None or reply.status not in (201, 507):
                raise Inconclusive(f"a write got {describe(reply)}")
            if reply.status == 507 and reply.headers["X-KV-Applied"] == "no":
                rejected.append(write.target.removeprefix("/v1/kv/").rstrip("?"))
            check_size(api, leader)
            time.sleep(0.02)
        check_full_cache(api, leader, prefix, rejected)


def check_full_cache(api, leader, prefix, rejected):
    there = api.listing(f"{prefix}large/")
    promises.NOT_APPLIED.check(not there.keys() & rejected, f"{there.keys() & rejected} exist")
    first = f"{prefix}large/0"
    promises.PROTECTED.check(first in there, "a key without a ttl is gone")
    for method, body in (("GET", None), ("PUT", VALUE[1:]), ("DELETE", None)):
        reply = api.send(on_key(method, first, body), leader)
        evidence = f"{method} in a full cache gets {describe(reply)}"
        promises.ONLY_GROWTH.check(reply is None or reply.status != 507, evidence)


@checks(promises.PROTECTED, promises.USED, promises.SAME_VICTIMS)
@timed
def scan(api):
    """New keys of twice the limit pass through, and a node restarts in the middle."""
    with scratch(api) as prefix, one_leader(api) as leader:
        follower, restarted = api.random.sample(api.cluster.others(leader), 2)

        def put(name, ttl, value="small"):
            attempt(api, on_key("PUT", prefix + name, value, ttl=ttl, timeout=60), leader)

        def put_new_keys(names):
            for name in names:
                put(f"new/{name:03}", HOUR, VALUE)
                # A list does not count as a use.
                listed = request("GET", "/v1/kv", prefix=f"{prefix}new/{name:03}", count=True)
                count = api.must(listed).json()["count"]
                promises.USED.check(count == 1, f"the write of key {name} evicted it")
                check_size(api, leader)

        put_new_keys(range(FITTING * 3 // 4))
        brief_until = time.monotonic() + 60
        put("permanent", 0)
        put("brief", 60)
        for name in ("read", "rewritten", "rewritten"):
            put(name, HOUR)
        read_and_wait_for_mark(api, f"{prefix}read", follower, leader)
        put_new_keys(range(FITTING, 2 * FITTING))
        restarted.stop(kill=True)
        try:
            put_new_keys(range(2 * FITTING, 3 * FITTING))
        finally:
            restarted.start()
        api.cluster.wait_ready()

        left = {key.removeprefix(prefix) for key in api.listing(prefix)}
        protected = {"permanent", "brief"} if time.monotonic() < brief_until else {"permanent"}
        promises.PROTECTED.check(protected <= left, f"{protected - left} was evicted")
        promises.USED.check({"read", "rewritten"} <= left, f"only {sorted(left)} are left")
        check_replicas_agree(api, f"{prefix}new/", promises.SAME_VICTIMS)


def read_and_wait_for_mark(api, key, follower, leader):
    """A read counts once its node has written it to the log, which nothing else does now."""
    commit = leader.status()["commit"]
    api.must(on_key("GET", key), [follower])
    until = time.monotonic() + 5
    while leader.status()["commit"] == commit and time.monotonic() < until:
        time.sleep(0.02)


@checks(promises.SHORT_DISK)
def short_disks(api):
    """All disks are short of space. Keys still expire and can be deleted."""
    with scratch(api) as prefix:
        for name, ttl in (("permanent", 0), ("brief", 2.5)):
            api.must(on_key("PUT", prefix + name, "x", ttl=ttl, once=new_key()))
        growing = on_key("PUT", f"{prefix}more", "x")

        with contextlib.ExitStack() as stack:
            for node in api.cluster.nodes:
                stack.enter_context(node.short_disk())
            check_soon(api, growing, 507)
            check_soon(api, on_key("DELETE", f"{prefix}permanent"), 204)
            check_soon(api, on_key("GET", f"{prefix}brief"), 404)
        check_soon(api, on_key("PUT", f"{prefix}again", "x", once=new_key()), 201)


def check_soon(api, request, status):
    until = time.monotonic() + PATIENCE
    while not ((reply := api.send(request)) and reply.status == status):
        promises.SHORT_DISK.check(time.monotonic() < until, f"{request}: {describe(reply)}")
        time.sleep(0.1)
    promises.SHORT_DISK.count()


ALL = [full_while_keys_expire, scan, short_disks]
OF_DISKS = [short_disks]  # These need the shims.
