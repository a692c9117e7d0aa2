#!/usr/bin/env -S python3 -B
"""mixed.py NATIVE_KVSERVER ARM64_KVSERVER STORE: a cluster of both processors stays equal.

Each kind of node in turn leads, sends a snapshot to the other kind, and gives it a backup to
restore. The writes go through both kinds, and hold what processors might treat differently: bytes
above 127, times, the order of eviction, and numbers at their limits. The replicas are compared
before each snapshot too, because a snapshot would overwrite a difference.
"""
import base64
import itertools
import json
import sys
import urllib.parse

from rig.checks import PATIENCE, expect, wait_for
from rig.cluster import Cluster
from rig.node import Node, path_of, wait_ready
from rig.ports import take_ports
from rig.process import last_lines, scratch
from rig.tls import tls_flags

EVERY_BYTE = bytes(range(256))
HIGHEST = 2**63 - 1
LOWEST = -2**63
# An emulated node is several times slower, and must still lead.
FLAGS = ["--election-timeout=5s", "--keep-slow-leader", "--max-data=1MiB",
         "--snapshot-log-bytes=256KiB"]


def ask(node, method, path, query="", body=None, headers=None):
    return node.ask(method, f"{path}?timeout={PATIENCE}s&{query}", body, headers, 2 * PATIENCE)


def bytes_of(item, field):
    return item[field].encode() if field in item else base64.b64decode(item[f"{field}_base64"])


def listed(node, prefix=b"", query=""):
    """The node's own items, in the order in which it lists them."""
    items, after = [], ""
    while True:
        reply = ask(node, "GET", "/v1/kv", f"prefix={urllib.parse.quote(prefix)}&{query}{after}")
        expect(reply.status == 200, f"{node} answers a list with {reply.body[:300]}")
        page = reply.json()
        items += [{**item, "ttl": "ttl" in item} for item in page["items"]]  # The time goes on.
        if "next" not in page:
            return items
        after = f"&after={page['next']}"


def essence_of(reply):
    return reply.status, reply.headers["ETag"], reply.body


class Client:
    """Writes through its nodes in turn, and knows what every node must then hold."""

    def __init__(self, nodes):
        self.nodes = itertools.cycle(nodes)
        self.permanent = {}
        self.retries = []  # The arguments of ask(), and the essence of the first reply.

    def write(self, method, key, query="", body=None, statuses=(200, 201)):
        reply = ask(next(self.nodes), method, path_of(key), query, body)
        expect(reply.status in statuses, f"{method} {key} {query} gets {reply}")
        return reply

    def batch(self, operations):
        for first in range(0, len(operations), 32):
            body = json.dumps(operations[first:first + 32])
            reply = ask(next(self.nodes), "POST", "/v1/batch", body=body)
            expect(reply.status == 200, f"a batch gets {reply}")

    def put(self, items, **fields):
        self.batch([{"op": "put", "key_base64": base64.b64encode(key).decode(),
                     "value_base64": base64.b64encode(value).decode(), **fields}
                    for key, value in items.items()])
        if not fields:
            self.permanent |= items

    def write_every_byte(self, prefix):
        self.put({prefix + bytes([at]): EVERY_BYTE[at:] + EVERY_BYTE[:at] for at in range(256)})
        self.put({prefix + b"\xff" + bytes([at]): b"" for at in (0, 127, 128, 255)})
        for key in (prefix + EVERY_BYTE, prefix + EVERY_BYTE[::-1]):
            self.write("PUT", key, body=key)
            self.permanent[key] = key
        for gone in (prefix + b"\x80", prefix + b"\xff\xff"):
            reply = ask(next(self.nodes), "DELETE", "/v1/kv", f"prefix={urllib.parse.quote(gone)}")
            expect(reply.status == 200, f"the deletion of {gone} gets {reply}")
            del self.permanent[gone]

    def count_to_the_limits(self, prefix):
        for name, limit, step in ((b"up", HIGHEST, 1), (b"down", LOWEST, -1)):
            key = prefix + name
            for by, total in ((limit - step, limit - step), (step, limit)):
                sum_ = self.write("POST", key, f"op=incr&by={by}").body
                expect(int(sum_) == total, f"a counter is {sum_} and not {total}")
            for by in (step, limit):
                self.write("POST", key, f"op=incr&by={by}", statuses=(412,))
            self.permanent[key] = str(limit).encode()
        self.put({prefix + b"text": b"1\xb1"})
        self.write("POST", prefix + b"text", "op=incr", statuses=(412,))

    def let_expire(self, prefix):
        self.put({prefix + bytes([at]): b"brief" for at in range(120, 136)}, ttl=1)
        self.write("PUT", prefix + b"\xfe", "ttl=1h", b"kept")
        self.write("POST", prefix + b"\xfe", "op=touch&ttl=0")
        self.permanent[prefix + b"\xfe"] = b"kept"
        node = next(self.nodes)
        wait_for([node], lambda: len(listed(node, prefix)) == 1, "keys expire", PATIENCE)

    def overflow(self, prefix):
        """Writes more than fits. Some keys are used again, or return after their eviction."""
        keys = [prefix + bytes([at, 255 - at]) for at in range(256)]
        for first in range(0, 256, 32):
            written = keys[first:first + 32] + keys[:first:13]
            self.put({key: key[-2:] * (1500 + 4 * key[-1]) for key in written}, ttl=3600)
            for key in keys[first:first + 32:8]:
                self.write("GET", key, statuses=(200, 404))
        left = len(listed(next(self.nodes), prefix, "keys=true"))
        expect(0 < left < len(keys), f"eviction has left {left} keys")

    def write_once(self, prefix):
        for at, name in enumerate((b"\xe9\xff\x80" + prefix, prefix + b"\xfe\x80:1") * 2):
            key = prefix + bytes([200 + at])
            header = {"Idempotency-Key": b"%d" % at + urllib.parse.quote(name, ":").encode()}
            request = ("POST", path_of(key), f"op=incr&by={LOWEST + at}", None, header)
            if at > 1:
                request = ("PUT", path_of(key), "cas=0", EVERY_BYTE, header)
            reply = ask(next(self.nodes), *request)
            expect(reply.status in (200, 201), f"a write with {header} gets {reply}")
            self.retries.append((request, essence_of(reply)))
            self.permanent[key] = request[3] or str(LOWEST + at).encode()

    def work(self, prefix):
        for part in (self.write_every_byte, self.count_to_the_limits, self.let_expire,
                     self.write_once, self.overflow):
            part(b"%s/%s/" % (prefix, part.__name__.encode()))

    def check(self, node):
        """Returns all items of the node."""
        for request, first in self.retries:
            again = essence_of(ask(node, *request))
            expect(again == first, f"{node} answers a retry with {again}, not {first}")
        items = listed(node)
        keys = [bytes_of(item, "key") for item in items]
        expect(keys == sorted(keys), f"{node} lists its keys in another order")
        backwards = [bytes_of(item, "key") for item in listed(node, query="keys=true&reverse=true")]
        expect(backwards == keys[::-1], f"{node} lists other keys in reverse")
        held = {key: bytes_of(item, "value") for key, item in zip(keys, items)
                if b"/overflow/" not in key}
        wrong = sorted(key for key, _ in held.items() ^ self.permanent.items())
        expect(not wrong, f"{node} has other values for {wrong[:5]}")
        return items


