#!/usr/bin/env python3
"""Gives the same calls to every client, against three nodes with TLS and tokens."""
from __future__ import annotations

import argparse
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
from typing import Any, Callable, Iterator, NamedTuple
from urllib.parse import quote, unquote_to_bytes

from common import plain_environment, same
from front import Exchange, Front
from rig.checks import PATIENCE, Wrong, expect
from rig.cluster import Cluster
from rig.node import Reply, path_of
from rig.ports import HOST, take_ports
from rig.process import Process, scratch
from rig.tls import tls_flags

HERE = pathlib.Path(__file__).resolve().parent
DRIVERS = {"python": [sys.executable, "-B", HERE / "driver.py"],
           "javascript": ["node", HERE / "driver.mjs"], "shell": ["bash", HERE / "driver.sh"]}
ADMIN, SHOP = "9d1c5e0b7a3f4862c1d0", "5f1c9a7e3b6d2840a7e9"
ODD_KEYS = [b"a b+c", b"?#%&=;", b"%41", b"a//b/", b"./../x/..", "Köln/€".encode(), b"{a,b}[1-2]",
            b"\"'\\\n\t", b"\xff\xfe\x00", b"k" * 4000]


class Failure(NamedTuple):
    status: int
    code: str | None
    applied: str
    message: bytes


def decoded(word: str) -> Any:
    if word[0] == ":":
        return unquote_to_bytes(word[1:])
    return None if word == "-" else int(word) if word.lstrip("-").isdigit() else word


def encoded(word: object) -> str:
    return ":" + quote(word) if isinstance(word, bytes) else "-" if word is None else str(word)


def groups(words: list[Any], size: int) -> list[tuple[Any, ...]]:
    return list(zip(*[iter(words)] * size))


class Client:
    """One language's driver, with keys of its own under `prefix`."""

    def __init__(self, cluster: Cluster, name: str, command: list[Any], case: str) -> None:
        self.cluster, self.name, self.command = cluster, name, command
        self.prefix, self.ca = f"shop/{name}/{case}/".encode(), f"{cluster.folder}/node.pem"
        self.urls = [f"https://{node.http}" for node in cluster.nodes]
        self.driver, self.node = Process(cluster.folder, name), cluster.nodes[0]

    def start(self, **variables: str) -> None:
        self.stop()
        self.driver.launch(self.command, stdin=-1, stdout=-1, stderr=None, text=True,
                           env=plain_environment(self.cluster.folder, **variables))

    def stop(self) -> None:
        """A client must not keep its process alive at the end of the input."""
        if process := self.driver.process:
            process.stdin.close()
            same(process.wait(PATIENCE), 0)

    def open(self, *urls: str, patience: int = PATIENCE, **given: str | None) -> Any:
        settings = {"urls": ",".join(urls or self.urls), "ca": self.ca, "cert": None, "key": None,
                    "token": ADMIN, **given}
        return self.ask("open", patience, *(text and text.encode() for text in settings.values()))

    def ask(self, *words: object) -> Any:
        process = self.driver.process
        print(*map(encoded, words), file=process.stdin, flush=True)
        watchdog = threading.Timer(PATIENCE + 30, process.kill)
        watchdog.start()
        line = process.stdout.readline()
        watchdog.cancel()
        expect(line, f"the driver hangs or has ended at {words!r:.200}")
        kind, *answer = map(decoded, line.split())
        return answer if kind == "ok" else Failure(*answer)

    def __call__(self, call: str, key: bytes, *words: object) -> Any:
        return self.ask(call, self.prefix + key, *words)

    def direct(self, method: str, target: str, body: bytes | None = None) -> Reply:
        """Asks a node without the client, through elections."""
        headers = {} if method == "GET" else {"Idempotency-Key": os.urandom(16).hex()}
        replies = []

        def is_answered() -> bool:
            replies.append(self.node.ask(method, target, body, headers))
            return replies[-1].status < 500

        self.cluster.wait(is_answered, f"{method} {target} is answered")
        return replies[-1]

    def stored(self, key: bytes) -> Reply:
        return self.direct("GET", path_of(self.prefix + key))

    def ttl(self, key: bytes) -> float:
        return float(self.stored(key).headers.get("X-KV-TTL", 0))


def fails(answer: Any, status: int, code: str | None, applied: str, words: bytes = b"") -> None:
    expect(isinstance(answer, Failure), f"{answer!r:.600} instead of an error")
    same(answer[:3], (status, code, applied))
    expect(words in answer.message, f"{answer.message!r} lacks {words!r}")


