"""Runs the work queue on three processes, through kills, a rolling upgrade and a full disk."""
import base64
import os
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from rig.checks import PATIENCE, expect, run_cases, wait_for
from rig.mounts import enter_mount_namespace, unmount
from rig.ports import HOST, take_ports
from rig.process import Console, end_processes, scratch

enter_mount_namespace()
FIRST, SECOND = map(os.path.abspath, sys.argv[1:3])


class Cluster:
    """Knows which jobs are unfinished, so that it notices one that is lost or comes back."""

    def __init__(self, folder):
        self.addresses = [f"{HOST}:{port}" for port in take_ports(3)]
        self.nodes = [Console(folder, f"queue-{id}", PATIENCE) for id in "123"]
        self.jobs = {}
        for at in range(3):
            self.restart(at, FIRST)

    def restart(self, at, release):
        node = self.nodes[at]
        node.stop(kill=True)
        with node.log.open("ab") as log:
            node.launch([release, str(at + 1), *self.addresses], stdin=subprocess.PIPE,
                        stdout=subprocess.PIPE, stderr=log, bufsize=0)

    def put(self, at, body):
        answer = self.nodes[at].ask(f"put mail {body}")
        expect(answer.isdigit() and answer not in self.jobs, f"a job is refused: {answer}")
        self.jobs[answer] = body

    def work(self, at):
        id, attempt, body = self.nodes[at].ask("take mail 1h").split(" ", 2)
        expect(id == min(self.jobs, key=int), f"job {id} is not the oldest of {list(self.jobs)}")
        expect(body == self.jobs.pop(id), f"job {id} has another body")
        expect(self.nodes[at].ask(f"finish {id} {attempt}") == "finished", "it does not finish")

    def use_every_node(self):
        for at in range(3):
            self.put(at, f"one-{at}")
            self.put(at, f"two-{at}")
            self.work((at + 1) % 3)

    def drain(self):
        while self.jobs:
            self.work(len(self.jobs) % 3)
        expect(self.nodes[0].ask("take mail 1h") == "none", "a finished job has come back")


def bad_input_waits_and_kills(cluster):
    one, two, three = cluster.nodes
    for line in ("", "put mail x soon", "finish 1", "finish 1 " + "9" * 12, "take mail",
                 "put mail " + "x" * (9 << 20)):
        expect(one.ask(line).startswith("error: "), f"{line[:30]!r} is not refused")
    long_name = "q" * 70_000
    id = one.ask(f"put {long_name} x")
    expect(two.ask(f"list {long_name}") == f"ready: {id}", "a long key is lost")

    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(three.ask, "take slow 1ms 200s")
        id = one.ask("put slow body 100ms")
        expect(waiting.result() == f"{id} 1 body", "a waiting worker gets no job")
    expect(two.ask("take slow 1h 200s") == f"{id} 2 body", "a lease does not end")
    expect(three.ask(f"finish {id} 1") == "too late", "an old attempt finishes a job")

    for victims in ([0], [1], [2], [0, 1, 2]):
        cluster.use_every_node()
        for at in victims:
            cluster.nodes[at].stop(kill=True)
        for at in victims:
            cluster.restart(at, FIRST)
    cluster.drain()


def rolling_upgrade(cluster):
    one, two, _ = nodes = cluster.nodes
    for at, release in ((0, SECOND), (1, SECOND), (1, FIRST), (2, SECOND)):
        cluster.use_every_node()
        cluster.restart(at, release)
    refusal = one.ask("put once body 0 1")
    expect(refusal.startswith("error: ") and "version" in refusal, f"a new field gets {refusal}")
    cluster.restart(1, SECOND)
    wait_for(nodes, lambda: one.ask("put once body 0 1").isdigit(), "the version rises", PATIENCE)
    id = two.ask("take once 1ms").split()[0]
    wait_for(nodes, lambda: any(f"gave up job {id}\n" in node.logged() for node in nodes),
             "the leader reports the job", PATIENCE)
    cluster.use_every_node()
    cluster.drain()
    for node in nodes:
        node.process.stdin.close()
        expect(node.process.wait(PATIENCE) == 0, f"{node} does not end cleanly")
    cluster.restart(0, FIRST)
    expect(one.process.wait(PATIENCE) == 1 and "have version 2" in one.logged(), one.logged())


def full_disk(cluster):
    one = cluster.nodes[0]
    cluster.use_every_node()
    filler = one.folder / "filler"
    with filler.open("wb") as file:  # A node is short of space below 256 MiB.
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(one.folder).free - (260 << 20))
    body = base64.b64encode(os.urandom(96 << 10)).decode()
    while (answer := one.ask(f"put mail {body}")).isdigit():
        cluster.jobs[answer] = body
    expect("space" in answer, f"a full disk gives {answer}")
    cluster.drain()
    filler.unlink()
    cluster.use_every_node()


with scratch() as disk:
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=768m,mode=700", "none", disk], check=True)
    try:
        result = run_cases([bad_input_waits_and_kills, full_disk, rolling_upgrade], Cluster(disk))
    finally:
        end_processes(disk)
        unmount(disk)
sys.exit(result)
