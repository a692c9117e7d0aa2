#!/usr/bin/env -S python3 -B
"""RAFTCTL PROGRAM [CASE...]: `raftctl status --healthy` on nodes whose groups sleep."""
import sys
import time
from collections.abc import Sequence

from operated_nodes import Node, must, raftctl, start_three, until
from rig.checks import expect, run_cases
from rig.process import scratch


def place(nodes: Sequence[Node], groups: range) -> None:
    for node in nodes:
        for group in groups:
            node.answers(f"place {group} 1 2 3", "ok")


def pass_gate(nodes: Sequence[Node], moment: str) -> None:
    begun = time.monotonic()
    for node in nodes:
        must("status", node.directory, "--wait=3m", "--healthy")
    print(f"the gate opens after {time.monotonic() - begun:.1f} s {moment}", flush=True)


def fall_asleep(nodes: Sequence[Node]) -> None:
    until(lambda: all(node.ask("asleep") == "yes" for node in nodes), "the last group sleeps")


def gate_is_shut_beside_a_replica_that_does_not_run(_: None) -> None:
    with scratch() as folder:
        nodes = start_three(folder)
        place(nodes, range(7, 8))
        for verb in ("stop", "erase"):
            pass_gate(nodes, "while all replicas run")
            fall_asleep(nodes)
            absent = next(node for node in nodes
                          if "group 7: follower" in raftctl("status", node.directory).stdout)
            absent.answers(verb, "ok")
            others = [node for node in nodes if node is not absent]
            # The leader learns of the stop a moment later, and may still be in its former sleep.
            until(lambda: any("AWAY" in raftctl("status", node.directory).stdout
                              for node in others), "the leader misses the replica")
            fall_asleep(others)
            gates = [raftctl("status", node.directory, "--wait=1s", "--healthy") for node in others]
            expect(any(f"voter {absent.id} is away" in gate.stderr and "AWAY" in gate.stdout
                       for gate in gates), gates)
            if verb == "stop":
                place([absent], range(7, 8))


def gate_opens_for_a_hundred_idle_groups(_: None) -> None:
    groups = range(1, 101)
    with scratch() as folder:
        nodes = start_three(folder)
        place(nodes, groups)
        pass_gate(nodes, "from the bootstrap on")
        fall_asleep(nodes)
        pass_gate(nodes, "while the groups sleep")
        for node in nodes[:2]:
            fall_asleep(nodes)
            node.stop(kill=True)  # Its groups get other leaders.
            node.run()
            place([node], groups)
            pass_gate(nodes, "after a restart")


CASES = [gate_is_shut_beside_a_replica_that_does_not_run, gate_opens_for_a_hundred_idle_groups]

if __name__ == "__main__":
    sys.exit(run_cases(CASES, None, sys.argv[3:]))