def dead_url() -> str:
    return f"http://{HOST}:{take_ports(1)[0]}"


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
    for number, key in enumerate(ODD_KEYS):
        same(client("set", key, b"%d" % number, None), [])
        same((client.stored(key).body, client("get", key)), (b"%d" % number, [b"%d" % number]))
    if client.name != "shell":
        same(client("list", b"")[::3], sorted(client.prefix + key for key in ODD_KEYS))
        same(client("list", b"\xff")[:2], [client.prefix + b"\xff\xfe\x00", b"8"])


def counters_and_lifetimes(client: Client) -> None:
    same([client("incr", b"n", by, 3600) for by in (1, -3, 2**62)], [[1], [-2], [2**62 - 2]])
    same(client("set", b"word", b"text", 3600), [])
    expect(0 < client.ttl(b"n") <= 3600 and 0 < client.ttl(b"word") <= 3600, "no time to live")
    fails(client("incr", b"word", 1, None), 412, "precondition_failed", "no", b"no whole number")
    same([client("fill", b"page", value) for value in (b"a", b"b")], [[b"a"], [b"a"]])
    same(client.direct("GET", path_of(b"fill/" + client.prefix + b"page")).status, 404)


def compare_and_swap_and_touch(client: Client) -> None:
    same([client("entry", b"key"), client("touch", b"key", 60)], [[None], [0]])
    (first,) = client("cas", b"key", b"a", 0)
    same([client("cas", b"key", b"b", 0), client("entry", b"key")], [[None], [b"a", first]])
    (second,) = client("cas", b"key", b"\xff", first)
    same([client("cas", b"key", b"c", first), client("touch", b"key", 3600)], [[None], [1]])
    same(client("entry", b"key"), [b"\xff", second])
    expect(0 < client.ttl(b"key") <= 3600, "touch sets no time to live")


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


def lists_have_all_pages(client: Client) -> None:
    keys = [client.prefix + b"%04d" % number for number in range(1100)]
    for part in groups(keys, 110):
        puts = [{"op": "put", "key": key.decode(), "value": key.decode()} for key in part]
        same(client.direct("POST", "/v1/batch", json.dumps(puts).encode()).status, 200)
    listed = groups(client("list", b""), 3)
    same([entry[:2] for entry in listed], list(zip(keys, keys)))
    same([listed[-1][2], client("list", b"none")], [client("entry", b"1099")[1], []])


def settings_come_from_the_environment(client: Client) -> None:
    token_file = client.cluster.folder / f"{client.name}.token"
    token_file.write_text(ADMIN + "\n")
    bare = [node.http for node in client.cluster.nodes]
    for variables in ({"KV_URLS": ", ".join(client.urls), "KV_TOKEN_FILE": str(token_file)},
                      {"KV_URLS": " ".join(bare), "KV_TOKEN": ADMIN, "KV_TOKEN_FILE": "absent"}):
        client.start(KV_CA=client.ca, **variables)
        same(client.ask("open", PATIENCE, *[None] * 5), [])
        same(client("set", b"key", b"1", None), [])
    client.start(KV_URLS=dead_url(), KV_CA="absent", KV_TOKEN="wrong")
    same([client.open(), client("get", b"key")], [[], [b"1"]])


def bad_settings_are_refused(client: Client) -> None:
    for settings in ({"urls": dead_url().replace("http", "ftp")}, {"ca": "absent.pem"},
                     {"token": "a\r\nB: c"}, {"token": "admin " + ADMIN}, {"key": client.ca}):
        client.start()
        fails(client.open(patience=0, **settings) or client("get", b"key"), 0, None, "no")
    client.start(KV_TOKEN_FILE="absent.token")
    fails(client.open(token=None) or client("get", b"key"), 0, None, "no", b"absent.token")


