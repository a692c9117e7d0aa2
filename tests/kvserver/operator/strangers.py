"""Catches clients without a token that take the memory or the places of those who have one, and
honest clients that suffer from the defence. Each case runs with and without I/O threads."""
import base64
import functools
import http.client
import select
import signal
import socket
import time

from cases import ADMIN, run, wait_logged, write
from rig.checks import PATIENCE, expect, wait_for
from rig.node import wait_ready
from rig.ports import HOST
from rig.process import environment

READER, LATER = "7b2e4d6f8a0c1e3f5a79", "c3d5e7f9a1b2c4d6e8f0"
TOKENS = f"admin {ADMIN}\nread {READER}\nanonymous read prefix=pub/\n"
DESCRIPTORS, PLACES = 256, 96
BODY = b"v" * 400_000
READ = "GET /v1/kv/pub/absent?consistency=stale"


def head(line, token=None, *fields, length=0):
    fields += (f"Authorization: Bearer {token}",) * bool(token)
    fields += (f"Content-Length: {length}",) * bool(length)
    return "\r\n".join([f"{line} HTTP/1.1", "Host: localhost", *fields, "", ""]).encode()


class Link:
    def __init__(self, node, data=b""):
        self.socket = socket.create_connection((HOST, node.port), PATIENCE)
        self.replies = self.socket.makefile("rb")
        self.socket.sendall(data)

    def gets(self, status, data=b""):
        self.socket.sendall(data)
        line = self.replies.readline()
        self.headers = http.client.parse_headers(self.replies)
        self.body = self.replies.read(int(self.headers.get("Content-Length", 0)))
        expect(line[9:12] == b"%d" % status, f"{line} {self.body[:300]} instead of {status}")
        return self

    def is_open(self):
        return not select.select([self.socket], [], [], 0)[0]

    def metric(self, name):
        page = self.gets(200, head("GET /metrics", ADMIN)).body.decode()
        return int(page.split(f"\n{name} ")[1].split()[0])


def on_each_server(*flags):
    def wrap(test):
        @functools.wraps(test)
        def case(node):
            node.token = ADMIN
            for threads in (0, 2):
                write(node, "tokens", TOKENS)
                node.launch(["prlimit", f"--nofile={DESCRIPTORS}", node.binary, *node.all_flags(),
                             "--bootstrap", f"--io-threads={threads}", *flags], env=environment())
                wait_ready([node])
                node.ask("PUT", "/v1/kv/a?timeout=1m", "old")
                test(node)
                expect(node.stop() == 0, node.ending())
        return case
    return wrap


with_tokens = on_each_server("--token-file=tokens")


def begin_upload(node, line, token):
    """Returns once the node has judged the head, and half of the body is on its way."""
    link = Link(node).gets(100, head(line, token, "Expect: 100-continue", length=2 * len(BODY)))
    link.socket.sendall(BODY)
    return link


def held_by_upload(node, line, token, status):
    goal = node.metric("kv_http_bytes_received_total") + len(BODY)
    link = begin_upload(node, line, token)
    wait_for([node], lambda: node.metric("kv_http_bytes_received_total") >= goal, "it reads", 60)
    held = node.metric("kv_http_body_bytes_inflight")
    link.gets(status, BODY)
    return held


def first_link(node):
    """An authorised connection, once the node has no other."""
    link = Link(node)
    wait_for([node], lambda: link.metric("kv_http_connections") == 1, "the others close", PATIENCE)
    return link


def grow_old(link):
    """Waits for more than a second on the node's coarse clock."""
    time.sleep(1.3)
    link.gets(404, head(READ))


@with_tokens
def test_a_body_that_will_not_be_used_takes_no_memory(node):
    for *request, status in [("PUT /v1/kv/a", None, 401), ("POST /v1/batch", "wrong", 401),
                             ("PUT /v1/kv/a", READER, 403), ("GET /livez", None, 200),
                             ("PUT /livez", ADMIN, 405), ("PUT /nowhere", None, 404),
                             ("OPTIONS /v1/batch", None, 204), (READ, None, 404)]:
        expect(held_by_upload(node, *request, status) == 0, f"{request} holds its body")
    expect(held_by_upload(node, "PUT http://localhost/v1/kv/a", ADMIN, 200), "a write is free")
    expect(node.ask("GET", "/v1/kv/a").body == 2 * BODY, "the value is cut")


