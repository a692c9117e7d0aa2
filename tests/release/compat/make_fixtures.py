#!/usr/bin/env -S python3 -B
"""make_fixtures.py KVSERVER [LIBRARY_USER GROUPS_USER QUEUE_USER] RELEASE: freezes stored data.

The programs are built with the release. Fixtures that exist in fixtures/RELEASE are left alone.
With KVSERVER alone, only the compacted clusters are made, which is enough without a new format.
Otherwise there are these clusters for each store:

plain      has no snapshot file and a log with table files, and was stopped in order
compacted  has snapshots, a shortened log and a member that began with a snapshot, and was killed
edges      has a node that has begun to join, and a member with a snapshot and no entry; from
           9ee54bd on that member may have the entry of the comparison that confirms its copy
cache      is one node with tokens and an eviction order, raised from an earlier version; from
           b8cf9d4 on

From 9ee54bd on there is also one cluster of both stores:

disputed   was founded by --members, and has a split in which a copy sides with the wrong node

From 8814f5e on there is a further node for each store:

full       has sessions whose writes the state machine refused for lack of room, and was killed

From 8b19e20 on, stored data has a date, and ages. All shapes above have one in the far future, so
that their sessions never expire. There is one more node for each store:

dated      was killed long ago, when its keys still had a day to live

From 4bc36b4 on, `plain` and `compacted` have claims and small locks, and `dated` has a session from
before an outage. There is one more node for each store:

packed     has small keys in several segments, and the ghost of an evicted key
"""
import base64
import concurrent.futures
import datetime
import hashlib
import http.server
import json
import os
import re
import socket
import subprocess
import sys
import tarfile
import time

from releases import FIXTURES, VERSIONS, library_port
from rig.checks import expect, wait_for
from rig.node import Node, bearer, nodes_at, path_of, wait_ready, wait_voters
from rig.ports import HOST
from rig.process import end_processes, scratch

ADMIN, CI, WEB, READER = (name.ljust(32, "0") for name in ("admin", "ci", "web", "reader"))
TOKENS = f"""# These tokens protect nothing but this fixture.
admin {ADMIN}
write {CI} prefix=ci/  # This token has two lines.
write {CI} prefix=shared%20files/
write {WEB} prefix=web/
read {READER} prefix=ci/
"""
# token, request, status
RIGHTS = [
    (CI, "GET /v1/kv/ci/job", 200),
    (CI, "GET /v1/kv?prefix=shared%20files/", 200),
    (CI, "GET /v1/kv/web/page", 403),
    (CI, "GET /v1/kv", 403),
    (WEB, "DELETE /v1/kv/ci/job", 403),
    (WEB, "GET /v1/snapshot", 403),
    (READER, "GET /v1/kv/ci/job", 200),
    (READER, "DELETE /v1/kv/ci/job", 403),
    ("unknown".ljust(32, "0"), "GET /v1/kv/ci/job", 401),
]
HOURS = 90 * 8760  # A ttl that no test outlasts, also if the log's clock follows the date.
MAX_DATA = 48 << 10
KEY_OVERHEAD = 128  # A key with a ttl counts its length twice, and this too unless it is packed.
COST = 1024  # Of each evictable key, against MAX_DATA.
# A release's stored clusters of kvserver take 80 ports from this one on.
FIRST_PORTS = {"8814f5e": 24700, "c03c8b7": 24780, "8d9fa19": 24700, "c28e5aa": 24780,
               "c80228f": 24700, "42ea69a": 24780, "9a52b7e": 24700, "9ecf749": 24780,
               "78ad507": 24700, "19022d5": 24780, "8b19e20": 24700, "5a9398a": 24780,
               "4bc36b4": 24780}
FUTURE, PAST = datetime.date(2200, 1, 1), datetime.date(2025, 2, 1)
DAY = 86400


def start_programs_at(date):
    os.environ["DATE_SHIM_DAYS"] = str((date - datetime.date.today()).days)


def booted(seconds_ago):
    """The variables for a program whose host seems to have been up for so long."""
    return {"DATE_SHIM_UPTIME": str(seconds_ago - int(time.clock_gettime(time.CLOCK_BOOTTIME)))}


def text(data):
    return base64.b64encode(data).decode()


