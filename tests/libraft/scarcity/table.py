#!/usr/bin/env -S python3 -B
"""KVSERVER SHARDS SHIM [ROW...]: real stores keep taking writes while their host is short of
processor time, space or threads. README.md has the rules that every row checks."""
import contextlib
import dataclasses
import itertools
import os
import random
import sys
import time

from rig.checks import PATIENCE, expect, run_cases, wait_for
from rig.mounts import enter_mount_namespace
from rig.process import Process, last_lines, scratch
from subjects import MIB, Disk, Servers, Shards, bytes_written, is_merging

MARGIN = 256 * MIB  # With less free space, a node refuses writes.
VALUE_BYTES = 64 << 10
WIDTH = 24  # So many writes run at once, one for each group.
REST_SECONDS = 8  # Longer than a node takes to notice a shortage and begin a rewrite.


@dataclasses.dataclass
class Row:
    name: str
    loads: list  # They follow the filling of the store.
    data: int = 24 * MIB
    nodes: int = 1
    groups: int = 0  # 0: the nodes are kvservers.
    busy: bool = False  # A busy loop shares the nodes' only core.
    slow_syncs: bool = False
    slow_merges: bool = False
    threads: int = 0  # The limit for each node.
    room: int = 0  # If set, only this much is free above the margin once the store is filled.


def overwrite(run):
    for _ in range(3 if run.row.room or run.row.groups else 8):
        run.put_all()


