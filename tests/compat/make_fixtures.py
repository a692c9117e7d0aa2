#!/usr/bin/env -S python3 -B
"""make_fixtures.py KVSERVER LIBRARY_USER RELEASE: freezes what that release stores.

Both programs are built with the release. Fixtures that exist in fixtures/RELEASE are left alone.
For each store there are three clusters:

plain      has no snapshot file and a log with table files, and was stopped in order
compacted  has snapshots, a shortened log and a member that began with a snapshot, and was killed
edges      has a member with a snapshot and no entry, and a node that has begun to join
"""
import base64
import concurrent.futures
import hashlib
import http.server
import json
import os
import pathlib
import subprocess
import sys
import tarfile
import tempfile
import time

from nodes import (FIXTURES, HOST, RELEASES, Node, expect, library_port, path_of, wait_for,
                   wait_ready, wait_voters)


def text(data):
    return base64.b64encode(data).decode()


class Writer:
    """Writes, and keeps its own account of what must be there: nothing expected is read back."""

    def __init__(self, node):
        self.node, self.items, self.absent, self.sessions = node, {}, set(), []

    def ask(self, method, target, body=None, headers=None):
        reply = self.node.ask(
            method, target + ("&" if "?" in target else "?") + "timeout=30s", body, headers, 40
        )
        expect(reply.status < 300, f"{method} {target[:60]}: {reply.status} {reply.body[:200]}")
        return reply

    def note(self, key, value, index, expires=False):
        old = self.items.get(key, {"create_index": index, "version": 0})
        self.items[key] = {
            "value": value,
            "index": index,
            "create_index": old["create_index"],
            "version": old["version"] + 1,
            "expires": expires,
        }
        self.absent.discard(key)

    def gone(self, key):
        self.items.pop(key, None)
        self.absent.add(key)

    def put(self, key, value, query="", headers=None):
        reply = self.ask("PUT", path_of(key) + query, value, headers)
        self.note(key, value, int(reply.headers["ETag"].strip('"')), "ttl=" in query)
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
        self.put(p + b"expiring", b"later", "?ttl=8760h")
        self.put(p + b"touched", b"stays"), self.ask(
            "POST", path_of(p + b"touched") + "?op=touch&ttl=8760h"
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
                }
            )
        return {
            "keys": keys,
            "absent": [text(key) for key in sorted(self.absent)],
            "sessions": self.sessions,
        }

    def save(self, facts, path):
        with open(path, "w") as file:
            json.dump(
                {**facts, "encoding": "key and value are base64", **self.expected()}, file, indent=1
            )
            file.write("\n")


def pack(folder, archive):
    def plain(info):
        name = os.path.basename(info.name)
        if name == "reserve" or name == "LOG" or name.startswith("LOG.old"):
            return None
        info.uid = info.gid = info.mtime = 0
        info.uname = info.gname = ""
        return info

    with tarfile.open(archive, "w:xz", preset=4, format=tarfile.USTAR_FORMAT) as tar:
        for data in sorted(pathlib.Path(folder).glob("node-?")):
            tar.add(data, data.name, filter=plain)


