#!/usr/bin/env python3
"""Gives the same calls to every client, against three nodes with TLS and tokens."""
from __future__ import annotations

import argparse
import base64
import contextlib
import itertools
import json
import os
import pathlib
import signal
import socket
import ssl
import sys
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from typing import Iterator

import fill_cases
import lifetime_cases
import retry_cases
from common import run as run_program
from common import same
from driving import ADMIN, SHOP, Case, Client, Failure, dead_url, fails, groups, needs
from front import Exchange, Front
from rig.checks import PATIENCE, Wrong, expect
from rig.cluster import Cluster
from rig.node import path_of
from rig.ports import HOST
from rig.process import scratch
from rig.tls import tls_flags

HERE = pathlib.Path(__file__).resolve().parent
DRIVERS = {"python": [sys.executable, "-B", HERE / "driver.py"],
           "asyncio": [sys.executable, "-B", HERE / "driver.py", "--asyncio"],
           "javascript": ["node", HERE / "driver.mjs"], "shell": ["bash", HERE / "driver.sh"],
           "javascript-batching": ["node", HERE / "driver.mjs", "--batch-writes"]}
ODD_KEYS = [b"a b+c", b"?#%&=;", b"%41", b"a//b/", b"./../x/..", "Köln/€".encode(), b"{a,b}[1-2]",
            b"\"'\\\n\t", b"\xff\xfe\x00", b"k" * 4000]


def values_arrive_unchanged(client: Client) -> None:
    values = [b"", b"0", "Köln €".encode(), b"@file", b"-n", b" a\r\n\n", bytes(range(1, 256)),
              b"large" * 40_000]
    for value in values + [bytes(range(256))] * (client.name != "shell"):
        same(client("set", b"key", value, None), [])
        same((client.stored(b"key").body, client("get", b"key")), (value, [value]))
    same([client("delete", b"key"), client("delete", b"key")], [[], []])
    same(client("get", b"key"), [None])
    fails(client("set", b"key", b"x" * 300_000, None), 413, "too_large", "no")


def odd_keys_arrive_unchanged(client: Client) -> None:
    # No command line can hold a zero byte.
    keys = [key.replace(b"\0", b"\1") if client.name == "kvctl" else key for key in ODD_KEYS]
    for number, key in enumerate(keys):
        same(client("set", key, b"%d" % number, None), [])
        same((client.stored(key).body, client("get", key)), (b"%d" % number, [b"%d" % number]))
    if client.has("list"):
        same(client("list", b"")[::3], sorted(client.prefix + key for key in keys))
        same(client("list", b"\xff")[:2], [client.prefix + keys[8], b"8"])
    if client.has("many"):
        same(client.ask("many", *(client.prefix + key for key in keys)),
             [b"%d" % number for number in range(len(keys))])


def counters_and_lifetimes(client: Client) -> None:
    same([client("incr", b"n", by, 3600) for by in (1, -3, 2**62)], [[1], [-2], [2**62 - 2]])
    same(client("set", b"word", b"text", 3600), [])
    expect(0 < client.ttl(b"n") <= 3600 and 0 < client.ttl(b"word") <= 3600, "no time to live")
    fails(client("incr", b"word", 1, None), 412, "precondition_failed", "no", b"no whole number")


@needs("cas")
def compare_and_swap_and_touch(client: Client) -> None:
    same([client("entry", b"key"), client("touch", b"key", 60)], [[None], [0]])
    (first,) = client("cas", b"key", b"a", 0)
    same([client("cas", b"key", b"b", 0), client("entry", b"key")], [[None], [b"a", first]])
    (second,) = client("cas", b"key", b"\xff", first)
    same([client("cas", b"key", b"c", first), client("touch", b"key", 3600)], [[None], [1]])
    same(client("entry", b"key"), [b"\xff", second])
    expect(0 < client.ttl(b"key") <= 3600, "touch sets no time to live")


