#!/usr/bin/env python3
"""Sends each unbounded route its most expensive requests from many clients at once.

    tests/kvserver/overload/routes.py KVSERVER STORE SENDS_SHIM
"""
import sys

from herds import CASES, CATCHING_UP, MANY_VALUES, MIB, SMALL_KEYS, Case, Herds, herds_at
from rig.checks import expect
from rig.node import Node

SILENCE_MAX = 0.25  # Half of the default election timeout.
BACKLOG_SILENCE_MAX = 0.1  # A heartbeat waits for a few runs of 10 ms.
ALLOWANCE = {"memory": 300e6, "rocksdb": 400e6}  # The manual's sizing.


def unbounded_routes(node: Node) -> set[str]:
    """HEAD has the handler of GET."""
    paths = node.ask("GET", "/openapi.json").json()["paths"]
    return {f"{method.upper()} {path}" for path, operations in paths.items()
            for method, operation in operations.items()
            if operation["x-cost"] != "bounded" and method != "head"}


def check(herds: Herds, case: Case, clients: int, store: str) -> None:
    outcome = herds.send(case, clients, "3m")
    print(f"{clients} of {case.route}, {case.name}: {outcome}", flush=True)
    allowed = {200, 503} if case.is_limited else {200}
    expect(200 in outcome.statuses and set(outcome.statuses) <= allowed, "requests fail")
    expect(set(outcome.small_reads) == {200}, "small reads fail")
    silence_max = BACKLOG_SILENCE_MAX if case.is_backlog else SILENCE_MAX
    expect(outcome.silence <= silence_max, "the leader is silent for too long")
    data = herds.leader.metric("kv_stored_bytes") if store == "memory" else 0
    expect(outcome.peak_mib * MIB <= data + ALLOWANCE[store], "the leader takes too much memory")


def main() -> None:
    binary, store, shim = sys.argv[1:]
    with herds_at(binary, shim, f"--store={store}") as herds:
        differing = unbounded_routes(herds.leader) ^ {case.route for case in CASES}
        expect(not differing, f"the cases and the unbounded routes differ in {differing}")
        for case in (CATCHING_UP, MANY_VALUES):
            check(herds, case, 1000, store)
        for case in CASES:
            check(herds, case, 30, store)
        if store == "memory":  # It applies entries on the thread that runs Raft.
            check(herds, SMALL_KEYS, 2000, store)


if __name__ == "__main__":
    main()
