"""The conformance suite's cases for nodes, retries and concurrent calls.

A case that shows a short wait sets a `timeout` of minutes, so that a busy machine cannot blur the
difference from a full one.
"""
from __future__ import annotations

import contextlib
import itertools
import socket
import threading
import time
from typing import Iterator

from common import same
from driving import SHOP, Case, Client, Failure, fails, groups, needs
from front import Exchange, Front
from rig.checks import PATIENCE, expect
from rig.node import path_of
from rig.ports import HOST

CALLS_MAX = 64


def name_of(exchange: Exchange) -> str:
    return exchange.headers["Idempotency-Key"].rpartition(":")[0]


def answer_one(exchange: Exchange) -> None:
    exchange.answer(200, b"1", keep_alive=True)


@contextlib.contextmanager
def within(seconds: float) -> Iterator[None]:
    begun = time.monotonic()
    yield
    expect(time.monotonic() - begun < seconds, f"it takes more than {seconds} s")


@contextlib.contextmanager
def silent_url(drops_connections: bool = False) -> Iterator[str]:
    """Linux drops connection attempts while the queue of a listening socket is full."""
    with socket.create_server((HOST, 0), backlog=0 if drops_connections else 128) as silent, \
            socket.create_connection(silent.getsockname()):
        yield f"http://{HOST}:{silent.getsockname()[1]}"


def a_bad_gateway_is_retried(client: Client) -> None:
    def lose_the_answer(exchange: Exchange) -> None:
        exchange.forward()
        exchange.bad_gateway()

    with Front(client.node, lose_the_answer) as proxy, Front(client.node) as good:
        client.open(proxy.url, good.url)
        same([client("incr", b"n", 1, None), client("get", b"n")], [[1], [b"1"]])
        client.open(proxy.url, patience=0, timeout=PATIENCE)
        fails(client("incr", b"n", 1, None), 502, None, "unknown")


def an_error_of_the_caller_keeps_the_node(client: Client) -> None:
    refusals = [(400, "bad_request"), (401, "unauthorized"), (413, "too_large"),
                (507, "memory_full")]

    def serve(exchange: Exchange) -> None:
        if exchange.command == "PUT":
            exchange.refuse(*refusals[int(exchange.body)], "no")
        else:
            answer_one(exchange)

    with Front(client.node, serve) as first, Front(client.node, serve) as second:
        client.open(first.url, second.url, patience=0, timeout=PATIENCE)
        same(client("incr", b"n", 1, None), [1])
        for number, refusal in enumerate(refusals):
            fails(client("set", b"key", b"%d" % number, None), *refusal, "no")
            same(client("incr", b"n", 1, None), [1])
        same(second.requests, [])
        if client.has("sessions"):
            same(len(set(map(name_of, first.requests))), 1)


@needs("sessions")
def a_closed_idle_connection_keeps_the_node(client: Client) -> None:
    """The node closes one connection after its answer, and the next as a request arrives."""
    is_closed = threading.Event()

    def answer_and_close(exchange: Exchange) -> None:
        answer_one(exchange)
        exchange.connection.shutdown(socket.SHUT_RDWR)
        is_closed.set()

    steps = [answer_and_close, answer_one, lambda exchange: None, answer_one]
    with Front(client.node, lambda exchange: steps.pop(0)(exchange)) as first, \
            Front(client.node, answer_one) as second:
        client.open(first.url, second.url, patience=0, timeout=PATIENCE)
        for _ in range(3):
            same(client("incr", b"n", 1, None), [1])
            expect(is_closed.wait(PATIENCE), "the connection stays open")
        same((steps, second.requests), ([], []))
        same(*(each.headers["Idempotency-Key"] for each in first.requests[-2:]))


@needs("burst")
def a_retry_avoids_connections_that_went_silent_together(client: Client) -> None:
    """A firewall forgets the open connections, and passes new ones."""
    all_are_open, forgotten, lost = threading.Event(), set(), []

    def serve(exchange: Exchange) -> None:
        if exchange.client_address in forgotten:
            lost.append(exchange.path)
            exchange.rfile.read()
            return
        if len(front.requests) >= 8:
            all_are_open.set()
        all_are_open.wait(PATIENCE)
        answer_one(exchange)

    with Front(client.node, serve) as front:
        client.open(front.url, timeout=2)
        same(client("burst", b"n", 8), [1] * 8)
        forgotten.update(each.client_address for each in front.requests)
        same([client("incr", b"n", 1, None) for _ in range(3)], [[1]] * 3)
        same(len(lost), 1)