@needs("batch")
def batches_are_atomic(client: Client) -> None:
    a, b, c, d, n = (client.prefix + key for key in (b"a", b"\xff", b"c", b"d", b"n"))
    same(client.ask("batch", "put", a, b"\x00\xfe", 0, "put", b, b"", None, "put", c, b"c", None),
         ["created", None] * 3)
    fails(client.ask("batch", "put", d, b"d", None, "put", a, b"x", 0),
          412, "precondition_failed", "no", b"operation 1")
    answer = client.ask("batch", "get", a, None, None, "touch", b, 3600, None, "get", d, None, None,
                        "delete", c, None, None, "incr", n, 5, None)
    same(groups(answer, 2), [("found", b"\x00\xfe"), ("found", b""), ("not_found", None),
                             ("deleted", None), ("found", b"5")])


def put_keys(client: Client, count: int) -> list[bytes]:
    """Each key is its own value."""
    keys = [client.prefix + b"%04d" % number for number in range(count)]
    for part in groups(keys, 110):
        puts = [{"op": "put", "key": key.decode(), "value": key.decode()} for key in part]
        same(client.direct("POST", "/v1/batch", json.dumps(puts).encode()).status, 200)
    return keys


@needs("list")
def lists_have_all_pages(client: Client) -> None:
    keys = put_keys(client, 1100)
    listed = groups(client("list", b""), 3)
    same([entry[:2] for entry in listed], list(zip(keys, keys)))
    same([listed[-1][2], client("list", b"none")], [client("entry", b"1099")[1], []])


@needs("many")
def many_keys_are_read_without_a_write(client: Client) -> None:
    keys, large = put_keys(client, 330), bytes(range(97, 123)) * 10_000
    absent = [client.prefix + b"\xff" * 1000 + b"%d" % number for number in range(12)]
    same(client("set", b"large", large, None), [])
    same(client("set", b"empty", b"", None), [])
    client.open(token=SHOP[::-1])  # It may only read.
    same(client.ask("many"), [])
    same(client.ask("many", *keys, *absent, keys[0], keys[0]),
         [*keys, *[None] * 12, keys[0], keys[0]])
    # These values exceed the 4 MiB of one answer.
    same(client.ask("many", *[client.prefix + b"large"] * 17, client.prefix + b"empty"),
         [*[large] * 17, b""])


@needs("many")
def many_values_arrive_in_both_formats(client: Client) -> None:
    def ignore_accept(exchange: Exchange) -> None:  # As a server of 0.14.0 does.
        del exchange.headers["Accept"]
        exchange.relay()

    values = [b"{", b"", bytes(range(256)) * 100, b"1 -1\n", "Köln".encode()]
    for number, value in enumerate(values):
        same(client("set", b"%d" % number, value, None), [])
    keys = [client.prefix + b"%d" % number for number in range(len(values) + 1)]
    with Front(client.node) as new, Front(client.node, ignore_accept) as old:
        for front in (new, old):
            client.open(front.url, timeout=PATIENCE)
            same(client.ask("many", *keys), [*values, None])
        same(new.requests[0].headers["Accept"], "application/vnd.kvserver.values")


