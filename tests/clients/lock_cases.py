#!/usr/bin/env python3
"""Checks the manual's contract of a lock on every client's lock. See README.md.

The locks last an hour, and the drivers move their clocks, so a slow machine fails no case.
"""
import argparse
import contextlib
import sys
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import unquote

from common import eventually, same
from driving import needs
from front import Front
from lock_driving import Driver, Error, drivers
from rig.checks import PATIENCE, expect
from rig.cluster import Cluster
from rig.node import path_of
from rig.process import scratch

TTL = 3600
NOTICE = 1.5  # Seconds in which a lock notices that a clock has moved.
# A block in C++ is a function call, which always ends, and `acquire(true)` does not compile.
LACKS = {"cpp": {"abandon", "true"}}
STARTING = threading.Lock()  # A fork would keep the socket that tests a free port bound.


class Trial:
    """One case with one form. Its lock `L` uses the client `C`, which goes through a proxy."""

    def __init__(self, nodes, driver, case, cleanup):
        (self.node, self.foreign_node), self.driver = nodes, driver
        self.name = f"{driver.name}/{case.__name__}"
        self.key, self.data = "lock/" + self.name, "data/" + self.name
        self.is_connected = threading.Event()
        self.is_connected.set()
        with STARTING:
            self.front = cleanup.enter_context(Front(self.node, self.serve))
            cleanup.callback(self.is_connected.set)
            cleanup.callback(driver.stop, kill=True)
            driver.start()
        self.a, self.b, self.c = map(driver.actor, "abc")
        same(self.a("open", "C", self.front.url, PATIENCE), "ok")
        self.new("L")

    def serve(self, exchange):
        self.is_connected.wait(PATIENCE)
        exchange.relay()

    def new(self, lock, client="C", max_hold=None):
        same(self.c("new", lock, client, self.name, TTL, max_hold), "ok")

    def skip(self, boot=0, date=0):
        same(self.c("skip", int(boot), int(date)), "ok")

    def stored(self, key=None):
        reply = self.node.ask("GET", path_of(key or self.key) + "?timeout=50s")
        expect(reply.status in (200, 404), f"a read gets {reply}")
        return reply.body.decode() if reply.status == 200 else None

    def change(self, method, query=""):
        """Changes the lock's key as another client would."""
        reply = self.node.ask(method, f"{path_of(self.key)}?timeout=50s{query}", b"")
        expect(reply.status < 300, f"{method} gets {reply}")

    def await_renewal(self, cause):
        self.change("POST", f"&op=touch&ttl={TTL // 2}")
        cause()
        expect(eventually(lambda: float(self.node.ask("GET", path_of(self.key)).headers.get(
            "X-KV-TTL", 0)) > TTL // 2), "the lock is not renewed")

    def await_poll(self, suffix=""):
        expect(eventually(lambda: any(f"{self.key}{suffix}?" in unquote(each.path)
                                      and "wait=" in each.path for each in self.front.requests)),
               "no long poll arrives")

    def expect_no_renewal(self):
        before = len(self.front.requests)
        self.skip(boot=TTL / 2)
        time.sleep(NOTICE)
        same([each.path for each in self.front.requests[before:] if each.command == "POST"], [])


def fails(answer, kind, words=""):
    expect(isinstance(answer, Error) and answer.kind == kind and words in answer.text,
           f"{answer!r} instead of the error `{kind}` with {words!r}")


def a_block_excludes_others_and_each_holder_has_a_higher_number(t):
    t.new("M")
    same([t.a("held", "L"), t.a("enter", "L"), t.a("held", "L"), t.a("ended", "L"),
          t.a("ask", "L"), t.b("acquire", "M", 0), t.stored()], [0, "ok", 1, 0, 0, 0, "L"])
    headers = t.node.ask("GET", path_of(t.key)).headers
    number = t.a("number", "L")
    same([headers["ETag"], headers["X-KV-Pin"]], [f'"{number}"', "true"])
    t.b.begin("enter", "M")
    t.await_poll()
    same([t.a("set", "L", t.data, "first", None), t.b.is_waiting(), t.a("leave"), t.b.answer()],
         ["ok", True, "ok", "ok"])
    same([t.a("held", "L"), t.a("ended", "L"), t.b("number", "M") > number], [0, 1, True])
    same([t.b("leave"), t.stored(), t.stored(t.data)], ["ok", None, "first"])


def a_block_renews_its_lock(t):
    t.a("enter", "L")
    t.await_renewal(lambda: t.skip(boot=TTL / 2, date=TTL / 2))
    same([t.a("held", "L"), t.a("leave")], [1, "ok"])


def a_bare_acquire_lasts_nine_tenths_of_the_ttl_and_a_loss_is_final(t):
    same(t.a("acquire", "L", None), 1)
    t.expect_no_renewal()
    same(t.a("renew", "L"), "ok")
    t.skip(boot=0.8 * TTL)
    same(t.a("held", "L"), 1)
    t.skip(boot=0.1 * TTL + 1)
    same([t.a("held", "L"), t.a("ended", "L"), t.a("ask", "L")], [0, 1, 1])
    fails(t.a("renew", "L"), "lost")
    fails(t.a("set", "L", t.data, "late", None), "lost")
    same([t.a("release", "L"), t.stored(t.data)], [0, None])


def a_former_holder_neither_writes_nor_frees_its_successor(t):
    t.new("M")
    t.a("enter", "L")
    t.change("DELETE")
    same(t.b("acquire", "M", 0), 1)
    fails(t.a("set", "L", t.data, "late", None), "lost")
    same(t.a("held", "L"), 0)
    fails(t.a("leave"), "lost")
    same([t.stored(), t.stored(t.data), t.b("release", "M"), t.b("release", "M")],
         ["M", None, 1, 0])


def a_block_reports_a_loss_that_only_its_end_shows(t):
    t.a("enter", "L")
    t.change("DELETE")
    t.change("PUT")
    fails(t.a("leave"), "lost")
    same(t.stored(), "")


def a_nested_block_fails_at_once_and_names_the_lock(t):
    t.a("open", "D", t.front.url, PATIENCE)
    t.new("M")
    t.new("N", "D")
    t.a("enter", "L")
    for lock in "LMN":
        fails(t.a("enter", lock), "nested", t.key)
        fails(t.a("acquire", lock, None), "nested", t.key)
    same([t.a("acquire", "M", 0), t.a("held", "L"), t.a("leave")], [0, 1, "ok"])
    same([t.a("enter", "L"), t.a("leave")], ["ok", "ok"])


def blocks_of_another_name_or_cluster_may_nest(t):
    t.a("open", "D", "http://" + t.foreign_node.http, PATIENCE)
    t.new("M", "D")
    t.a("new", "N", "C", t.name + "/other", TTL, None)
    same([t.a("enter", lock) for lock in "LMN"] + [t.a("leave") for _ in "LMN"], ["ok"] * 6)


@needs("abandon")
def renewals_stop_when_a_block_cannot_end(t):
    same(t.a("abandon", "C", t.name, TTL), "ok")
    t.expect_no_renewal()


def a_block_frees_the_key_of_a_lock_that_it_has_lost(t):
    t.new("M", max_hold=TTL // 10)
    for lock, seconds in (("M", TTL / 10 + 1), ("L", 0.9 * TTL + 1)):
        t.a("enter", lock)
        t.skip(boot=seconds)
        same(t.a("held", lock), 0)
        fails(t.a("leave"), "lost")
        expect(eventually(lambda: t.stored() is None), "the key stays")


def an_outage_does_not_hold_up_the_end_of_a_block(t):
    t.a("open", "D", t.front.url, 1)
    t.new("M", "D")
    t.a("enter", "M")
    t.is_connected.clear()
    same([t.a("leave"), t.a("held", "M"), t.stored()], ["ok", 0, "M"])
    t.is_connected.set()
    expect(eventually(lambda: t.stored() is None), "the key stays after the outage")


def a_failed_condition_of_a_write_is_no_loss(t):
    t.a("enter", "L")
    fails(t.a("set", "L", t.data, "absent", "keep"), "condition")
    same([t.a("held", "L"), t.a("set", "L", t.data, "made", 60), t.a("leave"), t.stored()],
         [1, "ok", "ok", None])


def a_step_of_the_date_suspends_a_lock_until_a_renewal(t):
    t.a("enter", "L")
    t.is_connected.clear()
    t.skip(date=TTL)
    same([t.a("held", "L"), t.a("ended", "L")], [0, 0])
    t.is_connected.set()
    expect(eventually(lambda: t.a("held", "L") == 1), "no renewal confirms the lock")
    t.await_renewal(lambda: t.skip(date=TTL))  # The holder need not ask.
    t.skip(date=-5 * TTL)
    same([t.a("ended", "L"), t.a("leave")], [0, "ok"])


def a_step_of_the_date_does_not_end_a_bare_acquire(t):
    t.a("acquire", "L", None)
    t.skip(date=TTL)
    expect(eventually(lambda: t.a("held", "L") == 1), "no renewal confirms the lock")
    t.skip(date=TTL)
    same([t.a("set", "L", t.data, "made", None), t.a("held", "L")], ["ok", 1])
    t.skip(date=TTL)
    same([t.a("release", "L"), t.stored()], [1, None])


def a_lock_that_expires_in_a_sleep_is_never_held_again(t):
    t.a("enter", "L")
    t.change("DELETE")
    t.change("PUT")
    t.skip(date=TTL)
    expect(eventually(lambda: same(t.a("held", "L"), 0) or t.a("ended", "L")), "it never ends")
    fails(t.a("leave"), "lost")


def a_negative_timeout_is_refused(t):
    """For threading.Lock, -1 means for ever."""
    fails(t.a("acquire", "L", -1), "refused")
    same(t.stored(), None)


@needs("true")
def true_is_no_timeout_of_one_second(t):
    """For threading.Lock, it means for ever."""
    t.change("PUT")
    t.a.begin("acquire", "L", "true")
    time.sleep(NOTICE)
    t.change("DELETE")
    if (answer := t.a.answer()) != 1:
        fails(answer, "refused")


def a_waiter_keeps_its_ticket_and_writes_only_at_its_turn(t):
    """The proxy plays a node on which the lock is free, but another waiter is ahead."""
    def serve(exchange):
        if len(t.front.requests) > 3:
            return exchange.relay()
        exchange.begin(404, {"Content-Length": "0", "X-Raft-Node": "1", "X-Raft-Index": "1",
                             "X-KV-Applied-Index": "1", "X-KV-Turn": "77", "X-KV-Ahead": "1"})

    t.front.serve = serve
    same(t.a("acquire", "L", None), 1)
    same([(each.command, each.headers["Prefer"]) for each in t.front.requests[:4]],
         [("GET", "turn")] + [("GET", "turn=77")] * 3)


@needs("close")
def closing_a_client_ends_its_waits(t):
    t.change("PUT")
    t.c("new", "M", "C", t.name + "/other", TTL, None)
    t.c("acquire", "M", 0)
    t.c("new", "N", "C", t.name + "/other", TTL, None)
    t.a.begin("enter", "L")
    t.b.begin("acquire", "N", TTL)
    t.await_poll()
    t.await_poll("/other")
    same(t.c("close", "C"), "ok")
    for waiter in (t.a, t.b):
        fails(waiter.answer(), "failed", "closed")


@needs("sharing")
def the_users_of_one_object_take_turns_without_requests(t):
    t.a("enter", "L")
    before = len(t.front.requests)
    t.b.begin("enter", "L")
    same([t.c("acquire", "L", 1), t.b.is_waiting(), len(t.front.requests)], [0, True, before])
    same([t.a("leave"), t.b.answer(), t.b("leave")], ["ok"] * 3)


@needs("sharing")
def a_turn_ends_with_its_lease(t):
    t.a("acquire", "L", None)
    t.b.begin("enter", "L")
    t.change("DELETE")
    t.skip(boot=TTL)
    same([t.b.answer(), t.b("held", "L"), t.b("leave")], ["ok", 1, "ok"])


@needs("sharing")
def a_stalled_block_neither_delays_its_successor_nor_acts_for_it(t):
    t.a("enter", "L")
    number = t.a("number", "L")
    t.change("DELETE")
    same([t.a("ask", "L"), t.b("enter", "L")], [1, "ok"])
    same([t.a("held", "L"), t.a("number", "L"), t.b("held", "L")], [0, number, 1])
    fails(t.a("set", "L", t.data, "late", None), "lost")
    fails(t.a("leave"), "lost")
    same([t.b("set", "L", t.data, "second", None), t.b("leave")], ["ok", "ok"])


CASES = [a_block_excludes_others_and_each_holder_has_a_higher_number, a_block_renews_its_lock,
         a_bare_acquire_lasts_nine_tenths_of_the_ttl_and_a_loss_is_final,
         a_former_holder_neither_writes_nor_frees_its_successor,
         a_block_reports_a_loss_that_only_its_end_shows,
         a_nested_block_fails_at_once_and_names_the_lock,
         blocks_of_another_name_or_cluster_may_nest, renewals_stop_when_a_block_cannot_end,
         a_block_frees_the_key_of_a_lock_that_it_has_lost,
         an_outage_does_not_hold_up_the_end_of_a_block, a_failed_condition_of_a_write_is_no_loss,
         a_step_of_the_date_suspends_a_lock_until_a_renewal,
         a_step_of_the_date_does_not_end_a_bare_acquire,
         a_lock_that_expires_in_a_sleep_is_never_held_again, a_negative_timeout_is_refused,
         true_is_no_timeout_of_one_second, a_waiter_keeps_its_ticket_and_writes_only_at_its_turn,
         closing_a_client_ends_its_waits,
         the_users_of_one_object_take_turns_without_requests, a_turn_ends_with_its_lease,
         a_stalled_block_neither_delays_its_successor_nor_acts_for_it]


def run(case, nodes, driver):
    """Returns what went wrong."""
    try:
        with contextlib.ExitStack() as cleanup:
            case(Trial(nodes, driver, case, cleanup))
        return ""
    except Exception:
        return f"{case.__name__}: FAILED with {driver.name}\n{traceback.format_exc()}"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kvserver")
    parser.add_argument("drivers", nargs="*", metavar="NAME=PROGRAM")
    parser.add_argument("--forms", nargs="+", metavar="NAME")
    parser.add_argument("--only", nargs="+", choices=[case.__name__ for case in CASES])
    options, has_failed = parser.parse_args(), False
    commands = drivers(options.drivers)
    with scratch() as folder, ThreadPoolExecutor(len(commands)) as pool:
        (folder / "foreign").mkdir()
        clusters = [Cluster(options.kvserver, folder / name, size=1) for name in (".", "foreign")]
        for cluster in clusters:
            cluster.found()
        nodes = [cluster.nodes[0] for cluster in clusters]
        for case in CASES:
            if options.only and case.__name__ not in options.only:
                continue
            forms = [name for name in options.forms or commands
                     if LACKS.get(name, set()).isdisjoint(getattr(case, "needs", ()))]
            faults = "".join(pool.map(
                lambda name: run(case, nodes, Driver(folder, name, commands[name])), forms))
            has_failed |= bool(faults)
            print(faults or f"{case.__name__}: passed with {', '.join(forms)}", flush=True)
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