@needs("burst")
def a_call_tries_one_dead_connection_for_each_node(client: Client) -> None:
    """Both nodes have served a burst. A firewall then forgets the connections, and a node dies."""
    all_are_open, served, forgotten, lost = threading.Event(), [], set(), []

    def serve(exchange: Exchange) -> None:
        if exchange.connection in forgotten:
            lost.append(exchange.server.url)
        elif exchange.server is healthy:
            served.append(exchange.path)
            if len(served) >= 8:
                all_are_open.set()
            all_are_open.wait(PATIENCE)
            answer_one(exchange)
        elif not forgotten:
            exchange.answer(503, b"", keep_alive=True)

    with Front(client.node, serve) as first, Front(client.node, serve) as second:
        client.open(first.url, second.url, timeout=PATIENCE)
        for healthy in (first, second):
            served.clear()
            all_are_open.clear()
            same(client("burst", b"n", 8), [1] * 8)
        forgotten.update(each.connection for each in first.requests + second.requests)
        healthy = first
        same(client("get", b"n"), [b"1"])
        same(sorted(lost), sorted(set(lost)))


@needs("sessions")
def a_forgotten_name_is_replaced(client: Client) -> None:
    steps = [answer_one, lambda each: each.refuse(409, "session_expired", "unknown"), answer_one]
    with Front(client.node, lambda exchange: steps.pop(0)(exchange)) as front:
        client.open(front.url, patience=0, timeout=PATIENCE)
        same([client("incr", b"n", 1, None) for _ in range(2)], [[1], [1]])
        same(len(front.openings), 2)
        expect(name_of(front.requests[1]) != name_of(front.requests[2]), "it keeps the name")


def only_a_write_that_changes_nothing_has_number_one(client: Client) -> None:
    """The cluster executes number 1 of a name that it has forgotten, however late it arrives."""
    def lose_the_first_answer(exchange: Exchange) -> None:
        exchange.forward() if len(front.openings) == 1 else exchange.relay()

    same(client.direct("PUT", path_of(client.prefix + b"n"), b"5").status, 201)
    with Front(client.node, lose_the_first_answer, serves_openings=True) as front:
        client.open(front.url, token=SHOP, timeout=PATIENCE)
        same([client("incr", b"n", 1, None) for _ in range(3)], [[6], [7], [8]])
        opened = [each.headers["Idempotency-Key"].rpartition(":") for each in front.openings]
        same({number for _, _, number in opened}, {"1"})
        same([len(opened), len(set(opened))], [2 if client.has("sessions") else 4] * 2)
        for write in front.requests:
            name, _, number = write.headers["Idempotency-Key"].rpartition(":")
            expect(int(number) > 1 and (name, ":", "1") in opened[1:], "its name is not open")
        same(len(front.requests), 3)
        if client.has("batch"):
            client.open(front.url, token=SHOP, timeout=PATIENCE)
            same(client.ask("batch", "incr", client.prefix + b"n", 1, None), ["found", b"9"])
            same(front.requests[-1].headers["Idempotency-Key"], name_of(front.openings[-1]) + ":2")


def a_write_that_may_be_applied_keeps_its_name(client: Client) -> None:
    steps = [Exchange.bad_gateway, lambda each: each.refuse(409, "session_expired", "unknown")]
    with Front(client.node, lambda exchange: steps.pop(0)(exchange)) as front:
        client.open(front.url, timeout=PATIENCE)
        fails(client("incr", b"n", 1, None), 409, "session_expired", "unknown")
        same(*(each.headers["Idempotency-Key"] for each in front.requests))


def a_failed_opening_applies_nothing(client: Client) -> None:
    with Front(client.node, Exchange.bad_gateway, serves_openings=True) as front:
        client.open(front.url, patience=0, timeout=PATIENCE)
        fails(client("set", b"key", b"1", None), 502, None, "no")
        same([each for each in front.requests if each.command == "PUT"], [])