@needs("many")
def a_malformed_reply_for_many_keys_is_no_value(client: Client) -> None:
    """The HTTP message is intact, as when a proxy has passed on a part of the body."""
    binary, text = b"2 -1 1\nabc", b'{"items":[{"value":"ab"},null,{"value_base64":"Yw=="}]}'
    cut = [whole[:length] for whole in (binary, text) for length in range(len(whole))]
    lines = [b"2 1", b"2 -1 1 0", b"2 -1 1 -1", b"2 -1 0", b"2 -1 2", b"2 -2 1", b"4 -2 1",
             b"2 -0 1", b"2 -01 1", b"2 - 1", b"2  1", b"2  -1 1", b" 2 -1 1", b"2 -1 1 ",
             b"2\t-1 1", b"2 -1 1\r", b"+2 -1 1", b"2.0 -1 1", b"0x2 -1 1", b"0_2 -1 1", b"2 x 1",
             b"", b"%d -1 1" % (2**32 + 2), b"%d 0 4" % (2**64 - 1), b"%d -1 1" % (2**64 + 2),
             b"9" * 5000 + b" -1 1"]
    items = [b"null", b"[null,null]", b"[null,null,null,null]", b"[null,{},null]", b"[null,1,null]"]
    wrong = [*cut, *(line + b"\nabc" for line in lines),
             *(b'{"items":%s}' % each for each in items),
             binary + b"\n", b"{}", b"[]", b"<html>\n</html>"]
    with Front(client.node, lambda exchange: exchange.answer(200, body)) as front:
        client.open(front.url, patience=0, timeout=PATIENCE)
        for body in wrong:
            answer = client.ask("many", b"a", b"b", b"c")
            expect(isinstance(answer, Failure), f"{body!r:.99} gives {answer}")
            fails(answer, 0, None, "no", b"3 keys is truncated or malformed")
        for body in (binary, text):
            same(client.ask("many", b"a", b"b", b"c"), [b"ab", None, b"c"])


@needs("remove", "clear")
def deletions_say_what_they_found(client: Client) -> None:
    put_keys(client, 330)
    same([client("remove", b"0000"), client("remove", b"0000")], [[1], [0]])
    same([client("set", key, b"", None) for key in (b"0\xff", b"1")], [[], []])
    client.open(token=SHOP, timeout=60)
    same([client("clear", b"0"), client("clear", b"0")], [[330], [0]])
    fails(client.ask("clear", b""), 0, None, "no")
    same(client("list", b"")[::3], [client.prefix + b"1"])
    client.open(client.urls[0] + "/wrong")
    fails(client("remove", b"1"), 404, "not_found", "no")


@needs("ttl")
def the_time_to_live_can_be_read(client: Client) -> None:
    same([client("set", b"brief", b"1", 3600), client("set", b"lasting", b"1", None)], [[], []])
    same([client("ttl", b"lasting"), client("ttl", b"absent")], [["forever"], [None]])
    expect(3_000_000 < client("ttl", b"brief")[0] <= 3_600_000, "a wrong time to live")


def settings_come_from_the_environment(client: Client) -> None:
    token_file = client.cluster.folder / f"{client.name}.token"
    token_file.write_bytes(f"\ufeff{ADMIN}\r\n".encode())
    bare = [node.http for node in client.cluster.nodes]
    for variables in ({"KV_URLS": ", ".join(client.urls), "KV_TOKEN_FILE": str(token_file)},
                      {"KV_URLS": " ".join(bare), "KV_TOKEN": ADMIN + "\n",
                       "KV_TOKEN_FILE": "absent"}):
        client.start(KV_CA=client.ca, **variables)
        same(client.ask("open", PATIENCE, *[None] * 6), [])
        same(client("set", b"key", b"1", None), [])
    client.start(KV_URLS=dead_url(), KV_CA="absent", KV_TOKEN="wrong")
    same([client.open(), client("get", b"key")], [[], [b"1"]])


def a_list_of_nodes_may_end_in_a_carriage_return(client: Client) -> None:
    client.start(KV_URLS=client.urls[0] + "\r", KV_CA=client.ca, KV_TOKEN=ADMIN)
    same([client.ask("open", PATIENCE, *[None] * 6), client("get", b"key")], [[], [None]])


@needs("rereading")
def a_token_file_may_be_rewritten(client: Client) -> None:
    file = client.cluster.folder / f"{client.name}.rewritten"
    file.write_text(ADMIN)
    client.start(KV_TOKEN_FILE=file.name)
    same([client.open(token=None), client("set", b"key", b"1", None)], [[], []])
    for begin_rewrite in (lambda: file.write_text(""), file.unlink):
        begin_rewrite()
        rewrite = threading.Timer(0.3, file.write_text, [ADMIN])
        rewrite.start()
        same(client("get", b"key"), [b"1"])
        rewrite.join()
    file.write_text("0000000000000000wrong")
    fails(client("get", b"key"), 401, "unauthorized", "no")


