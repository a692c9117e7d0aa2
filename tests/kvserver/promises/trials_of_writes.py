"""Trials of what the replicas store: late and repeated writes, a restore, a comparison."""

import socket
import time

import promises
from api import COMPARISON, Api, Leaders, batch, new_key, on_key, request, unique
from pipelines import on_the_wire, read_response
from promises import Inconclusive
from rig.checks import PATIENCE, expect
from rig.node import Node, wait_ready
from rig.ports import HOST, take_ports
from rig.process import scratch
from trial import OneLeader, attempt, checks, need

REMEMBERED_BYTES = 256 << 20
LARGE_VALUE = 4 << 20


@checks(promises.DEADLINE)
def late_forward(api):
    """A follower's write is held up on its way to the leader until a later write is answered."""
    cluster, key = api.cluster, f"late/{unique()}"
    leader = OneLeader(cluster)
    follower = api.random.choice(cluster.others(leader.node))
    once = api.random.choice((None, new_key()))
    with cluster.network.holding([(follower.number, leader.node.number)]):
        reply = api.send(on_key("PUT", key, "old", once=once, timeout=0.2), follower)
        if need(reply, (201, 504), "the held write").status == 504:
            api.must(on_key("PUT", key, "new", once=new_key()), cluster.others(follower))
    if reply.status == 201:
        expect(leader.election(), "a write that has not reached the leader is acknowledged")
        raise Inconclusive("the held write has reached another leader")
    api.fence([follower])  # This follows the held write on its connection.
    found = api.must(on_key("GET", key)).body
    promises.DEADLINE.check_equal(found, b"new", "a write that had timed out came after the next")
    api.clear("late/")


@checks(promises.NOT_LATE)
def late_in_pipeline(api):
    """A write waits behind a long poll of its own connection until its timeout has passed."""
    key = f"late/{unique()}"
    index = api.must(on_key("PUT", key, "kept", once=new_key())).headers["X-Raft-Index"]
    pipeline = [on_key("GET", key, index=index, wait=1), on_key("PUT", key, "late", timeout=0.2)]
    with socket.create_connection((HOST, api.any_node().port), 2 * PATIENCE) as link:
        begun = time.monotonic()
        link.sendall(b"".join(map(on_the_wire, pipeline)))
        with link.makefile("rb") as stream:
            need(read_response(stream), (200, 304), "the long poll")
            if time.monotonic() - begun < 1:
                raise Inconclusive("the long poll has ended early")
            write = read_response(stream)
    found = (write.status, write.headers["X-KV-Applied"], api.must(on_key("GET", key)).body)
    promises.NOT_LATE.check_equal(found, (504, "no", b"kept"), "a late write and its key")
    api.clear("late/")


@checks(promises.ONCE)
def large_replies(api):
    """Other clients get more bytes of responses than the cluster remembers."""
    payment = on_key("POST", "large/paid", op="incr", once=new_key())
    first = api.must(payment).body
    leader = api.cluster.leader()
    attempt(api, on_key("PUT", "large/value", "x" * LARGE_VALUE, timeout=60), leader)
    for _ in range(REMEMBERED_BYTES // LARGE_VALUE + 1):
        touch = on_key("POST", "large/value", op="touch", ttl=0, once=new_key(), timeout=60)
        api.send(touch, leader)
    api.must(on_key("DELETE", "large/value", timeout=60))
    promises.ONCE.check_equal(api.must(payment).body, first, "the sum of a repeated increment")
    api.clear("large/")


def deleted_value(api):
    """A value that remembered writes have read leaves the cluster's state with its key."""
    key, secret = f"secret/{unique()}", unique() * 4
    api.must(on_key("PUT", key, secret, once=new_key()))
    api.must(on_key("POST", key, op="touch", ttl=0, once=new_key()))
    api.must(batch([{"op": "get", "key": key}], once=new_key()))
    api.must(on_key("DELETE", key))
    backup = api.must(request("GET", "/v1/snapshot")).body
    expect(secret.encode() not in backup, "a backup has a deleted value")


def restore(api):
    """A new cluster begins with a backup, after the old one has given out further indexes."""
    cluster = api.cluster
    items = api.listing("owner-")
    like = cluster.nodes[0]
    flags = [flag for flag in like.flags if not flag.startswith("--advertise")]
    with scratch(cluster.folder) as folder:
        node = Node(like.binary, folder, 4, take_ports(2)[0], flags)
        (folder / "backup").write_bytes(api.must(request("GET", "/v1/snapshot")).body)
        lost = max(api.fence() for _ in range(10))
        wait_ready([node.start("--bootstrap", "--restore=backup")], PATIENCE)
        client = Api(cluster, api.random, Leaders())
        promises.ONE_STATE.check_equal(client.listing("owner-", [node]), items, "the restored keys")
        index = client.fence([node])
        promises.NEW_INDEXES.check(index > lost, f"index {index} follows {lost}")
        with client.watch(node, "", lost, PATIENCE) as watch:
            promises.NEW_INDEXES.check(watch.status != 200, "a watcher of the old cluster goes on")


def comparison(api):
    """The nodes' own comparison covers what no client sees, such as the order of eviction."""
    result = api.must(COMPARISON).json()
    promises.COMPARED.check(not result["differing"], f"sound nodes differ: {result}")


ALL = [late_forward, late_in_pipeline, deleted_value, restore, comparison]
# Once in a run and at its end, since it leaves large sessions in every snapshot for an hour.
LAST = [large_replies]