def delete(run):
    for keys in run.batches[len(run.batches) // 4:]:
        run.write(dict.fromkeys(keys))
    run.wait(lambda: run.table_bytes() < run.row.data / 2, "the deleted keys are freed")


def expire(run):
    run.put_all(query="&ttl=5")
    run.values = dict.fromkeys(run.values)
    run.wait(lambda: run.nodes[0].status()["bytes"] == 0, "the keys expire")
    run.wait(lambda: run.table_bytes() < run.row.data / 2, "the expired keys are freed")


def snapshot(run):
    follower = run.nodes[-1]
    follower.stop(kill=True)
    run.put_all()
    follower.start()
    run.put_all()
    run.wait(lambda: follower.metric("raft_snapshots_installed_total") > 0, "it gets a snapshot")


def passing_shortage(run):
    """Another program takes the free space until a rewrite has begun, whose steps are slow."""
    [node], [disk] = run.nodes, run.disks
    run.trickle()  # The rewrite copies only tables that overlap with new keys.
    for switch in ("late-tables", "slow-merges"):  # The node sees its space before and in a step.
        (run.folder / switch).write_text("4")
    size, before = disk.size, bytes_written(node)
    disk.resize(disk.used() + MARGIN // 2)
    run.wait(lambda: node.status()["disk"]["writes_paused"], "the shortage is noticed")
    run.wait(lambda: is_merging(node), "a rewrite begins")
    disk.resize(size)
    run.come_to_rest()
    copies = (bytes_written(node) - before) / run.row.data
    expect(0.5 < copies < 1.5, f"one shortage makes the node copy its data {copies:.1f} times")


def full_disk(run):
    """Only deleting keys can end this shortage."""
    [disk] = run.disks
    disk.resize(disk.used() + MARGIN - run.row.data // 4)
    run.wait(lambda: not run.trickle(), "writes are refused")


TABLE = [
    Row("busy", [overwrite], busy=True),
    Row("busy-expire", [expire], busy=True),
    Row("busy-snapshot", [snapshot], busy=True, nodes=3),
    Row("slow", [overwrite, delete], slow_syncs=True),
    Row("slow-snapshot", [snapshot], slow_syncs=True, nodes=3),
    Row("margin-passing", [passing_shortage], room=8 * MIB),
    Row("margin-overwrite", [overwrite], room=16 * MIB),
    Row("margin-busy", [overwrite], room=16 * MIB, busy=True),
    Row("margin-slow-delete", [full_disk, delete], room=8 * MIB, slow_syncs=True),
    Row("threads", [overwrite, delete], threads=21),  # Those of an idle node, and no more.
    Row("groups-busy", [], groups=24, data=216 * MIB, busy=True),
    Row("groups-slow", [], groups=24, data=216 * MIB, slow_merges=True),
    Row("groups-threads", [overwrite], groups=24, data=216 * MIB, threads=40),
]


class Run:
    """One row's nodes and disks, and the values that the nodes have acknowledged."""

    def __init__(self, row, folder, subject, disks):
        self.row, self.folder, self.subject, self.disks = row, folder, subject, disks
        self.nodes, self.values, self.refusals = subject.nodes, {}, 0
        self.stamps, self.random = itertools.count(1), random.Random(1)
        self.batches = [range(at, at + WIDTH) for at in range(0, row.data // VALUE_BYTES, WIDTH)]
        self.is_near_margin = False

    def check(self):
        row = self.row
        self.subject.start()
        empty = self.disks[0].used()
        self.put_all()
        if row.groups:
            self.come_to_rest()
            ratio = (self.disks[0].peak - empty) / row.data
            print(f"{row.name}: filling peaks at {ratio:.2f} times the data")
            expect(ratio < 1.5, "the maps take too much space while they merge")
        if row.room:
            self.approach_margin()
        for load in row.loads:
            load(self)
        if row.loads:
            self.come_to_rest()
        peak = max(disk.peak for disk in self.disks)
        print(f"{row.name}: {row.data // MIB} MiB of data take up to {peak // MIB} MiB; "
              f"{self.refusals} writes were refused")
        expect(peak <= 4 * row.data + 512 * MIB, "the node takes too much space")

    def check_values(self):
        for node in self.nodes:
            node.stop(kill=True)
        self.subject.restart()
        keys = list(self.values)
        for node, at in itertools.product(self.nodes, range(0, len(keys), WIDTH)):
            some = keys[at:at + WIDTH]
            for key, value in zip(some, self.subject.read(node, some), strict=True):
                expect(value == self.values[key], f"{key} is {value}, not {self.values[key]}")

    def wait(self, condition, what):
        wait_for([node for node in self.nodes if node.must_run], condition, what, PATIENCE)

    def table_bytes(self):
        return sum(table.stat().st_size for table in self.disks[0].path.glob("kv/*.sst"))

    def try_write(self, values, **options):
        """Returns the values that were refused."""
        refused = {key: values[key] for key in self.subject.write(values, **options)}
        self.values.update(values.items() - refused.items())
        self.refusals += len(refused)
        expect(self.is_near_margin or not refused, "a write is refused although the data fits")
        for node in self.nodes:
            expect("level-0 files" not in node.logged(), f"{node} stalls writes for its merges")
        return refused

    def write(self, values, **options):
        until = time.monotonic() + PATIENCE
        while values := self.try_write(values, **options):
            expect(time.monotonic() < until, "the disk stays full")
            time.sleep(0.5)
        if self.is_near_margin:
            time.sleep(0.2)  # A faster client could finish before the node measures its space.

    def put_all(self, **options):
        self.random.shuffle(self.batches)
        for keys in self.batches:
            self.write({key: (next(self.stamps), VALUE_BYTES) for key in keys}, **options)

    def trickle(self):
        """Writes a small value, whose key sorts among the others. Returns whether that succeeds."""
        return not self.try_write({self.random.randrange(10**6, 10**7): (next(self.stamps), 100)})

    def come_to_rest(self):
        """Trickles until the nodes have neither refused a write nor merged for a while."""
        limits = [bytes_written(node) + 4 * self.row.data for node in self.nodes]
        begun = disturbed = time.monotonic()
        total = 0
        while time.monotonic() < disturbed + REST_SECONDS:
            written = [bytes_written(node) for node in self.nodes]
            expect(all(map(int.__le__, written, limits)), "a node keeps rewriting its files")
            expect(time.monotonic() < begun + PATIENCE, "the nodes do not come to rest")
            if not self.trickle() or sum(written) > total + MIB or any(map(is_merging, self.nodes)):
                disturbed, total = time.monotonic(), sum(written)
            time.sleep(0.2)

    def approach_margin(self):
        """A first shortage makes the node drop its garbage, which would add to the room."""
        [disk], self.is_near_margin = self.disks, True
        live = 64 * MIB + self.row.data  # With the reserve.
        disk.resize(live + MARGIN + self.row.room)
        self.wait(lambda: disk.used() < live + self.row.room, "the node drops its garbage")
        self.come_to_rest()


@contextlib.contextmanager
def busy_core(folder):
    """The processes that start meanwhile share one core with a loop."""
    cores = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {max(cores)})
    loop = Process(folder, "loop").launch(
        [sys.executable, "-c", f"import os\nwhile os.getppid() == {os.getpid()}: pass"])
    try:
        yield
    finally:
        loop.stop(kill=True)
        os.sched_setaffinity(0, cores)


def check(row, kvserver, shards, shim):
    with scratch() as folder, contextlib.ExitStack() as stack:
        # Frequent flushes give a small store as many tables as a large one. Near the margin, their
        # merges would free the space that only a rewrite frees in a large store.
        flags = [] if row.room else ["--snapshot-log-bytes=2MiB"]
        subject = (Shards(shards, shim, folder, row.groups) if row.groups
                   else Servers(kvserver, shim, folder, row.nodes, flags))
        size = 4 * row.data + 2048 * MIB  # The manual's rule.
        disks = [stack.enter_context(Disk(folder / node.name, size)) for node in subject.nodes]
        for node in subject.nodes:
            stack.callback(node.stop, kill=True)
        if row.slow_syncs:
            (folder / "slow-syncs").touch()
        if row.slow_merges:
            (folder / "slow-merges").write_text("2")
        if row.threads:
            (folder / "threads").write_text(str(row.threads))
        run = Run(row, folder, subject, disks)
        try:
            with busy_core(folder) if row.busy else contextlib.nullcontext():
                run.check()
            run.check_values()
        except Exception:
            sys.stdout.writelines(last_lines(subject.nodes, 12))
            raise


def case_of(row):
    def case(programs):
        check(row, *programs)
    case.__name__ = row.name
    return case


def main():
    enter_mount_namespace()
    programs = [os.path.abspath(path) for path in sys.argv[1:4]]
    return run_cases([case_of(row) for row in TABLE], programs, sys.argv[4:])


if __name__ == "__main__":
    sys.exit(main())