def a_wrong_path_is_no_miss(client: Client) -> None:
    client.open(client.urls[0] + "/v1")
    for ability, *call in [("get", "get", b"key"), ("cas", "entry", b"key"), ("ttl", "ttl", b"key"),
                           ("cas", "touch", b"key", 60), ("many", "many", b"key"),
                           ("get", "delete", b"key")]:
        if client.has(ability):
            # For a script, the status 404 of a read means that the key is absent.
            status = 0 if (client.name, call[0]) == ("shell", "get") else 404
            fails(client(*call), status, "not_found", "no", b"no such route")


def interim_replies_are_skipped(client: Client) -> None:
    def hint(exchange: Exchange) -> None:
        exchange.wfile.write(b"HTTP/1.1 103 Early Hints\r\nLink: </a.css>; rel=preload\r\n\r\n" * 2)
        exchange.relay()

    with Front(client.node, hint) as front:
        client.open(front.url)
        same([client("set", key, key, None) for key in (b"a", b"b")], [[], []])
        same([client("get", key) for key in (b"a", b"b", b"c")], [[b"a"], [b"b"], [None]])
        fails(client("incr", b"a", 1, None), 412, "precondition_failed", "no")
        if client.has("watch"):
            index = client("entry", b"b")[1]
            same(client("watch", b"b", index, 1), ["put", index, client.prefix + b"b", b"b"])


def a_reply_that_is_cut_is_no_value(client: Client) -> None:
    start = b'HTTP/1.1 200 OK\r\nX-Raft-Node: 1\r\nETag: "1"\r\n'
    whole = start + b"Content-Length: 2\r\n\r\nok"
    with Front(client.node, lambda exchange: exchange.wfile.write(reply)) as front:
        client.open(front.url, patience=0, timeout=PATIENCE)
        for reply in (whole[:length] for length in range(len(whole))):
            answer = client("get", b"key")
            expect(isinstance(answer, Failure) and answer.status == 0, f"{reply!r} gives {answer}")
        # A proxy may leave out the length, and close the connection after the body.
        for value in (b"", b"ok"):
            reply = start + b"\r\n" + value
            same(client("get", b"key"), [value])


def the_variables_for_proxies_are_ignored(client: Client) -> None:
    with Front(client.node, Exchange.bad_gateway) as proxy, Front(client.node) as plain:
        client.start(http_proxy=proxy.url, all_proxy=proxy.url)
        same([client.open(plain.url), client("get", b"key")], [[], [None]])
        same(proxy.requests, [])


def bad_settings_are_refused(client: Client) -> None:
    for settings in ({"urls": dead_url().replace("http", "ftp")}, {"ca": "absent.pem"},
                     {"token": "a\r\nB: c"}, {"token": "admin " + ADMIN}, {"key": client.ca}):
        client.start()
        fails(client.open(patience=0, **settings) or client("get", b"key"), 0, None, "no")
    client.start()
    # The C++ client leaves the check of its timeout to the server.
    refusal = (400, "bad_request") if client.name in ("cpp", "kvctl") else (0, None)
    fails(client.open(timeout=0) or client("get", b"key"), *refusal, "no", b"timeout")
    client.start(KV_TOKEN_FILE="absent.token")
    # kvctl does not print the name of a missing token file, since that may be the token itself.
    named = b"KV_TOKEN_FILE" if client.name == "kvctl" else b"absent.token"
    fails(client.open(token=None) or client("get", b"key"), 0, None, "no", named)


