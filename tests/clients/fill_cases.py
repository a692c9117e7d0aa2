"""The conformance suite's cases for fill_once."""
from __future__ import annotations

import functools
from concurrent.futures import ThreadPoolExecutor
from typing import Callable
from urllib.parse import unquote_to_bytes

from common import same
from driving import SHOP, Case, Client, Failure, fails, needs
from front import Exchange, Front
from rig.checks import PATIENCE, expect
from rig.node import path_of


def key_of(exchange: Exchange) -> bytes:
    return unquote_to_bytes(exchange.path.partition("?")[0].removeprefix("/v1/kv/"))


def lock_of(client: Client) -> bytes:
    return b"fill/" + client.prefix + b"page"


def take_lock(client: Client) -> int:
    """Acts as another client, and returns the status."""
    return client.direct("PUT", path_of(lock_of(client)) + "?cas=0&ttl=3600", b"1").status


def fill_while(client: Client, meanwhile: Callable[[], object]) -> list[bytes]:
    """Calls `meanwhile` between the computation and the write of its value."""
    pending = [meanwhile]

    def serve(exchange: Exchange) -> None:
        if (exchange.command, key_of(exchange)) == ("PUT", client.prefix + b"page") and pending:
            pending.pop()()
        exchange.relay()

    with Front(client.node, serve) as front:
        client.open(front.url, timeout=PATIENCE)
        answer = client("fill", b"page", b"computed")
    same(pending, [])
    return answer


@needs("fill")
def a_value_is_filled_once(client: Client) -> None:
    fails(client("fill", b"page", None), 0, None, "no")
    same(client.direct("GET", path_of(lock_of(client))).status, 404)
    same([client("fill", b"page", value) for value in (b"a", b"b")], [[b"a"], [b"a"]])
    same(client.direct("GET", path_of(lock_of(client))).status, 404)


@needs("fill")
def filling_spares_a_newer_value(client: Client) -> None:
    path = path_of(client.prefix + b"page")
    same(fill_while(client, lambda: client.direct("PUT", path, b"newer")), [b"newer"])
    same(client.stored(b"page").body, b"newer")


@needs("fill")
def filling_stores_no_value_that_a_deletion_has_outdated(client: Client) -> None:
    page, prefix = path_of(client.prefix + b"page"), "/v1/kv?prefix=" + client.prefix.decode()
    for target, status in [(page, 404), (prefix, 404), (page + "s", 200)]:
        same(fill_while(client, functools.partial(client.direct, "DELETE", target)), [b"computed"])
        same((target, client.stored(b"page").status), (target, status))


def a_deletion_ends_the_claims_of_other_clients(client: Client) -> None:
    path = path_of(client.prefix + b"page")
    client.open(token=SHOP)
    calls = [("delete", b"page", 412), ("remove", b"page", 412), ("clear", b"pa", 412),
             ("delete", b"pa", 201), ("clear", b"other", 201)]
    for call, key, status in filter(lambda each: client.has(each[0]), calls):
        client.direct("DELETE", path)
        claim = client.direct("GET", path, headers={"Prefer": "claim"}).headers["X-KV-Claim"]
        expect(not isinstance(answer := client(call, key), Failure), f"{call} gives {answer}")
        same((call, key, client.direct("PUT", f"{path}?claim={claim}", b"old").status),
             (call, key, status))


@needs("fill")
def a_waiter_computes_for_itself_if_deletions_go_on(client: Client) -> None:
    """Otherwise a key that is deleted often would serve one waiter for each computation."""
    def serve(exchange: Exchange) -> None:
        if (exchange.command, key_of(exchange)) == ("GET", lock_of(client)):
            rounds.append(client.direct("DELETE", path_of(client.prefix + b"page")))
            client.direct("PUT", path_of(lock_of(client)) + "?ttl=3600", b"next holder")
        exchange.relay()

    rounds: list[object] = []
    take_lock(client)
    with Front(client.node, serve) as front:
        client.open(front.url, timeout=PATIENCE)
        same(client("fill", b"page", b"computed"), [b"computed"])
    expect(len(rounds) >= 3, f"it waits only {len(rounds)} times")
    same(client.direct("GET", path_of(lock_of(client))).body, b"next holder")


@needs("fill")
def filling_excludes_other_clients(client: Client) -> None:
    statuses = []
    same(fill_while(client, lambda: statuses.append(take_lock(client))), [b"computed"])
    same(statuses, [412])
    same(client.direct("GET", path_of(lock_of(client))).status, 404)


@needs("fill")
def filling_spares_the_lock_of_the_next_holder(client: Client) -> None:
    def expire_and_take() -> None:
        client.direct("DELETE", path_of(lock_of(client)))
        take_lock(client)

    same(fill_while(client, expire_and_take), [b"computed"])
    same(client.direct("GET", path_of(lock_of(client))).body, b"1")


@needs("fill")
def a_waiting_caller_follows_the_lock(client: Client) -> None:
    """A holder whose computation fails changes only the lock, and not the value's key."""
    same(take_lock(client), 201)
    with Front(client.node) as front, ThreadPoolExecutor(1) as pool:
        client.open(front.url)
        answer = pool.submit(client, "fill", b"page", b"second")
        client.cluster.wait(lambda: answer.done() or any("wait=" in each.path
                                                         for each in front.requests), "it waits")
        same(client.stored(b"page").status, 404)
        client.direct("DELETE", path_of(lock_of(client)))
        same(answer.result(), [b"second"])
        same({key_of(each) for each in front.requests if "wait=" in each.path}, {lock_of(client)})


@needs("fill")
def a_waiting_caller_needs_no_long_poll(client: Client) -> None:
    def refuse_long_polls(exchange: Exchange) -> None:
        exchange.refuse(503, "overloaded", "no") if "wait=" in exchange.path else exchange.relay()

    same(take_lock(client), 201)
    with Front(client.node, refuse_long_polls) as front, ThreadPoolExecutor(1) as pool:
        client.open(front.url, patience=0, timeout=PATIENCE)
        answer = pool.submit(client, "fill", b"page", b"second")
        client.cluster.wait(
            lambda: answer.done() or sum("wait=" in each.path for each in front.requests) > 1,
            "it waits on")
        client.direct("PUT", path_of(client.prefix + b"page"), b"first")
        client.direct("DELETE", path_of(lock_of(client)))
        same(answer.result(), [b"first"])


@needs("fill")
def filling_works_with_a_token_for_one_prefix(client: Client) -> None:
    with Front(client.node) as front:
        client.open(front.url, token=SHOP)
        same([client("fill", b"page", value) for value in (b"a", b"b")], [[b"a"], [b"a"]])
        written = [key_of(each) for each in front.requests if each.command == "PUT"]
        same(key_of(front.openings[0]), lock_of(client))  # The refusal comes here.
        expect(client.prefix + b"page.fill-lock" in written, f"it writes {written}")
    same(client.stored(b"page.fill-lock").status, 404)
    client.open(token=SHOP[::-1])  # It may only read.
    fails(client("fill", b"other", b"a"), 403, "forbidden", "no")


CASES: list[Case] = [
    a_value_is_filled_once, filling_spares_a_newer_value,
    filling_stores_no_value_that_a_deletion_has_outdated,
    a_waiter_computes_for_itself_if_deletions_go_on,
    a_deletion_ends_the_claims_of_other_clients, filling_excludes_other_clients,
    filling_spares_the_lock_of_the_next_holder, a_waiting_caller_follows_the_lock,
    a_waiting_caller_needs_no_long_poll, filling_works_with_a_token_for_one_prefix]