@with_tokens
def test_a_refused_upload_gets_its_reply_in_order(node):
    put = functools.partial(head, "PUT /v1/kv/a")
    basic = "Authorization: Basic " + base64.b64encode(f"user:{ADMIN}".encode()).decode()
    link = Link(node).gets(401, put(length=len(BODY)) + BODY)
    expect("Basic" in str(link.headers), "the reply does not ask for credentials")
    link.gets(200, put(None, basic, length=len(BODY)) + BODY)
    hidden = head("DELETE /v1/kv/a", ADMIN)  # It is a body, and must not be taken for a request.
    chunks = b"%x\r\n%s\r\n0\r\n\r\n" % (len(hidden), hidden)
    link.socket.sendall(put(length=len(BODY)) + BODY + put(ADMIN, length=3) + b"new" +
                        put(READER, "Transfer-Encoding: chunked") + chunks +
                        put(length=len(hidden)) + hidden + head("GET /v1/kv/a", READER))
    expect(link.gets(401).gets(200).gets(403).gets(401).gets(200).body == b"new", "a wrong value")
    link.gets(413, put(length=2 << 20))


@with_tokens
def test_a_refused_upload_may_be_slow(node):
    link = Link(node, head("PUT /v1/kv/a", length=6 * 20_000))
    for _ in range(6):  # Longer than one period of the minimum rate.
        time.sleep(1)
        link.socket.sendall(BODY[:20_000])
    link.gets(401)


@with_tokens
def test_tokens_may_be_reloaded_during_an_upload(node):
    revoked, granted = (begin_upload(node, "PUT /v1/kv/a", token) for token in (ADMIN, LATER))
    reloads = node.logged().count("SIGHUP: files")
    write(node, "tokens", f"admin {LATER}\n")
    node.process.send_signal(signal.SIGHUP)
    wait_logged(node, "SIGHUP: files", reloads + 1)
    revoked.gets(401, BODY)
    expect(b'"applied":"no"' in granted.gets(503, BODY).body, "the client may not repeat it")
    expect(granted.gets(200, head("GET /v1/kv/a", LATER)).body == b"old", "a part was written")
    for _ in range(30):  # The I/O threads read the tokens while the strand replaces them.
        granted.socket.sendall(head("PUT /v1/kv/a?timeout=1m", LATER, length=3) + b"n")
        node.process.send_signal(signal.SIGHUP)
        revoked.gets(401, head("PUT /v1/kv/a", ADMIN, length=1) + b"x")
        granted.gets(200, b"ew")


@with_tokens
def test_connections_that_were_never_authorised_are_closed_first(node):
    honest, strangers = [first_link(node)], []
    honest += [Link(node).gets(404, head(READ, READER)) for _ in range(PLACES - 11)]
    for data, status in [(b"", 0), (b"G", 0), (head("GET /livez"), 200), (head(READ, "wrong"), 401),
                         (head("DELETE /v1/kv/a"), 401)]:
        strangers.append(Link(node).gets(status, data) if status else Link(node, data))
        honest.append(Link(node).gets(404, head(READ)))  # So one I/O thread has all strangers.
    grow_old(honest[0])
    expect(all(map(Link.is_open, strangers)), "a connection is closed without need")
    for oldest in strangers:
        honest.append(Link(node).gets(404, head(READ, ADMIN)))
        expect(all(map(Link.is_open, honest)), "an authorised connection is closed")
        wait_for([node], lambda: not oldest.is_open(), "the oldest stranger is closed", 5)
    Link(node).gets(404, head(READ))  # Now an idle connection gives way.


@with_tokens
def test_a_flood_of_young_connections_closes_none(node):
    honest = [first_link(node)] + [Link(node).gets(404, head(READ)) for _ in range(10)]
    grow_old(honest[0])
    begun = time.monotonic()
    young = [Link(node).gets(200, head("GET /livez")) for _ in range(PLACES - len(honest))]
    young += [Link(node).gets(200, head("GET /livez")) for _ in range(4)]
    expect(all(map(Link.is_open, young[:4])) or time.monotonic() - begun >= 1,
           "a connection is closed within its first second")
    expect(all(map(Link.is_open, honest)), "an authorised connection is closed")


@on_each_server()
def test_without_tokens_all_clients_are_equal(node):
    expect(held_by_upload(node, "PUT /v1/kv/a", None, 200), "a write is free")
    first = first_link(node)
    begun = [Link(node, b"G") for _ in range(PLACES - 3)]
    idle = [Link(node).gets(404, head(READ)) for _ in range(2)]
    grow_old(first)
    Link(node).gets(404, head(READ))
    expect(all(map(Link.is_open, begun)), "a request is cut")
    wait_for([node], lambda: not all(map(Link.is_open, idle)), "an idle connection is closed", 5)


run(globals())