def only_a_kvserver_gives_a_result(client: Client) -> None:
    def answer_as_a_web_server(exchange: Exchange) -> None:
        exchange.begin(status, {"Content-Length": "1", "ETag": '"1"'})
        exchange.wfile.write(b"" if exchange.command == "HEAD" else b"1")

    calls = [("get", "no", "get", b"key"), ("get", "unknown", "set", b"key", b"1", None),
             ("get", "unknown", "delete", b"key"), ("cas", "unknown", "cas", b"key", b"1", 0),
             ("cas", "unknown", "touch", b"key", 60), ("watch", "no", "watch", b"", 1, 1)]
    retries = client.name != "kvctl"  # kvctl refuses such an address as a wrong setting.
    with Front(client.node, answer_as_a_web_server) as foreign, Front(client.node) as good:
        for status in (200, 404, 410, 412) if retries else (200, 404):
            for ability, applied, *call in calls:
                if client.has(ability):
                    client.open(foreign.url, patience=0, timeout=PATIENCE)
                    expect(isinstance(answer := client(*call), Failure), f"it gives {answer}")
                    if retries:
                        fails(answer, 0, None, applied, b"kvserver")
            if retries:
                client.open(foreign.url, good.url)
                same(client("incr", b"%d" % status, 7, None), [7])


def a_deadline_may_be_below_a_second(client: Client) -> None:
    with Front(client.node, lambda exchange: exchange.rfile.read()) as hung:
        client.open(hung.url, patience=0, timeout=0.05)
        with within(30):  # Each call would take more than a second otherwise.
            for _ in range(30):
                fails(client("get", b"key"), 0, None, "no")
        client.cluster.wait(lambda: hung.requests, "a request arrives")
        expect("timeout=50ms" in hung.requests[0].path, f"it asks for {hung.requests[0].path}")


@needs("poll")
def a_long_poll_outlasts_the_timeout(client: Client) -> None:
    def answer_late(exchange: Exchange) -> None:
        time.sleep(3.5)
        answer_one(exchange)

    with Front(client.node, answer_late) as front:
        client.open(front.url, patience=0)
        same(client("poll", b"key", 1, 60), [b"1"])


def a_silent_first_node_costs_little(client: Client) -> None:
    for drops_connections in (False, True):
        with silent_url(drops_connections) as silent, Front(client.node, answer_one) as good:
            client.open(silent, good.url, timeout=120)
            with within(60):
                same(client("incr", b"n", 1, None), [1])
            expect("timeout=120s" in good.requests[0].path, "the second attempt is short too")


def a_slow_cluster_is_served(client: Client) -> None:
    """Only its writes are slow, as with a slow disk."""
    def answer_slowly(exchange: Exchange) -> None:
        time.sleep(0 if exchange.command == "GET" else 1.2)
        answer_one(exchange)

    with Front(client.node, answer_slowly) as one, Front(client.node, answer_slowly) as other:
        client.open(one.url, other.url, patience=1.1, timeout=PATIENCE)
        for _ in range(3):
            same([client("incr", b"n", 1, None), client("get", b"n")], [[1], [b"1"]])
        paths = [each.path for each in one.requests + other.requests if each.command == "POST"]
        short = sum("timeout=800ms" in path for path in paths)
        expect(len(paths) - short <= 3 and short <= (1 if client.has("memory") else 3), paths)


def a_large_upload_is_not_cut_short(client: Client) -> None:
    """On a slow link, the rest of an abandoned upload would also hold up the next attempt."""
    with Front(client.node, answer_one) as one, Front(client.node, answer_one) as other:
        client.open(one.url, other.url, timeout=120)
        same(client("set", b"key", b"v" * (64 * 1024 + 1), None), [])
        paths = [each.path for each in one.requests + other.requests]
        same(["timeout=120s" in path for path in paths], [True])


