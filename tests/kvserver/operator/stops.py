#!/usr/bin/env python3
"""stops.py KVSERVER [TEST...]: an orderly stop leaves a short log, and loses nothing."""
import signal

from cases import expect_in, output_of, run, wait_logged
from rig.checks import PATIENCE, expect
from rig.node import wait_ready

TAKING = "taking a snapshot, so that the next start is quicker"
FLAGS = ("--bootstrap", "--snapshot-log-bytes=1GiB")
KEYS = 40


def value_of(number):
    return str(number).encode().ljust(1 << 20, b".")


def start_with_long_log(node, *flags):
    wait_ready([node.start(*FLAGS, *flags)])
    for number in range(2 * KEYS):
        reply = node.ask("PUT", f"/v1/kv/{number % KEYS}?timeout=2m", value_of(number))
        expect(reply.status in (200, 201), reply)


def snapshots(node):
    return list(node.data.glob("snapshots/*.snap"))


def expect_all_values_after_a_start(node):
    wait_ready([node.start(*FLAGS)])
    for key in range(KEYS):
        reply = node.ask("GET", f"/v1/kv/{key}?timeout=2m")
        expect(reply.body == value_of(KEYS + key), f"key {key} has {reply.body[:20]}")
    expect(not list(node.data.glob("snapshots/*.tmp")), "an unfinished snapshot is left")


def test_a_long_log_ends_in_a_snapshot(node):
    start_with_long_log(node, "--stop-budget=5m")
    expect(node.stop() == 0, node.ending())
    expect(len(snapshots(node)) == 1, snapshots(node))
    expect_all_values_after_a_start(node)
    expect(node.stop() == 0, node.ending())
    expect(node.logged().count(TAKING) == 1, "an idle node takes a snapshot")


def test_no_snapshot_without_a_budget(node):
    start_with_long_log(node, "--stop-budget=0")
    expect(node.stop() == 0 and not snapshots(node), node.ending())


def test_no_snapshot_of_the_disk_store(node):
    start_with_long_log(node, "--store=rocksdb")
    expect(node.stop() == 0 and TAKING not in node.logged(), node.ending())


def test_a_snapshot_that_is_too_slow_is_abandoned(node):
    start_with_long_log(node, "--stop-budget=1ms")
    expect(node.stop() == 0, node.ending())
    expect_in(node.logged(), TAKING)
    expect(snapshots(node) or "--stop-budget is too short" in node.logged(), node.ending())
    expect_all_values_after_a_start(node)


def test_a_second_signal_loses_nothing(node):
    start_with_long_log(node)
    node.process.send_signal(signal.SIGTERM)
    wait_logged(node, TAKING)
    node.process.send_signal(signal.SIGTERM)
    expect(node.process.wait(PATIENCE) in (0, -signal.SIGTERM), node.ending())
    expect_all_values_after_a_start(node)


def test_a_budget_is_a_duration(node):
    expect_in(output_of(node, *node.all_flags(), "--stop-budget=soon", code=2), "--stop-budget")


if __name__ == "__main__":
    run(globals())
