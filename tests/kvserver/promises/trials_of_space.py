"""Trials of a cache at its limit, and of disks at theirs."""
import contextlib
import itertools
import re
import time

import promises
from api import batch, describe, is_delayed, new_key, on_key, request, unique
from promises import Inconclusive
from rig.checks import PATIENCE, expect
from trial import OneLeader, attempt, check_replicas_agree, checks, stall_of

HOUR = 3600
MAX_DATA = 1 << 20
VALUE = "x" * (32 << 10)
FITTING = MAX_DATA // len(VALUE)
# The limit, "about 4 KiB", the write that passed the limit, and one in flight.
BYTES_MAX = MAX_DATA + (4 << 10) + 2 * (len(VALUE) + 512)


@contextlib.contextmanager
def scratch(api):
    """A prefix that no earlier trial has used. Its keys stay only as evidence of a failure."""
    try:
        yield f"scratch/{unique()}/"
    except Inconclusive:
        api.clear("scratch/")
        raise
    api.clear("scratch/")


def check_size(status):
    size = status["bytes"]
    promises.BOUNDED.check(size <= BYTES_MAX, f"{size} bytes with --max-data={MAX_DATA}")


@checks(promises.PROTECTED, promises.ONLY_GROWTH)
def full_while_keys_expire(api):
    """Each key that expires in a full cache must not let a large write in."""
    with scratch(api) as prefix:
        leader, term = api.cluster.leadership()
        count = on_key("POST", f"{prefix}count", op="incr", by=0)
        attempt(api, count, leader)
        large = (on_key("PUT", f"{prefix}large/{number}", VALUE) for number in itertools.count())
        for write in itertools.islice(large, FITTING - 4):
            attempt(api, write, leader)
        pinned = {"op": "put", "value": "", "pin": True}
        brief = [
            {**pinned, "key": f"{prefix}brief/{number}", "ttl": f"{number}0ms"}
            for number in range(20, 120)
        ]
        attempt(api, batch(brief), leader)
        until, rejected = time.monotonic() + 1.2, []
        while time.monotonic() < until or not rejected:
            attempt(api, count, leader)
            write = next(large)
            reply = attempt(api, write, leader, (201, 507))
            if reply.status == 507 and reply.headers["X-KV-Applied"] == "no":
                rejected.append(write.target.removeprefix("/v1/kv/").rstrip("?"))
            status = attempt(api, request("GET", "/v1/status"), leader).json()
            if status["term"] != term:  # A follower may lag, so more than one write is in flight.
                raise Inconclusive("the leader has changed")
            check_size(status)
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
        promises.ONLY_GROWTH.check(is_delayed(reply) or reply.status < 300, evidence)


@checks(promises.PROTECTED, promises.USED, promises.SAME_VICTIMS)
def scan(api):
    """New keys of twice the limit pass through, and a node restarts in the middle."""
    with scratch(api) as prefix:
        leader = api.cluster.leader()
        follower, restarted = api.random.sample(api.cluster.others(leader), 2)

        def put(name, ttl, value="small", **more):
            attempt(api, on_key("PUT", prefix + name, value, ttl=ttl, timeout=60, **more), leader)

        def put_new_keys(names):
            for name in names:
                put(f"new/{name:03}", HOUR, VALUE)
                # A list does not count as a use.
                listed = request("GET", "/v1/kv", prefix=f"{prefix}new/{name:03}", count=True)
                count = api.must(listed).json()["count"]
                promises.USED.check(count == 1, f"the write of key {name} evicted it")
                check_size(attempt(api, request("GET", "/v1/status"), leader).json())

        put_new_keys(range(FITTING * 3 // 4))
        brief_until = time.monotonic() + 60
        put("permanent", 0)
        put("pinned", HOUR, pin=True)
        put("brief", 60, cas=0)
        for name in ("read", "read-next", "rewritten", "rewritten"):
            put(name, HOUR)
        # The first mark may be of earlier reads. The second one is proposed after it.
        for name in ("read", "read-next"):
            read_and_wait_for_mark(api, prefix + name, follower)
        put_new_keys(range(FITTING, 2 * FITTING))
        restarted.stop(kill=True)
        try:
            put_new_keys(range(2 * FITTING, 3 * FITTING))
        finally:
            restarted.start()
        api.cluster.wait_ready()
        api.cluster.wait(lambda: leader.status()["bytes"] <= MAX_DATA, "the eviction ends")

        left = {key.removeprefix(prefix) for key in api.listing(prefix)}
        protected = {"permanent", "pinned", *(["brief"] if time.monotonic() < brief_until else [])}
        promises.PROTECTED.check(protected <= left, f"{protected - left} was evicted")
        promises.USED.check({"read", "rewritten"} <= left, f"only {sorted(left)} are left")
        check_replicas_agree(api, f"{prefix}new/", promises.SAME_VICTIMS)


def proposals_of(node):
    """How many of the node's proposals have ended, by their result."""
    page = node.ask("GET", "/metrics").body.decode()
    return dict(re.findall(r'^raft_proposals_total{result="(.+)"} (\d+)', page, re.M))


def read_and_wait_for_mark(api, key, node):
    """A read counts once its node has written it to the log. The node proposes nothing else now."""
    leader, before, begun = OneLeader(api.cluster), proposals_of(node), time.monotonic()
    api.must(on_key("GET", key), [node])
    api.cluster.wait(lambda: proposals_of(node) != before, f"{node} proposes a mark")
    if (after := proposals_of(node))["applied"] == before["applied"]:
        reason = leader.election() or stall_of(time.monotonic() - begun)
        expect(reason, f"{node} has lost the mark of a read: {after}")
        raise Inconclusive(f"the mark of a read is lost, since {reason}")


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
            check_soon(api, growing, 507, meanwhile=(200, 201))
            check_soon(api, on_key("DELETE", f"{prefix}permanent"), 204)
            check_soon(api, on_key("GET", f"{prefix}brief"), 404, meanwhile=(200, 507))
        check_soon(api, on_key("PUT", f"{prefix}again", "x", once=new_key()), 201, meanwhile=(507,))


def check_soon(api, request, status, meanwhile=()):
    until = time.monotonic() + PATIENCE
    while not ((reply := api.send(request)) and reply.status == status):
        may_come = (is_delayed(reply) or reply.status in meanwhile) and time.monotonic() < until
        promises.SHORT_DISK.check(may_come, f"{request}: {describe(reply)}")
        time.sleep(0.1)
    promises.SHORT_DISK.count()


ALL = [full_while_keys_expire, scan, short_disks]
OF_DISKS = [short_disks]  # These need the shims.