@needs("watch")
def a_watch_outlasts_an_outage(client: Client) -> None:
    path = path_of(client.prefix + b"key")
    indexes = [int(client.direct("PUT", path, value).headers["X-Raft-Index"])
               for value in (b"first", b"second")]
    outage_ends = []

    def serve(exchange: Exchange) -> None:
        if exchange.path.startswith("/version"):  # kvctl asks this before it watches.
            exchange.relay()
        elif not outage_ends:
            exchange.relay(cut_after=b"second")
            outage_ends.append(time.monotonic() + 11)  # Longer than the default patience.
        elif time.monotonic() < outage_ends[0]:
            exchange.bad_gateway()
        else:
            exchange.relay()

    with Front(client.node, serve) as front:
        client.open(front.url, patience=None, timeout=PATIENCE)
        same([event[1] for event in groups(client("watch", b"", indexes[0], 2), 4)], indexes)
    steps = [lambda exchange: exchange.relay(cut_after=b"second")]

    def fail_for_good(exchange: Exchange) -> None:
        is_first_watch = steps and not exchange.path.startswith("/version")
        (steps.pop() if is_first_watch else Exchange.bad_gateway)(exchange)

    with Front(client.node, fail_for_good) as front:
        client.open(front.url, patience=0.5, timeout=PATIENCE)
        fails(client("watch", b"", indexes[0], 2), 502, None, "no")


@needs("burst")
def concurrent_calls_count_once(client: Client) -> None:
    same(sorted(client("burst", b"n", 200)), list(range(1, 201)))


@needs("burst")
def concurrent_calls_share_a_bound_that_watches_leave_alone(client: Client) -> None:
    is_over, is_full, sums = threading.Event(), threading.Event(), itertools.count(1)

    def serve(exchange: Exchange) -> None:
        if exchange.command == "GET":
            is_over.wait(PATIENCE)
            return exchange.refuse(403, "forbidden", "no")
        number = next(sums)
        if number == CALLS_MAX:
            time.sleep(0.5)  # Calls beyond the bound would arrive now.
            is_full.set()
        is_full.wait(PATIENCE)
        exchange.answer(200, b"%d" % number, keep_alive=True)

    with Front(client.node, serve) as front, contextlib.ExitStack() as cleanup:
        cleanup.callback(is_over.set)
        client.open(front.url, patience=0, timeout=PATIENCE)
        same(client("hold", b"held", 1, CALLS_MAX), [])
        client.cluster.wait(lambda: len(front.requests) == 2 * CALLS_MAX, "all of them wait")
        same(sorted(client("burst", b"n", 300)), list(range(1, 301)))
        writes = front.requests[2 * CALLS_MAX:]
        same([len(set(map(name_of, writes))), len({each.client_address for each in writes})],
             [CALLS_MAX, CALLS_MAX])


@needs("burst")
def only_an_unsent_call_is_not_applied(client: Client) -> None:
    arrivals, is_full = itertools.count(1), threading.Event()

    def serve(exchange: Exchange) -> None:
        if next(arrivals) == CALLS_MAX:
            time.sleep(1)  # The other calls begin to wait.
            is_full.set()
        is_full.wait(PATIENCE)
        exchange.refuse(504, "timeout", "unknown")

    with Front(client.node, serve) as front:
        client.open(front.url, patience=0, timeout=PATIENCE)
        outcomes, sent = client("burst", b"n", 200), len(front.requests)
    same(sorted(outcomes), ["no"] * (200 - sent) + ["unknown"] * sent)
    expect(sent < 200, "the waiting calls do not give up with those before them")


CASES: list[Case] = [
    a_bad_gateway_is_retried, an_error_of_the_caller_keeps_the_node,
    a_closed_idle_connection_keeps_the_node, a_forgotten_name_is_replaced,
    only_a_write_that_changes_nothing_has_number_one, a_write_that_may_be_applied_keeps_its_name,
    a_failed_opening_applies_nothing, only_a_kvserver_gives_a_result,
    a_retry_avoids_connections_that_went_silent_together,
    a_call_tries_one_dead_connection_for_each_node,
    a_deadline_may_be_below_a_second, a_long_poll_outlasts_the_timeout,
    a_silent_first_node_costs_little, a_slow_cluster_is_served, a_large_upload_is_not_cut_short,
    a_watch_outlasts_an_outage, concurrent_calls_count_once,
    concurrent_calls_share_a_bound_that_watches_leave_alone, only_an_unsent_call_is_not_applied]
