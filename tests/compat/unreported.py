#!/usr/bin/env -S python3 -B
"""unreported.py KVSERVER ITS_KVSERVER RAFTCTL PROGRAM: nodes of a release that reports no health.

They hold up neither a promotion, nor the removal of today's leader, nor `raftctl status --healthy`.
PROGRAM is the operated_program of tests/control.
"""
import os
import subprocess
import sys

from rig.checks import PATIENCE, expect, run_cases, skip, wait_for
from rig.cluster import Cluster
from rig.node import Node, wait_ready, wait_voters
from rig.ports import HOST, take_ports
from rig.process import Console, end_processes, scratch

NEW, OLD, RAFTCTL, PROGRAM = map(os.path.abspath, sys.argv[1:5])


def they_are_promoted_and_succeed_the_leader(_: None) -> None:
    with scratch() as folder, Cluster(NEW, folder, ["--election-timeout=5s"], size=4) as cluster:
        leader, *others = cluster.nodes
        leader.flags.append("--hold-version=2")
        for node in others:
            node.binary = OLD
        cluster.found()  # The second and the fourth voter enlarge the majority.
        expect(cluster.leader() is leader, "the leader has changed")
        reply = leader.ask("DELETE", "/v1/cluster/members/1?timeout=50s")
        expect(reply.status == 204, f"the leader's removal gets {reply}")
        wait_voters(others, PATIENCE)


def they_pass_the_gate(_: None) -> None:
    with scratch() as folder:
        old = Node(OLD, folder, 2, take_ports(2)[0])
        new = Console(folder, "node-1", PATIENCE)

        def raftctl(verb: str, *words: str) -> "subprocess.CompletedProcess[str]":
            return subprocess.run([RAFTCTL, verb, str(folder / "node-1"), *words],
                                  capture_output=True, text=True)

        def passes_as_leader() -> bool:
            raftctl("transfer", "1")
            done = raftctl("status", "--wait=5s", "--healthy")
            return done.returncode == 0 and "group 0: leader" in done.stdout

        try:
            wait_ready([old.start("--bootstrap", "--hold-version=1")], PATIENCE)
            (folder / "node-1").mkdir()
            joined = raftctl("join", "--id=1", f"--cluster={old.status()['cluster']}",
                             f"--through={old.raft}")
            expect(joined.returncode == 0, joined)
            new.start(PROGRAM, "1", folder / "node-1", f"1={HOST}:{take_ports(1)[0]}",
                      f"2={old.raft}")
            wait_for([new, old], passes_as_leader, "the gate opens on the leader", PATIENCE)
        finally:
            end_processes(folder)


if __name__ == "__main__":
    if not os.path.exists(OLD):
        sys.exit(skip("there is no kvserver of the earlier release"))
    sys.exit(run_cases([they_are_promoted_and_succeed_the_leader, they_pass_the_gate], None))
