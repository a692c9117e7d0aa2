#!/usr/bin/env -S python3 -B
"""raftctl_surface.py RAFTCTL PROGRAM FOLDER: do scripts for the last release's raftctl still work?

PROGRAM is today's operated_program, and FOLDER has both programs of the last release. The script
uses every command, flag and exit code of it: with today's tool on the nodes of both releases, and
with the last release's tool on today's nodes. Only what breaks.py lists may fail.
"""
import os
import re
import shutil
import socket
import subprocess
import sys

from breaks import Trial
from rig.checks import PATIENCE, expect, skip, wait_for
from rig.ports import HOST, take_ports
from rig.process import Console, environment, scratch
from rig.tls import tls_flags

WAIT = f"--wait={PATIENCE}s"
METRICS = ("raft_leader_id 1", "raft_executor_stalled 0", "raft_snapshot_failing 0",
           "raft_version_held_back 0", 'raft_cluster_version{part="machine"} 1',
           'raft_member_accepted_version{peer="1",part="machine"} 1',
           "raft_certificate_end_seconds ", "raft_groups_not_running 0")


class Script:
    """The directory of node N is named N."""

    def __init__(self, folder, raftctl, program):
        self.folder, self.raftctl, self.program = folder, raftctl, program
        self.addresses = {id: f"{HOST}:{take_ports(1)[0]}" for id in (1, 2, 3)}
        self.nodes = {id: Console(folder, f"node-{id}", PATIENCE) for id in self.addresses}
        tls_flags(folder)
        shutil.copy(folder / "node.pem", folder / "ca.pem")

    def start(self, id, directory=None, **variables):
        words = [self.program, str(id), directory or str(id), f"{id}={self.addresses[id]}"]
        return self.nodes[id].launch(words, bufsize=0, stdin=subprocess.PIPE,
                                     stdout=subprocess.PIPE, env=environment(TLS=".", **variables))

    def run(self, line):
        return subprocess.run([self.raftctl, *line.split()], cwd=self.folder, capture_output=True,
                              text=True, timeout=PATIENCE)

    def exits(self, code, line):
        done = self.run(line)
        expect(done.returncode == code, f"{done} should exit with {code}")
        return done.stdout + done.stderr

    def awaits(self, code, line, pattern=""):
        def has_come():
            done = self.run(line)
            return done.returncode == code and re.search(pattern, done.stdout)
        wait_for([], has_come, f"{line} exits with {code} and prints {pattern!r}", PATIENCE)

    def operate_one_node(self):
        expect(self.start(1).ask("count") == "1", "the node does not count")
        self.awaits(0, "status 1")
        for line in ("status 1", f"status 1 {WAIT}", f"status 1 {WAIT} --healthy", "metrics 1",
                     "snapshot 1"):
            self.exits(0, line)
            self.exits(0, f"{line} --group=0")
        for line in ("--help", "--version", "reload-tls 1", "status 1 --wait=60",
                     "status 1 --wait=1m30s"):
            self.exits(0, line)
        page = self.exits(0, "metrics 1")
        for sample in METRICS:
            expect(f"\n{sample}" in page, f"{sample} is missing")
        self.exits(1, "remove 1 9")
        self.exits(1, "recover 1 --id=1 --yes")
        self.exits(2, "remove 1 x")
        self.exits(2, "status 1 --healthy")
        self.exits(4, "status 2")
        self.exits(4, "status 2 --wait=0s")
        self.exits(1, "status 1 --wait=0s --group=9")
        self.exits(1, "log 1")

    def operate_three_nodes(self):
        cluster = re.search("cluster ([0-9a-f]{32})", self.exits(0, "status 1"))[1]
        (self.folder / "2/store").mkdir(parents=True)
        self.exits(0, f"join 2 --id=2 --cluster={cluster} --through={self.addresses[1]} --group=0")
        self.start(2)
        self.awaits(0, "status 2", r"\n  2 .* voter")
        self.start(3, WAITS="1")
        self.awaits(1, "status 3")
        self.exits(0, f"add 1 3 {self.addresses[3]} --group=0")
        self.awaits(0, "status 3", r"\n  3 .* voter")
        # A leader hands over only to a node that keeps pace, and a comparison needs all of them.
        for line in ("transfer 1", "transfer 1 1 --group=0", "compare 1"):
            self.awaits(0, line)
        self.nodes[1].ask("differ")
        self.exits(1, "compare 1 --group=0")
        self.exits(0, "trust 1 1 --group=0")
        for node in self.nodes.values():
            wait_for([], lambda: node.ask("get") == "101", f"{node} is healed", PATIENCE)
        # A script may use --wait only to await the start of one node.
        self.nodes[3].stop(kill=True)
        self.awaits(0, "status 1", r"\n  3 .* AWAY")
        self.exits(0, f"status 1 {WAIT}")
        self.exits(1, "status 1 --wait=0s --healthy")
        self.exits(0, "remove 1 3 --group=0")

    def operate_on_files(self):
        for line in ("backup 1 saved --stale", "backup 1 saved"):
            self.exits(0, line)
            self.exits(0, f"{line} --group=0")
        self.exits(0, "inspect saved")
        for node in self.nodes.values():
            node.stop(kill=True)
        self.exits(0, "inspect 1")
        self.exits(0, "inspect 1 --durable")
        self.exits(0, "log 1")
        self.exits(0, "log 1 --from=1 --count=2 --group=0")
        self.exits(2, "recover 1 --id=1 --durable")
        self.exits(0, "recover 1 --id=1 --yes")
        expect(self.start(1).ask("count") == "102", "the recovered node has another state")
        (self.folder / "new/store").mkdir(parents=True)
        self.exits(0, "restore new saved")
        expect(self.start(2, "new").ask("count") == "102", "the restored node has another state")

    def lose_the_outcome(self):
        """The node dies while it waits for a new member."""
        expect(self.start(1).ask("count") == "1", "the node does not count")
        self.awaits(0, "status 1")
        with socket.create_server((HOST, 0)) as silent:
            silent.settimeout(PATIENCE)
            words = [self.raftctl, "add", "1", "4", f"{HOST}:{silent.getsockname()[1]}"]
            tool = subprocess.Popen(words, cwd=self.folder)
            with silent.accept()[0]:
                self.nodes[1].stop(kill=True)
            expect(tool.wait(PATIENCE) == 3, f"an unknown outcome exits with {tool.returncode}")


def main(raftctl, program, last):
    if not os.path.exists(f"{last}/operated_program"):
        return skip("the programs of the last release are not built")
    trial = Trial("raftctl")
    for pair, tool, node in (("today's tool and nodes", raftctl, program),
                             ("the last release's nodes", raftctl, f"{last}/operated_program"),
                             ("the last release's tool", f"{last}/raftctl", program)):
        with scratch() as folder:
            script = Script(folder, tool, node)
            script.operate_one_node()
            script.operate_three_nodes()
            trial.check(f"backups and stopped nodes, with {pair}", script.operate_on_files)
        with scratch() as folder:
            Script(folder, tool, node).lose_the_outcome()
    return trial.verdict()


if __name__ == "__main__":
    sys.exit(main(*map(os.path.abspath, sys.argv[1:])) if len(sys.argv) == 4 else __doc__)