class Writer:
    """Writes, and keeps its own account of what must be there: nothing expected is read back."""

    def __init__(self, node):
        self.node, self.items, self.absent, self.sessions = node, {}, set(), []
        self.effects = []  # Requests whose responses show what no read does.
        self.packs = False  # Whether the cluster version packs the keys of put_evictable.

    def ask(self, method, target, body=None, headers=None):
        reply = self.node.ask(
            method, target + ("&" if "?" in target else "?") + "timeout=30s", body, headers, 40
        )
        expect(reply.status < 300, f"{method} {target[:60]}: {reply.status} {reply.body[:200]}")
        return reply

    def note(self, key, value, index, expires=False, pin=False):
        old = self.items.get(key, {"create_index": index, "version": 0})
        self.items[key] = {
            "value": value,
            "index": index,
            "create_index": old["create_index"],
            "version": old["version"] + 1,
            "expires": expires,
            "pin": pin,
        }
        self.absent.discard(key)

    def gone(self, key):
        self.items.pop(key, None)
        self.absent.add(key)

    def put(self, key, value, query="", headers=None):
        reply = self.ask("PUT", path_of(key) + query, value, headers)
        index = int(reply.headers["ETag"].strip('"'))
        self.note(key, value, index, "ttl=" in query, "pin=true" in query)
        return reply

    def delete(self, key, headers=None):
        self.ask("DELETE", path_of(key), None, headers)
        self.gone(key)

    def every_kind(self, p, is_cache):
        for key, value in [
            (b"text", b"hello"),
            (b"empty", b""),
            ("grüße/世界".encode(), "Köln".encode()),
            (b"\x00\xff\x00 %+?#&/../", bytes(range(256))),
            (b"k" * (4096 - len(p)), b"longest key"),
            (b"medium", bytes(range(256)) * 4),
            (b"large", bytes(range(251)) * 400),
        ]:
            self.put(p + key, value)
        # These look like the stores' own keys, or sort at the ends.
        for key in [b"s", b"m", b"i", b"\x00", b"\xff\xff"]:
            self.put(key, p)
        first = self.put(p + b"changed", b"1", headers={"If-None-Match": "*"})
        self.put(p + b"changed", b"2", headers={"If-Match": first.headers["ETag"]})
        self.put(p + b"changed", b"3", headers={"If-Match": "*"})
        refused = self.node.ask("PUT", path_of(p + b"changed") + "?cas=1", b"never")
        expect(refused.status == 412, "a wrong cas is refused")
        self.delete(p + b"deleted", {"If-Match": self.put(p + b"deleted", b"x").headers["ETag"]})
        self.put(p + b"again", b"x"), self.delete(p + b"again"), self.put(p + b"again", b"y")
        for sequence in (1, 2):
            once = f"client-{p.decode().strip('/')}:{sequence}"
            reply = self.put(p + b"once", b"%d" % sequence, headers={"Idempotency-Key": once})
            self.sessions.append(
                {
                    "idempotency_key": once,
                    "key": text(p + b"once"),
                    "value": text(b"%d" % sequence),
                    "status": reply.status,
                    "etag": reply.headers["ETag"],
                }
            )
        if not is_cache:
            return
        self.put(p + b"expiring", b"later", f"?ttl={HOURS}h")
        self.put(p + b"touched", b"stays"), self.ask(
            "POST", path_of(p + b"touched") + f"?op=touch&ttl={HOURS}h"
        )
        self.items[p + b"touched"]["expires"] = True
        for total in (b"7", b"14"):
            reply = self.ask("POST", path_of(p + b"count") + "?op=incr&by=7")
            self.note(p + b"count", total, int(reply.headers["ETag"].strip('"')))
        name = p.decode()
        reply = self.ask(
            "POST",
            "/v1/batch",
            json.dumps(
                [
                    {"op": "put", "key": name + "batch/a", "value": "a"},
                    {"op": "get", "key": name + "text"},
                    {"op": "put", "key": name + "doomed/b", "value": "b"},
                    {"op": "delete", "key": name + "again"},
                ]
            ),
        )
        self.note(p + b"batch/a", b"a", int(reply.headers["X-Raft-Index"])), self.gone(p + b"again")
        self.ask("DELETE", f"/v1/kv?prefix={name}doomed/"), self.gone(p + b"doomed/b")
        self.put(p + b"expired", b"x", "?ttl=100ms"), self.gone(p + b"expired")
        wait_for(
            [self.node],
            lambda: self.node.ask("GET", path_of(p + b"expired")).status == 404,
            "expiry",
            20,
        )

    def pins(self, p):
        """Each way to get a pin, to keep it and to lose it. These keys would be evicted first."""
        ttl = f"ttl={HOURS // 2}h"
        for name in (b"pinned", b"kept", b"unpinned"):
            self.put(p + name, b"1", f"?{ttl}&pin=true")
        self.put(p + b"kept", b"2", "?ttl=keep"), self.put(p + b"unpinned", b"2")
        self.put(p + b"lock", b"held", "?ttl=60s&cas=0")
        self.ask("POST", path_of(p + b"lock") + f"?op=touch&{ttl}")
        for name in (b"kept", b"lock"):
            self.items[p + name]["pin"] = True

    def small_locks(self, p):
        """A longer ttl ends the default pin of a small lock, and no other pin."""
        for name, query in ((b"small-lock", ""), (b"firm-lock", "&pin=true"), (b"freed", "")):
            self.put(p + name, b"held", "?ttl=1h&cas=0" + query)
        self.items[p + b"small-lock"]["pin"] = True
        self.ask("POST", path_of(p + b"freed") + "?op=touch&ttl=1h&pin=false")
        self.put(p + b"no-lock", bytes(257), "?ttl=1h&cas=0")
        for name, pin in ((b"small-lock", False), (b"firm-lock", True)):
            path = path_of(p + name)
            self.effects += [{"request": f"POST {path}?op=touch&ttl=2h", "status": 200},
                             {"request": f"GET {path}", "status": 200, "pin": pin}]

    def claims(self, p):
        """One claim lasts, and each kind of deletion ends another."""
        for name, status in ((b"claimed", 201), (b"ended", 412), (b"cancelled/key", 412)):
            path = path_of(p + name)
            reply = self.node.ask("GET", path + "?timeout=30s", None, {"Prefer": "claim"})
            claim = int(reply.headers["X-KV-Claim"])
            self.effects.append({"request": f"PUT {path}?cas=0&claim={claim}", "status": status})
            self.gone(p + name)
        self.delete(p + b"ended")
        self.ask("DELETE", f"/v1/kv?prefix={p.decode()}cancelled/")

    def refusals(self):
        """Sessions whose answer was a refusal: the numbers of these outcomes have changed."""
        for method, query, status in (("DELETE", "&strict=true", 404), ("PUT", "&cas=0", 412)):
            once = f"refused-{status}:1"
            reply = self.node.ask(
                method, "/v1/kv/refused?timeout=30s" + query, b"", {"Idempotency-Key": once}
            )
            expect(reply.status == status, f"{method} is answered with {reply.status}")
            self.sessions.append(
                {
                    "idempotency_key": once,
                    "key": text(b"refused"),
                    "value": "",
                    "method": method,
                    "query": query,
                    "status": status,
                    "etag": reply.headers["ETag"],
                }
            )
            self.put(b"refused", method.encode())

    def remembered(self, once, method, key, value=b"", query="", token=None, target=None):
        """A write with an Idempotency-Key, whose whole response a retry must get again."""
        headers = {"Idempotency-Key": once, **bearer(token)}
        path = target or path_of(key)
        reply = self.ask(method, f"{path}?{query}" if query else path, value, headers)
        self.sessions.append(
            {
                "idempotency_key": once,
                "token": token,
                "method": method,
                "target": path,
                "query": query and "&" + query,
                "value": text(value),
                "status": reply.status,
                "etag": reply.headers["ETag"],
                "body": text(reply.body),
            }
        )
        return int(reply.headers["X-Raft-Index"])

    def fingerprints(self):
        """Each part of a request that enters its fingerprint, and each form of a key."""
        uuid = "0b7f6a52-3c1d-4e89-a0f4-5d2c9e817b63"
        index = self.remembered(uuid, "PUT", b"job", b"1", f"cas=0&ttl={HOURS}h")
        self.note(b"job", b"1", index, True)
        self.remembered('"order:4711"', "POST", b"job", query=f"op=touch&ttl={HOURS - 760}h")
        self.note(b"sum", b"5", self.remembered("adder:1", "POST", b"sum", query="op=incr&by=5"))
        operations = [
            {"op": "put", "key": "pair", "value": "2"},
            {"op": "get", "key": "sum"},
            {"op": "delete", "key": "never"},
        ]
        body = json.dumps(operations).encode()
        self.note(b"pair", b"2", self.remembered("adder:2", "POST", b"", body, target="/v1/batch"))

    def compare(self):
        verdict = self.ask("POST", "/v1/cluster/compare").json()["verdict"]
        expect(verdict == "equal", f"the replicas are {verdict}")

    def stored_bytes(self):
        return sum(
            (KEY_OVERHEAD + len(key)) * (1 + item["expires"]) + len(item["value"])
            - KEY_OVERHEAD * item.get("packed", False)
            for key, item in self.items.items()
        )

    def put_evictable(self, names, cost=COST):
        """Later keys expire earlier, so that the order of use differs from that of deadlines."""
        for name in names:
            key = b"order/" + name.encode()
            value = bytes(cost - 2 * (KEY_OVERHEAD + len(key)) + KEY_OVERHEAD * self.packs)
            self.put(key, value, f"?ttl={HOURS - len(self.items)}h")
            self.items[key]["packed"] = self.packs

    def put_permanent(self, key, cost):
        self.put(key, bytes(cost - KEY_OVERHEAD - len(key)))

    def misleading_delete(self):
        """In the format of c412ef1, aa8bf2e's command to delete this key deletes "victim"."""
        key = bytes(6) + b"\x06\x00" + bytes(4) + b"victim"
        self.put(b"victim", b"stays"), self.put(key, b"goes"), self.delete(key)

    def fill(self, entries, clients=40):
        """Deletes of an absent key: entries that leave nothing behind."""

        def client(_):
            connection = self.node.connect(40)
            for _ in range(entries // clients):
                connection.request("DELETE", "/v1/kv/f?timeout=30s")
                reply = connection.getresponse()
                expect(reply.status == 204 and not reply.read(), "filling")

        with concurrent.futures.ThreadPoolExecutor(clients) as pool:
            list(pool.map(client, range(clients)))

    def expected(self):
        keys = []
        for key, item in sorted(self.items.items()):
            value = item["value"]
            shown = (
                {"value": text(value)}
                if len(value) <= 256
                else {"value_bytes": len(value), "value_sha256": hashlib.sha256(value).hexdigest()}
            )
            keys.append(
                {
                    "key": text(key),
                    **shown,
                    "etag": f'"{item["index"]}"',
                    "create_index": item["create_index"],
                    "version": item["version"],
                    "expires": item["expires"],
                    "pin": item["pin"],
                }
            )
        return {
            "keys": keys,
            "absent": [text(key) for key in sorted(self.absent)],
            "sessions": self.sessions,
            "effects": self.effects,
        }


def pack(folder, archive):
    def plain(info):
        name = os.path.basename(info.name)
        if name == "reserve" or name == "LOG" or name.startswith("LOG.old"):
            return None
        info.uid = info.gid = info.mtime = 0
        info.uname = info.gname = ""
        return info

    with tarfile.open(archive, "w:xz", preset=4, format=tarfile.USTAR_FORMAT) as tar:
        for data in sorted(folder.glob("node-?")):
            tar.add(data, data.name, filter=plain)


def freeze(nodes, writer, status, path, release, stopped_by="SIGKILL", first_indexes=(), **more):
    """Kills the nodes that still run, packs their data, and writes what a check must find."""
    end_processes(nodes[0].folder)
    archive = path.with_suffix(".tar.xz")
    pack(nodes[0].folder, archive)
    members = [{"id": n.number, "http_port": n.port, "raft_port": n.port + 1} for n in nodes]
    for member, first in zip(members, first_indexes):
        member["first_index"] = first
    facts = {"release": release, "archive": archive.name, "cluster": status["cluster"],
             "stopped_by": stopped_by, "last_index_at_least": status["applied"], "nodes": members,
             **more, "encoding": "key and value are base64", **writer.expected()}
    path.with_suffix(".json").write_text(json.dumps(facts, indent=1) + "\n")
    print(f"{path.name}: {len(writer.items)} keys, {archive.stat().st_size} bytes", flush=True)


def make(binary, release, store, shape, port, backup_port, out):
    is_cache, compacted = release != "aa8bf2e", shape == "compacted"
    is_versioned = VERSIONS[release] >= 2
    flags = [f"--store={store}", "--election-timeout=2s"] + ["--max-data=64MiB"] * is_cache
    with scratch() as folder:
        nodes = nodes_at(binary, folder, port, 3)
        one, writer = nodes[0], Writer(nodes[0])
        flags += ["--snapshot-log-bytes=64KiB"] * compacted
        flags += ["--stop-budget=0"] * (VERSIONS[release] >= 6)
        wait_ready([one.start("--bootstrap", *flags, *["--priority=2"] * is_versioned)])
        wait_voters([one, nodes[1].start(f"--join={one.http}", *flags)])
        writer.every_kind(b"early/", is_cache)
        if is_versioned:
            writer.fingerprints()
        if VERSIONS[release] >= 5:
            writer.pins(b"early/")
        if VERSIONS[release] >= 6:
            writer.small_locks(b"early/"), writer.claims(b"early/")
        # More than a memtable: the log gets table files.
        for _ in range(0 if compacted else 18):
            writer.put(b"mebibyte", bytes(2**20))
        for _ in range(15 * compacted):
            writer.fill(1200)
            if one.status()["first_index"] > 200:
                break
        wait_voters([*nodes[:2], nodes[2].start(f"--join={one.http}", *flags)])
        writer.every_kind(b"late/", is_cache)
        if VERSIONS[release] >= 6:
            writer.small_locks(b"late/"), writer.claims(b"late/")
        if is_versioned:
            writer.compare()
        writer.delete(b"early/text"), writer.put(b"early/changed", b"4")
        status = one.status()
        wait_for(nodes, lambda: all(n.status()["applied"] >= status["applied"] for n in nodes),
                 "all have applied", 30)
        first = [n.status()["first_index"] for n in nodes]
        expect((first[0] > 200 and first[2] > 200) == compacted, f"first indexes {first}")
        facts = {"knows_synced_end": True} if VERSIONS[release] >= 3 else {}
        if is_cache and compacted:
            facts.update(backup=store + ".backup", backup_port=backup_port)
            (out / facts["backup"]).write_bytes(writer.ask("GET", "/v1/snapshot").body)
        codes = [node.stop(kill=compacted) for node in reversed(nodes)]
        expect(compacted or codes == [0, 0, 0], f"exit codes {codes}")
        freeze(nodes, writer, status, out / f"{store}-{shape}", release,
               "SIGKILL" if compacted else "SIGTERM", first, store=store, **facts)


def make_edges(binary, release, store, port, out):
    flags = [f"--store={store}", "--election-timeout=2s", "--snapshot-log-bytes=64KiB"]
    with scratch() as folder:
        nodes = nodes_at(binary, folder, port, 4)
        one, two, three, four = nodes
        writer = Writer(one)
        wait_ready([one.start("--bootstrap", *flags)])
        wait_voters([one, two.start(f"--join={one.http}", *flags)])
        wait_voters([one, two, three.start(f"--join={one.http}", *flags)])
        three.stop()
        writer.every_kind(b"early/", release != "aa8bf2e")
        writer.refusals()
        # Each of these makes a snapshot due, so the last one is of the last entry.
        for size in (2**18, 2**19, 2**20):
            writer.put(b"large", bytes(size))
            time.sleep(2)
        last = one.status()["applied"]
        wait_for(
            [three.start(*flags)], lambda: three.status()["applied"] >= last, "a snapshot", 30
        )
        expect(three.status()["first_index"] == last + 1, "node 3 has earlier entries")
        three.stop(kill=True)
        writer.misleading_delete()
        status, contact = one.status(), one.ask("POST", "/v1/cluster/join").body
        one.stop(kill=True), two.stop(kill=True)
        begin_to_join(four, one, contact, flags)
        freeze(nodes, writer, status, out / f"{store}-edges", release, store=store)


def write_eviction_order(writer, early, raise_version):
    """Fills the cache. Returns the keys that it must evict next, in the documented order."""
    # From half of the limit on, keys enter the queues.
    writer.put_permanent(b"ballast", MAX_DATA // 2 + COST - writer.stored_bytes())
    used, unused = ["touched", "read", "rewritten"], [f"new-{n}" for n in (3, 1, 4, 2, 6, 5, 8, 7)]
    writer.put_evictable([*reversed(used), *unused[:2]])
    raise_version()
    touch = f"POST /v1/kv/order/touched?op=touch&ttl={HOURS - 1760}h"
    for request in (touch, "GET /v1/kv/order/read"):
        index = int(writer.ask(*request.split()).headers["X-Raft-Index"])
        wait_for([writer.node], lambda: writer.node.status()["commit"] > index, "a read mark", 20)
    writer.put_evictable(["rewritten", *unused[2:]])
    # Keys in no queue go by their deadlines. New keys are a scan, so they go before the used ones.
    order = [b"order/" + name.encode() for name in (*reversed(early), *unused, *used)]
    writer.put_permanent(b"filling", MAX_DATA + COST // 2 - writer.stored_bytes())
    writer.gone(order[0])
    for key in order[1:]:  # Reading them by name would change the order.
        del writer.items[key]
    return [key.decode() for key in order[1:]]


def make_cache(binary, release, store, port, out):
    name, limit = f"{store}-cache", f"--max-data={MAX_DATA}B"
    if not (out / "tokens").exists():
        (out / "tokens").write_text(TOKENS)
    with scratch() as folder:
        node = Node(binary, folder, 1, port)
        writer, flags = Writer(node), [f"--store={store}", limit, node.use_tokens(out / "tokens")]

        def write_sessions(*names):
            # Tokens with other prefixes do not share an Idempotency-Key.
            for token, key in ((CI, b"ci/job"), (WEB, b"web/page"), (ADMIN, b"plain")):
                for once in names:
                    index = writer.remembered(once, "PUT", key, once.encode(), token=token)
                    writer.note(key, once.encode(), index)

        def raise_version():
            """The keys that are queued, and the sessions, stay as they are."""
            node.stop()
            wait_ready([node.start(*flags)])
            wait_for([node], lambda: node.status()["cluster_version"] == version, "a raise", 20)
            writer.packs = version >= 6
            write_sessions("client:2", "c07e4b")
            writer.pins(b"pins/")

        version = VERSIONS[release]
        wait_ready([node.start("--bootstrap", f"--hold-version={version - 1}", *flags)])
        wait_for([node], lambda: node.status()["bytes_max"] == MAX_DATA, "the limit is logged", 20)
        early = ["early-b", "early-c", "early-a", "early-d"]
        writer.put_evictable(early)
        write_sessions("client:1", "5b2d8e")
        order = write_eviction_order(writer, early, raise_version)
        (out / f"{name}.backup").write_bytes(writer.ask("GET", "/v1/snapshot").body)
        status = node.status()
        code = node.stop()
        expect(code == 0, f"exit code {code}")
        freeze([node], writer, status, out / name, release, "SIGTERM", store=store,
               backup=f"{name}.backup", backup_port=port + 2, flags=[limit], token_file="tokens",
               rights=[dict(zip(("token", "request", "status"), row)) for row in RIGHTS],
               eviction={"prefix": "order/", "cost_of_each": COST, "order": order})


def make_packed(binary, release, store, port, out, backup_port):
    name, limit, cost = f"{store}-packed", f"--max-data={MAX_DATA}B", COST // 4
    with scratch() as folder:
        node = Node(binary, folder, 1, port)
        writer = Writer(node)
        writer.packs = True
        wait_ready([node.start("--bootstrap", f"--store={store}", limit)])
        wait_for([node], lambda: node.status()["bytes_max"] == MAX_DATA, "the limit is logged", 20)
        names = [str(37 * number % 100) for number in range(100)]  # They are not used in order.
        writer.put_evictable(names, cost)
        # Segments become thin, and join their neighbours.
        kept = names[::5]
        for each in names:
            if each not in kept:
                writer.delete(b"order/" + each.encode())
        writer.absent.clear()
        ghost, *order = ["order/" + each for each in kept]
        writer.put_permanent(b"room", 2 * cost)
        writer.put_permanent(b"ballast", MAX_DATA + cost // 2 - writer.stored_bytes())
        writer.gone(ghost.encode())
        wait_for([node], lambda: node.status()["keys"] == len(writer.items), "an eviction", 20)
        writer.delete(b"room")
        for key in order:  # Reading them by name would change the order.
            del writer.items[key.encode()]
        facts = {"backup": f"{name}.backup", "backup_port": backup_port} if backup_port else {}
        if backup_port:
            (out / facts["backup"]).write_bytes(writer.ask("GET", "/v1/snapshot").body)
        status = node.status()
        code = node.stop()
        expect(code == 0, f"exit code {code}")
        # A key that returns after its eviction counts as used, so it outlasts a newer key.
        added = {key: cost - KEY_OVERHEAD - 2 * len(key) for key in (ghost, "order/new")}
        freeze([node], writer, status, out / name, release, "SIGTERM", store=store, flags=[limit],
               eviction={"prefix": "order/", "cost_of_each": cost, "added": added,
                         "order": [*order, "order/new", ghost]}, **facts)


def make_disputed(binary, release, port, out):
    name, right, wrong = "mixed-disputed", b"the right value", b"the wrong value"
    with scratch() as folder:
        nodes = nodes_at(binary, folder, port, 3)
        one, two, three = nodes
        members = "--members=" + ",".join(f"{node.number}={node.raft}" for node in nodes)
        kept = [members, "--election-timeout=2s"]
        flags, writer = [*kept, "--snapshot-log-bytes=64KiB"], Writer(two)

        def compare(verdict, copies):
            result = writer.ask("POST", "/v1/cluster/compare").json()
            expect((result["verdict"], result.get("copies")) == (verdict, copies), f"{result}")

        for node, store in zip(nodes, ("memory", "rocksdb", "memory")):
            node.start(f"--store={store}", *flags)
        wait_voters(nodes)
        three.stop()
        writer.every_kind(b"early/", True)
        writer.put(b"disputed", right)
        written = two.status()["last_index"]
        while one.status()["first_index"] <= written:
            writer.fill(1200)
        one.stop()
        one.falsify_snapshots(right, wrong)
        wait_ready([one.start(*flags), two])
        writer.ask("POST", "/v1/cluster/leader", '{"to":1}')
        compare("split", None)
        wait_ready([three.start(*flags)])
        compare("split", [3])
        writer.fingerprints()
        status = two.status()
        values = [value.decode() for value in (wrong, right, wrong)]
        freeze(nodes, writer, status, out / name, release, flags=kept,
               split={"key": "disputed", "values": values, "copies": [3], "trusted": 2})


def overfill(writer, value):
    """Pipelines more writes than fit, so that the node proposes them before its store is full.

    Each key is also the name of its write's session. Returns the keys that were refused.
    """
    keys = [b"burst-%d" % number for number in range(32)]
    head = b"PUT /v1/kv/%s HTTP/1.1\r\nHost: localhost\r\nIdempotency-Key: %s:1\r\n"
    head += b"Content-Length: %d\r\n\r\n" % len(value)
    last = b"GET /livez HTTP/1.0\r\n\r\n"
    with socket.create_connection((HOST, writer.node.port), 60) as connection:
        connection.sendall(b"".join(head % (key, key) + value for key in keys) + last)
        responses = connection.makefile("rb").read().split(b"HTTP/1.1 ")[1:]
    for key, response in zip(keys, responses):
        if response.startswith(b"201"):
            writer.note(key, value, int(re.search(rb'ETag: "(\d+)"', response)[1]))
        else:
            expect(response.startswith(b"507"), f"a write is answered with {response[:200]}")
            writer.gone(key)
    return [key for key in keys if key in writer.absent]


def make_full(binary, release, store, port, out):
    name, limit, value = f"{store}-full", f"--max-data={MAX_DATA}B", b"v" * 256
    with scratch() as folder:
        node = Node(binary, folder, 1, port)
        writer = Writer(node)
        wait_ready([node.start("--bootstrap", f"--store={store}", limit)])
        writer.put_permanent(b"ballast", MAX_DATA // 2)
        writer.put_permanent(b"filling", MAX_DATA // 2 - COST)
        wait_for([node], lambda: node.status()["bytes_max"] == MAX_DATA, "the limit is logged", 20)
        repeated, refused, *_ = overfill(writer, value)
        writer.delete(b"ballast")
        # Only a session that remembers the state machine's refusal rejects another request.
        for key in (repeated, refused):
            reply = node.ask("PUT", path_of(key), b"other", {"Idempotency-Key": key + b":1"})
            expect(reply.status == 422, f"another request is answered with {reply.status}")
        once = repeated.decode() + ":1"
        writer.note(repeated, value, writer.remembered(once, "PUT", repeated, value))
        (out / f"{name}.backup").write_bytes(writer.ask("GET", "/v1/snapshot").body)
        freeze([node], writer, node.status(), out / name, release, store=store,
               backup=f"{name}.backup", backup_port=port + 2, flags=[limit],
               refused={"key": refused.decode(), "value": value.decode()})


def make_dated(binary, release, store, port, out):
    name = f"{store}-dated"
    with scratch() as folder:
        node = Node(binary, folder, 1, port)
        writer = Writer(node)
        flags, facts = ["--bootstrap", f"--store={store}"], {}
        if VERSIONS[release] >= 6:
            # The session outlasts two days without a leader.
            start_programs_at(PAST - datetime.timedelta(2))
            wait_ready([node.start(*flags, **booted(DAY))])
            writer.note(b"sum", b"1", writer.remembered("paused", "POST", b"sum", query="op=incr"))
            node.stop(kill=True)
            facts = {"uptime": 3 * DAY, "seconds_left": {"login": DAY, "code": DAY}}
        start_programs_at(PAST)
        wait_ready([node.start(*flags, **booted(3 * DAY))])
        start_programs_at(FUTURE)
        writer.put(b"permanent", b"stays"), writer.put(b"lasting", b"stays", f"?ttl={HOURS}h")
        for key, query in ((b"login", "?ttl=24h"), (b"code", "?ttl=24h&pin=true")):
            writer.put(key, b"expires", query), writer.gone(key)
        (out / f"{name}.backup").write_bytes(writer.ask("GET", "/v1/snapshot").body)
        freeze([node], writer, node.status(), out / name, release, store=store,
               backup=f"{name}.backup", backup_port=port + 2, **facts)


def begin_to_join(node, member, contact, flags):
    """The node gets the answer that a member gave while it was up, and then reaches no member."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.send_response(200)
            self.send_header("Content-Length", str(len(contact)))
            self.end_headers()
            self.wfile.write(contact)

    identity = node.data / "identity"
    with http.server.HTTPServer((HOST, member.port), Handler) as server:
        node.start(f"--join={member.http}", *flags)
        server.handle_request()
    wait_for([node], lambda: member.raft.encode() in identity.read_bytes(), "it joins", 20)


def make_for_each_store(binary, release, shape):
    out, first_port = FIXTURES / release, FIRST_PORTS[release]
    out.mkdir(exist_ok=True)
    for at, store in enumerate(("memory", "rocksdb")):
        if not (out / f"{store}-{shape}.json").exists():
            port = first_port + 20 * at + 10 * (shape == "compacted")
            make(binary, release, store, shape, port, first_port + 48 + 10 * at, out)


def make_all(binary, library_user, groups_user, queue_user, release):
    out, first_port = FIXTURES / release, FIRST_PORTS[release]
    for shape in ("plain", "compacted"):
        make_for_each_store(binary, release, shape)
    for at, store in enumerate(("memory", "rocksdb")):
        edges_port = first_port + 40 + 10 * at
        if not (out / f"{store}-edges.json").exists():
            make_edges(binary, release, store, edges_port, out)
        if VERSIONS[release] >= 2 and not (out / f"{store}-cache.json").exists():
            make_cache(binary, release, store, first_port + 6 + 20 * at, out)
        if VERSIONS[release] >= 4 and not (out / f"{store}-full.json").exists():
            make_full(binary, release, store, first_port + 70 + 4 * at, out)
        if VERSIONS[release] >= 5 and not (out / f"{store}-dated.json").exists():
            make_dated(binary, release, store, first_port + 16 + 20 * at, out)
        if VERSIONS[release] >= 6 and not (out / f"{store}-packed.json").exists():
            backup_port = first_port + 68 if store == "memory" else None
            make_packed(binary, release, store, first_port + 66 + 12 * at, out, backup_port)
    if VERSIONS[release] >= 3 and not (out / "mixed-disputed.json").exists():
        make_disputed(binary, release, first_port + 60, out)
    for name, version, command in (
        ("library", 0, [library_user, "write"]),
        ("groups", 2, [groups_user, "write"]),
        ("marks", 3, [groups_user, "write-marks"]),
        ("copies", 6, [groups_user, "write-copies"]),
        ("queue", 6, [queue_user, "write"]),
    ):
        if VERSIONS[release] >= version and not (out / f"{name}.tar.xz").exists():
            start_programs_at(PAST if name == "queue" else FUTURE)
            with scratch() as folder:
                subprocess.run([*command, folder, str(library_port(release))], check=True)
                pack(folder, out / f"{name}.tar.xz")


def main(*arguments):
    with scratch() as folder:
        shim = folder / "date_shim.so"
        subprocess.run(["c++", "-shared", "-fPIC", FIXTURES.with_name("date_shim.cpp"), "-o", shim],
                       check=True)
        start_programs_at(FUTURE)
        os.environ["LD_PRELOAD"] = str(shim)
        if len(arguments) == 2:
            make_for_each_store(*arguments, "compacted")
        else:
            make_all(*arguments)


if __name__ == "__main__":
    if len(sys.argv) not in (3, 6):
        sys.exit(__doc__)
    main(*sys.argv[1:])