def a_secret_in_place_of_its_path_is_not_printed(client: Client) -> None:
    key = (client.cluster.folder / "node.key").read_text()
    for name, variables, settings in [
            (b"KV_TOKEN_FILE", {"KV_TOKEN_FILE": ADMIN}, {"token": None}),
            (b"KV_TOKEN_FILE", {"KV_TOKEN_FILE": f"/{ADMIN}/b="}, {"token": None}),
            (b"KV_KEY", {}, {"cert": client.ca, "key": key}), (b"KV_CERT", {}, {"cert": key}),
            (b"KV_CA", {"KV_TOKEN_FILE": ADMIN, "KV_TOKEN": ADMIN}, {"ca": key})]:
        client.start(**variables)
        answer = client.open(patience=0, **settings) or client("get", b"key")
        fails(answer, 0, None, "no", name)
        for secret in (ADMIN, key.splitlines()[1][:30]):
            expect(secret.encode() not in answer.message, f"{answer.message!r} has the secret")


def tls_is_verified(client: Client) -> None:
    by_name = client.urls[0].replace(HOST, "localhost")
    for settings in ({"ca": f"{client.cluster.folder}/other/node.pem"}, {"urls": by_name}):
        client.open(patience=1, **settings)
        fails(client("set", b"key", b"1", None), 0, None, "no")
    same(client.stored(b"key").status, 404)


def a_token_for_another_host_is_encrypted(client: Client) -> None:
    """0.0.0.0 is no loopback address, but Linux connects it to this host's listener."""
    with Front(client.node) as plain:
        port = plain.server_address[1]
        client.open(f"0.0.0.0:{port}", ca=None, patience=0)
        fails(client("get", b"key"), 0, None, "no")
        same(plain.requests, [])
        for address, token in [(f"http://0.0.0.0:{port}", ADMIN), (f"0.0.0.0:{port}", None),
                               (f"{HOST}:{port}", ADMIN), (f"localhost:{port}", ADMIN)]:
            client.open(address, ca=None, token=token, patience=0, timeout=PATIENCE)
            client("get", b"key")
            same((address, plain.requests[-1].headers["Authorization"]),
                 (address, token and f"Bearer {token}"))
            plain.requests.clear()


def an_intermediate_ca_is_trusted(client: Client) -> None:
    folder = client.cluster.folder / f"chain-{client.name}"
    folder.mkdir()
    for name, signer, extension in (("root", None, "keyUsage=keyCertSign"),
                                    ("ca", "root", "keyUsage=keyCertSign"),
                                    ("node", "ca", f"subjectAltName=IP:{HOST}")):
        run_program(folder, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                    "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}", "-addext",
                    extension, "-keyout", f"{name}.key", "-out", f"{name}.pem",
                    *(["-CA", f"{signer}.pem", "-CAkey", f"{signer}.key"] if signer else []))
    (folder / "both.pem").write_text("".join((folder / name).read_text()
                                             for name in ("ca.pem", "root.pem")))
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain(folder / "node.pem", folder / "node.key")
    with Front(client.node, tls=tls) as front:
        # Node.js 18 cannot end a chain at an intermediate CA.
        for name in ["both.pem"] + ["ca.pem"] * ("javascript" not in client.name):
            same([client.open(front.url, ca=f"{folder}/{name}"), client("get", b"key")],
                 [[], [None]])


def a_proxy_may_have_a_path_and_demand_a_certificate(client: Client) -> None:
    other = client.cluster.folder / "other"
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=other / "node.pem")
    tls.load_cert_chain(client.ca, client.cluster.folder / "node.key")
    tls.verify_mode = ssl.CERT_REQUIRED
    with Front(client.node, path="/kv", tls=tls) as front:
        client.open(front.url, patience=0)
        fails(client("get", b"key"), 0, None, "no")
        client.open(front.url + "/", cert=f"{other}/node.pem", key=f"{other}/node.key")
        same(client("incr", b"key", 1, None), [1])
        client.start(KV_CERT=f"{other}/node.pem", KV_KEY=f"{other}/node.key")
        same([client.open(front.url), client("get", b"key")], [[], [b"1"]])
        expect(all(each.path.startswith("/kv/v1/kv/") for each in front.requests), "a wrong path")
    client.open(client.urls[0] + "/wrong")
    fails(client("set", b"key", b"2", None), 404, "not_found", "no")