def tls_is_verified(client: Client) -> None:
    by_name = client.urls[0].replace(HOST, "localhost")
    for settings in ({"ca": f"{client.cluster.folder}/other/node.pem"}, {"urls": by_name}):
        client.open(patience=1, **settings)
        fails(client("set", b"key", b"1", None), 0, None, "no")
    same(client.stored(b"key").status, 404)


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
    with Front(client.node) as front:
        client.open(front.url, token=SHOP)
        same([client("fill", b"page", value) for value in (b"a", b"b")], [[b"a"], [b"a"]])
        locks = [unquote_to_bytes(each.path) for each in front.requests if each.command == "POST"]
        expect(b"/v1/kv/fill/" + client.prefix + b"page?" in locks[0], f"it locks {locks}")
        expect(client.prefix + b"page.fill-lock?" in locks[-1], f"it locks {locks}")
    same(client.stored(b"page.fill-lock").status, 404)
    client.open(token=SHOP)
    fails(client.ask("set", b"other", b"1", None), 403, "forbidden", "no", b"begin with shop/")
    same(client("incr", b"n", 1, None), [1])
    if client.name != "shell":
        same(client("list", b"p")[:2], [client.prefix + b"page", b"a"])
        fails(client.ask("watch", b"other/", 1, 1), 403, "forbidden", "no")
    client.open(token=SHOP[::-1])  # It may only read.
    fails(client("fill", b"other", b"a"), 403, "forbidden", "no")


def a_lost_answer_is_counted_once(client: Client) -> None:
    with Front(client.node, Exchange.forward) as losing, Front(client.node) as whole:
        client.open(losing.url, whole.url)
        same([client("incr", b"n", 1, None) for _ in range(3)], [[1], [2], [3]])
        same(*(front.requests[0].headers["Idempotency-Key"] for front in (losing, whole)))
        keys = [each.headers["Idempotency-Key"] for each in whole.requests]
        if client.name != "shell" and len(keys) == 3:  # A slow node causes retries and new names.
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
    with Front(client.node, lambda each: each.refuse(507, "memory_full", "no")) as full, \
            Front(client.node, lambda each: each.refuse(504, "timeout", "unknown")) as late:
        client.open(full.url)
        fails(client("set", b"key", b"1", None), 507, "memory_full", "no", b"made up")
        client.open(late.url, full.url)
        fails(client("set", b"key", b"1", None), 507, "memory_full", "unknown")


def a_watch_resumes_where_it_was_cut(client: Client) -> None:
    a, b, c = (client.prefix + key for key in (b"a", b"\xff", b"c"))
    large = b"v" * 100_000
    (first,) = client("cas", b"a", large + b"middle" + large, 0)
    client.ask("batch", "put", b, b"\xfe", None, "put", c, b"second", None)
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
        expect(1 <= visits <= 1 + retries, f"{visits} visits of the silent node")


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
    counts = client.cluster.counts
    try:
        while not client.cluster.has_calmed:
            same(client("incr", b"n", 1, None), [counts[client.name] + 1])
            counts[client.name] += 1
            time.sleep(0.02)
        same(int(client.stored(b"n").body), counts[client.name])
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


Case = Callable[[Client], None]
BEYOND_THE_SHELL: list[Case] = [
    compare_and_swap_and_touch, batches_are_atomic, lists_have_all_pages,
    a_watch_resumes_where_it_was_cut, a_watch_reports_a_gap_and_continues]
TROUBLES = {a_hung_first_node_is_left_for_good: hung_first_node,
            acknowledged_increments_equal_the_counter: dying_leaders,
            without_a_majority_the_server_is_quoted: no_majority}
CASES: list[Case] = [
    values_arrive_unchanged, odd_keys_arrive_unchanged, counters_and_lifetimes, *BEYOND_THE_SHELL,
    settings_come_from_the_environment, bad_settings_are_refused, tls_is_verified,
    a_proxy_may_have_a_path_and_demand_a_certificate, a_token_may_have_one_prefix,
    a_lost_answer_is_counted_once, errors_say_whether_a_write_was_applied, *TROUBLES]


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
    parser.add_argument("--clients", nargs="+", metavar="NAME")
    parser.add_argument("--only", nargs="+", choices=[case.__name__ for case in CASES])
    options, has_failed = parser.parse_args(), False
    further = (word.split("=", 1) for word in options.drivers)
    drivers = {**DRIVERS, **{name: [os.path.abspath(program)] for name, program in further}}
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
            cluster.clients = [name for name in options.clients or drivers
                               if name != "shell" or case not in BEYOND_THE_SHELL]
            clients = [Client(cluster, name, drivers[name], str(CASES.index(case)))
                       for name in cluster.clients]
            with TROUBLES.get(case, contextlib.nullcontext)(cluster):
                faults = "".join(pool.map(run, itertools.repeat(case), clients))
            has_failed |= bool(faults)
            print(faults or f"{case.__name__}: passed with {', '.join(cluster.clients)} in "
                            f"{time.monotonic() - begun:.1f} s", flush=True)
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
