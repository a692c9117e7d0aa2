"""The conformance suite's cases for pins, and for the special values of a time to live."""
from __future__ import annotations

from common import same
from driving import Case, Client, fails, needs
from fill_cases import fill_while, lock_of
from front import Front
from rig.checks import expect
from rig.node import path_of


def is_pinned(client: Client, key: bytes) -> bool:
    reply = client.direct("GET", path_of(key))
    same(reply.status, 200)
    return reply.headers["X-KV-Pin"] == "true"


def a_write_may_pin_its_key(client: Client) -> None:
    for ttl in (60, 3600):
        for pin in (1, 0):
            same(client("pin", b"key", b"1", ttl, pin), [])
            same((ttl, is_pinned(client, client.prefix + b"key")), (ttl, bool(pin)))


def a_write_may_keep_the_deadline_and_the_pin(client: Client) -> None:
    fails(client("set", b"key", b"0", "keep"), 412, "precondition_failed", "no")
    same([client("pin", b"key", b"1", 3600, 1), client("set", b"key", b"2", "keep")], [[], []])
    same([client.stored(b"key").body, is_pinned(client, client.prefix + b"key")], [b"2", True])
    expect(3000 < client.ttl(b"key") <= 3600, "the time to live has changed")


@needs("fill")
def filling_pins_its_lock_and_not_its_value(client: Client) -> None:
    pins = []
    same(fill_while(client, lambda: pins.append(is_pinned(client, lock_of(client)))), [b"computed"])
    same(pins, [True])
    with Front(client.node) as front:
        client.open(front.url)
        same(client("fill", b"other", b"computed"), [b"computed"])
        target = [each.path for each in front.requests if each.command == "PUT"][-1]
        expect("pin=false" in target.lower(), f"the value is stored with {target}")


@needs("allowed")
def a_rate_limit_is_pinned_unless_it_declines(client: Client) -> None:
    for user, seconds, pin in [(b"ann", 3600, None), (b"bob", 60, None), (b"eve", 60, 0)]:
        same([client("allowed", b"", user, 2, seconds, pin) for _ in range(3)], [[1], [1], [0]])
        key = client.prefix + b"rate/%s/%ds/2" % (user, seconds)
        same((user, is_pinned(client, key)), (user, pin is None))


@needs("allowed")
def each_rate_limit_counts_for_itself_and_ends(client: Client) -> None:
    limits = [(1, 3600), (2, 3600), (1, 7200)]
    same([[client("allowed", b"", b"ann", *limit, None)[0] for limit in limits] for _ in range(3)],
         [[1, 1, 1], [0, 1, 0], [0, 0, 0]])
    for ttl in ("forever", 86400):  # An operator resets the count, perhaps with a default ttl.
        client("set", b"rate/ann/3600s/1", b"0", ttl)
        same([client("allowed", b"", b"ann", 1, 3600, None) for _ in range(2)], [[1], [0]])
        same([0 < client.ttl(b"rate/ann/3600s/1") <= 3600,
              is_pinned(client, client.prefix + b"rate/ann/3600s/1")], [True, True])


@needs("forever")
def zero_is_no_time_to_live(client: Client) -> None:
    same(client("set", b"key", b"1", 3600), [])
    for call in [("set", b"key", b"2", 0), ("touch", b"key", 0), ("incr", b"new", 1, 0)]:
        fails(client(*call), 0, None, "no", b"nf")  # math.inf or Infinity
    fails(client.ask("batch", "touch", client.prefix + b"key", 0, None), 0, None, "no")
    expect(0 < client.ttl(b"key") <= 3600, "the time to live has changed")
    same([client("touch", b"key", "forever"), client("ttl", b"key")], [[1], ["forever"]])


CASES: list[Case] = [
    a_write_may_pin_its_key,
    a_write_may_keep_the_deadline_and_the_pin, filling_pins_its_lock_and_not_its_value,
    a_rate_limit_is_pinned_unless_it_declines, each_rate_limit_counts_for_itself_and_ends,
    zero_is_no_time_to_live]