def a_token_may_have_one_prefix(client: Client) -> None:
    client.open(token="0000000000000000wrong")
    fails(client("get", b"key"), 401, "unauthorized", "no")
    client.open(token=SHOP)
    fails(client.ask("set", b"other", b"1", None), 403, "forbidden", "no", b"begin with shop/")
    same(client("incr", b"n", 1, None), [1])
    if client.has("list"):
        same(client("list", b"n")[:2], [client.prefix + b"n", b"1"])
        fails(client.ask("watch", b"other/", 1, 1), 403, "forbidden", "no")


def a_lost_answer_is_counted_once(client: Client) -> None:
    keys = []

    def lose_the_first(exchange: Exchange) -> None:
        keys.append(exchange.headers["Idempotency-Key"])
        exchange.forward() if len(keys) == 1 else exchange.relay()

    with Front(client.node, lose_the_first) as one, Front(client.node, lose_the_first) as other:
        client.open(one.url, other.url)
        same([client("incr", b"n", 1, None) for _ in range(3)], [[1], [2], [3]])
        same(keys.pop(0), keys[0])
        if client.has("sessions") and len(keys) == 3:  # A slow node causes retries.
            name, _, sequence = keys[1].rpartition(":")
            same(keys[2], f"{name}:{int(sequence) + 1}")


def errors_say_whether_a_write_was_applied(client: Client) -> None:
    client.open(dead_url(), patience=0)
    fails(client("set", b"key", b"1", None), 0, None, "no", HOST.encode())
    with Front(client.node, lambda exchange: None) as mute:
        client.open(mute.url, patience=0)
        fails(client("get", b"key"), 0, None, "no")
        answer = client("set", b"key", b"1", None)
        client.cluster.wait(lambda: mute.requests[-1].command == "PUT", "the write is sent")
        fails(answer, 0, None, "unknown")
    full = (507, "memory_full", "no")
    refusals = [full, (504, "timeout", "unknown"), full]
    with Front(client.node, lambda each: each.refuse(*refusals.pop(0))) as front:
        client.open(front.url, timeout=PATIENCE)
        fails(client("set", b"key", b"1", None), 507, "memory_full", "no", b"made up")
        fails(client("set", b"key", b"1", None), 507, "memory_full", "unknown")


@needs("watch")
def a_watch_resumes_where_it_was_cut(client: Client) -> None:
    a, b, c = (client.prefix + key for key in (b"a", b"\xff", b"c"))
    large = b"v" * 100_000
    (first,) = client("cas", b"a", large + b"middle" + large, 0)
    puts = [{"op": "put", "key_base64": base64.b64encode(b).decode(), "value_base64": "/g=="},
            {"op": "put", "key": c.decode(), "value": "second"}]
    client.direct("POST", "/v1/batch", json.dumps(puts).encode())
    second = client("entry", b"c")[1]
    third = int(client.direct("DELETE", path_of(a)).headers["X-Raft-Index"])
    events = [("put", first, a, large + b"middle" + large), ("put", second, b, b"\xfe"),
              ("put", second, c, b"second"), ("delete", third, a, None)]
    # Within an event, within the last event of a batch, and between the two events of that batch.
    cuts = [b"middle", b"second", b'"event":"put"}\n']

    def cut(exchange: Exchange) -> None:
        exchange.relay(cuts.pop(0) if cuts else None)

    with Front(client.node, cut) as one, Front(client.cluster.nodes[1], cut) as other:
        client.open(one.url, other.url)
        same(groups(client("watch", b"", first, 4), 4), events)
        same(cuts, [])
        expect(other.requests, "the watch does not move to the next node")