def expect_equal(cluster, client):
    """Returns the items that all nodes have."""
    result = ask(cluster.leader(), "POST", "/v1/cluster/compare").json()
    expect(result.get("verdict") == "equal" and not result["absent"], f"replicas differ: {result}")
    first, *others = map(client.check, cluster.nodes)
    expect(all(items == first for items in others), "the nodes list different items")
    for node in cluster.nodes:
        expect(node.metric("raft_healings_total") == 0, f"{node} had to heal")
    return first


def send_snapshot(cluster, client, leader, follower):
    expect(follower.stop() == 0, f"{follower} does not stop in order")
    position, absent = leader.status()["last_index"], Client(cluster.others(follower))
    for turn in itertools.count():
        absent.overflow(b"without %d/overflow/%d/" % (follower.number, turn))
        if leader.status()["first_index"] > position + 1:
            break
        expect(turn < 100, "the leader keeps its log")
    wait_ready([follower.start()], PATIENCE)
    wait_for([follower], lambda: follower.metric("raft_snapshots_installed_total") > 0,
             f"{follower} installs a snapshot", PATIENCE)
    expect(cluster.leader() is leader, f"{leader} has lost its leadership")
    return expect_equal(cluster, client)


def restore_backup(client, items, source, other):
    backup = source.folder / f"backup-{source.number}"
    backup.write_bytes(ask(source, "GET", "/v1/snapshot").body)
    node = Node(other.binary, other.folder, 10 + other.number, take_ports(2)[0], other.flags)
    wait_ready([node.start("--bootstrap", f"--restore={backup}")], PATIENCE)
    expect(client.check(node) == items, f"{other}'s kind restores other items from {source}")
    node.stop()


def play(cluster):
    native, arm64, _ = cluster.nodes
    cluster.found()
    client = Client([native, arm64])
    for turn, (leader, follower) in enumerate(((native, arm64), (arm64, native))):
        cluster.hand_over(leader)
        client.work(b"\xf0%d" % turn)
        expect_equal(cluster, client)
        items = send_snapshot(cluster, client, leader, follower)
        restore_backup(client, items, leader, follower)
        print(f"{leader} has led; {len(items)} keys are equal", flush=True)
    cluster.hand_over(native)
    client.work(b"\xf02")
    expect_equal(cluster, client)


def main(native, arm64, store):
    with scratch() as folder:
        with Cluster(native, folder, [*FLAGS, f"--store={store}", *tls_flags(folder)]) as cluster:
            cluster.nodes[1].binary = arm64
            try:
                play(cluster)
            except Exception:
                print(*last_lines(cluster.nodes, 20), sep="")
                raise


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) == 4 else __doc__)