def make(binary, release, store, shape, port, out):
    is_cache, compacted = release != "aa8bf2e", shape == "compacted"
    flags = [f"--store={store}", "--election-timeout=2s"] + ["--max-data=64MiB"] * is_cache
    with tempfile.TemporaryDirectory() as folder:
        nodes = [Node(binary, folder, n, port + 2 * (n - 1)) for n in (1, 2, 3)]
        one, writer = nodes[0], Writer(nodes[0])
        flags += ["--snapshot-log-bytes=64KiB"] * compacted
        try:
            wait_ready([one.start("--bootstrap", *flags)])
            wait_voters([one, nodes[1].start(f"--join={one.http}", *flags)])
            writer.every_kind(b"early/", is_cache)
            # More than a memtable: the log gets table files.
            for _ in range(0 if compacted else 18):
                writer.put(b"mebibyte", bytes(2**20))
            for _ in range(15 * compacted):
                writer.fill(1200)
                if one.status()["first_index"] > 200:
                    break
            wait_voters([*nodes[:2], nodes[2].start(f"--join={one.http}", *flags)])
            writer.every_kind(b"late/", is_cache)
            writer.delete(b"early/text"), writer.put(b"early/changed", b"4")
            last = one.status()["applied"]
            wait_for(
                nodes,
                lambda: all(n.status()["applied"] >= last for n in nodes),
                "all have applied",
                30,
            )
            first = [n.status()["first_index"] for n in nodes]
            expect((first[0] > 200 and first[2] > 200) == compacted, f"first indexes {first}")
            cluster = one.status()["cluster"]
            name = f"{store}-{shape}"
            facts = {
                "release": release,
                "store": store,
                "archive": name + ".tar.xz",
                "cluster": cluster,
                "stopped_by": "SIGKILL" if compacted else "SIGTERM",
                "last_index_at_least": last,
                "nodes": [
                    {"id": n.number, "http_port": n.port, "raft_port": n.port + 1, "first_index": f}
                    for n, f in zip(nodes, first)
                ],
            }
            if is_cache and compacted:
                facts["backup"] = store + ".backup"
                with open(os.path.join(out, facts["backup"]), "wb") as file:
                    file.write(writer.ask("GET", "/v1/snapshot").body)
        finally:
            codes = [node.stop(kill=compacted) for node in reversed(nodes)]
        expect(compacted or codes == [0, 0, 0], f"exit codes {codes}")
        pack(folder, os.path.join(out, facts["archive"]))
    writer.save(facts, os.path.join(out, name + ".json"))
    print(
        name,
        "first indexes",
        first,
        "last",
        last,
        len(writer.items),
        "keys",
        os.path.getsize(os.path.join(out, facts["archive"])),
        "bytes",
        flush=True,
    )


def make_edges(binary, release, store, port, out):
    flags = [f"--store={store}", "--election-timeout=2s", "--snapshot-log-bytes=64KiB"]
    with tempfile.TemporaryDirectory() as folder:
        nodes = [Node(binary, folder, n, port + 2 * (n - 1)) for n in (1, 2, 3, 4)]
        one, two, three, four = nodes
        writer = Writer(one)
        try:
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
                [three.start(*flags)], lambda: three.status()["applied"] == last, "a snapshot", 30
            )
            expect(three.status()["first_index"] == last + 1, "node 3 has entries")
            three.stop(kill=True)
            writer.misleading_delete()
            status, contact = one.status(), one.ask("POST", "/v1/cluster/join").body
            one.stop(kill=True), two.stop(kill=True)
            begin_to_join(four, one, contact, flags)
        finally:
            for node in nodes:
                node.stop(kill=True)
        name = f"{store}-edges"
        pack(folder, os.path.join(out, name + ".tar.xz"))
    facts = {
        "release": release,
        "store": store,
        "archive": name + ".tar.xz",
        "cluster": status["cluster"],
        "stopped_by": "SIGKILL",
        "last_index_at_least": status["applied"],
        "nodes": [{"id": n.number, "http_port": n.port, "raft_port": n.port + 1} for n in nodes],
    }
    writer.save(facts, os.path.join(out, name + ".json"))


def begin_to_join(node, member, contact, flags):
    """The node gets the answer that a member gave while it was up, and then reaches no member."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.send_response(200)
            self.send_header("Content-Length", str(len(contact)))
            self.end_headers()
            self.wfile.write(contact)

    identity = pathlib.Path(node.folder, f"node-{node.number}", "identity")
    with http.server.HTTPServer((HOST, member.port), Handler) as server:
        node.start(f"--join={member.http}", *flags)
        server.handle_request()
    wait_for([node], lambda: member.raft.encode() in identity.read_bytes(), "it joins", 20)


def main(binary, library_user, release):
    out = FIXTURES / release
    out.mkdir(exist_ok=True)
    number = RELEASES.index(release)
    for at, store in enumerate(("memory", "rocksdb")):
        for offset, shape in ((0, "plain"), (10, "compacted")):
            if not (out / f"{store}-{shape}.json").exists():
                make(binary, release, store, shape, 24500 + 40 * number + 20 * at + offset, out)
        if not (out / f"{store}-edges.json").exists():
            make_edges(binary, release, store, 24900 + 20 * number + 10 * at, out)
    if not (out / "library.tar.xz").exists():
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run([library_user, "write", folder, str(library_port(release))], check=True)
            pack(folder, out / "library.tar.xz")


if __name__ == "__main__":
    main(*sys.argv[1:]) if len(sys.argv) == 4 else sys.exit(__doc__)