@needs("watch")
def a_watch_reports_a_gap_and_continues(client: Client) -> None:
    with ThreadPoolExecutor(1) as pool:
        answer = pool.submit(client, "watch", b"", 2**40, 2)
        while not answer.done():
            client.direct("PUT", path_of(client.prefix + b"key"), b"1")
            time.sleep(0.05)
    gap, put = groups(answer.result(), 4)
    same((gap[0], gap[2:], put[0], put[2:]),
         ("overflow", (None, None), "put", (client.prefix + b"key", b"1")))
    expect(gap[1] < put[1], "the watch does not continue after the gap")


@contextlib.contextmanager
def hung_first_node(cluster: Cluster) -> Iterator[None]:
    cluster.nodes[0].process.send_signal(signal.SIGSTOP)
    try:
        cluster.leadership(cluster.nodes[1:])
        yield
    finally:
        cluster.nodes[0].process.send_signal(signal.SIGCONT)


def a_hung_first_node_is_left_for_good(client: Client) -> None:
    same(client("incr", b"n", 1, None), [1])
    with socket.create_server((HOST, 0)) as silent, Front(client.cluster.nodes[1]) as good:
        client.open(f"http://{HOST}:{silent.getsockname()[1]}", good.url)
        same([client("incr", b"n", 1, None) for _ in range(5)], [[2], [3], [4], [5], [6]])
        silent.setblocking(False)
        with contextlib.suppress(BlockingIOError):
            for visits in itertools.count():
                silent.accept()[0].close()
        retries = len(good.requests) - 5  # Only a failure of the good node leads back.
        beginnings = 1 if client.has("memory") else 5
        expect(1 <= visits <= beginnings + retries, f"{visits} visits of the silent node")


@contextlib.contextmanager
def dying_leaders(cluster: Cluster) -> Iterator[None]:
    def kill_two() -> None:
        try:
            for _ in range(2):
                await_progress()
                leader = cluster.leader()
                leader.stop(kill=True)
                await_progress()
                leader.start()
                cluster.wait_ready()
        finally:
            cluster.has_calmed = True

    def await_progress() -> None:
        goals = {name: count + 3 for name, count in cluster.counts.items()}
        cluster.wait(lambda: all(cluster.counts.get(name, goal) >= goal
                                 for name, goal in goals.items()), "all clients count on")

    cluster.counts, cluster.has_calmed = dict.fromkeys(cluster.clients, 0), False
    with ThreadPoolExecutor(1) as pool:
        killing = pool.submit(kill_two)
        yield
        killing.result()


def acknowledged_increments_equal_the_counter(client: Client) -> None:
    counts, keys = client.cluster.counts, [b"a", b"b", b"c"] * client.has("sets")
    try:
        while not client.cluster.has_calmed:
            same(client("incr", b"n", 1, None), [counts[client.name] + 1])
            if keys:
                same(client.ask("sets", *(client.prefix + key for key in keys)), [])
            counts[client.name] += 1
            time.sleep(0.02)
        same(int(client.stored(b"n").body), counts[client.name])
        for key in keys:
            same(int(client.stored(key).headers["X-KV-Version"]), counts[client.name])
    finally:
        del counts[client.name]


@contextlib.contextmanager
def no_majority(cluster: Cluster) -> Iterator[None]:
    for node in cluster.nodes[1:]:
        node.stop(kill=True)
    cluster.wait(lambda: not cluster.nodes[0].status()["leader"], "no leader is known")
    yield


def without_a_majority_the_server_is_quoted(client: Client) -> None:
    with Front(client.node) as front:
        client.open(front.url, patience=0, token="0000000000000000wrong")
        client("get", b"key")
        client.cluster.wait(lambda: front.requests, "the request arrives")
        expect("timeout=2s" in front.requests[0].path, "the server waits longer than the client")
    client.open(patience=7)
    fails(client("get", b"key"), 503, "no_leader", "no", b"leader")


TROUBLES = {a_hung_first_node_is_left_for_good: hung_first_node,
            acknowledged_increments_equal_the_counter: dying_leaders,
            without_a_majority_the_server_is_quoted: no_majority}
CASES: list[Case] = [
    values_arrive_unchanged, odd_keys_arrive_unchanged, counters_and_lifetimes,
    compare_and_swap_and_touch, batches_are_atomic, lists_have_all_pages,
    many_keys_are_read_without_a_write, deletions_say_what_they_found, the_time_to_live_can_be_read,
    many_values_arrive_in_both_formats, a_malformed_reply_for_many_keys_is_no_value,
    a_watch_resumes_where_it_was_cut, a_watch_reports_a_gap_and_continues,
    settings_come_from_the_environment, the_variables_for_proxies_are_ignored,
    a_list_of_nodes_may_end_in_a_carriage_return, a_token_file_may_be_rewritten,
    a_wrong_path_is_no_miss, interim_replies_are_skipped, a_reply_that_is_cut_is_no_value,
    a_secret_in_place_of_its_path_is_not_printed,
    bad_settings_are_refused, tls_is_verified, an_intermediate_ca_is_trusted,
    a_proxy_may_have_a_path_and_demand_a_certificate, a_token_may_have_one_prefix,
    a_lost_answer_is_counted_once, errors_say_whether_a_write_was_applied,
    a_token_for_another_host_is_encrypted,
    *lifetime_cases.CASES, *fill_cases.CASES, *retry_cases.CASES, *TROUBLES]


def run(case: Case, client: Client) -> str:
    """Returns what went wrong."""
    try:
        client.start()
        same(client.open(), [])
        case(client)
        client.stop()
        return ""
    except Exception:
        client.driver.stop(kill=True)
        return f"{case.__name__}: FAILED with {client.name}\n{traceback.format_exc()}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kvserver")
    parser.add_argument("drivers", nargs="*", metavar="NAME=PROGRAM")
    parser.add_argument("--kvctl", metavar="PROGRAM")
    parser.add_argument("--clients", nargs="+", metavar="NAME")
    parser.add_argument("--only", nargs="+", choices=[case.__name__ for case in CASES])
    options, has_failed = parser.parse_args(), False
    further = (word.split("=", 1) for word in options.drivers)
    drivers = {**DRIVERS, **{name: [os.path.abspath(program)] for name, program in further}}
    if options.kvctl:
        drivers["kvctl"] = [sys.executable, "-B", HERE / "driver_kvctl.py",
                            os.path.abspath(options.kvctl)]
    if unknown := set(options.clients or ()) - set(drivers):
        raise Wrong(f"no driver for {unknown}")
    with scratch() as folder, ThreadPoolExecutor(len(drivers)) as pool:
        (folder / "other").mkdir()
        tls_flags(folder / "other")
        (folder / "tokens").touch(0o600)
        (folder / "tokens").write_text(
            f"admin {ADMIN}\nwrite {SHOP} prefix=shop/\nread {SHOP[::-1]} prefix=shop/\n")
        cluster = Cluster(options.kvserver, folder,
                          [*tls_flags(folder), "--token-file=tokens", "--max-value=256KiB"])
        members = ",".join(f"{node.number}={node.raft}" for node in cluster.nodes)
        for node in cluster.nodes:
            node.token = ADMIN
            node.flags.append(f"--members={members}")
            node.start()
        cluster.wait_ready()
        for case in CASES:
            if options.only and case.__name__ not in options.only:
                continue
            begun = time.monotonic()
            clients = [Client(cluster, name, drivers[name], str(CASES.index(case)))
                       for name in options.clients or drivers]
            clients = [each for each in clients if all(map(each.has, getattr(case, "needs", ())))]
            cluster.clients = [each.name for each in clients]
            with TROUBLES.get(case, contextlib.nullcontext)(cluster):
                faults = "".join(pool.map(run, itertools.repeat(case), clients))
            has_failed |= bool(faults)
            print(faults or f"{case.__name__}: passed with {', '.join(cluster.clients)} in "
                            f"{time.monotonic() - begun:.1f} s", flush=True)
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
