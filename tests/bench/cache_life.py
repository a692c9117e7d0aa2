"""The phases of `large_state.py --life`, and their table."""
import argparse
import contextlib
import dataclasses
import shutil
import time
from collections.abc import Iterator
from pathlib import Path

from loaded import LoadedCluster
from measure import number_in
from rig.checks import expect, wait_for
from rig.node import Node, wait_ready, wait_voters
from steady_clients import Clients, Keys

SILENCE_MAX = 0.1
PHASE_SECONDS_MAX = 1800
COLUMNS = ["phase", "s", "elections", "failed writes", "silence, ms", "slowest write, ms",
           "peak MiB", "MiB at the end"]


@dataclasses.dataclass
class Row:
    seconds: float
    elections: int
    failures: float
    silence: float
    slowest_write: float
    peak_mib: float
    last_mib: float
    is_fault: bool

    def cells(self) -> list[str]:
        return [f"{self.seconds:.1f}", *(f"{figure:,.0f}" for figure in (
            self.elections, self.failures, self.silence * 1000, self.slowest_write * 1000,
            self.peak_mib, self.last_mib))]

    def is_steady(self) -> bool:
        is_disturbed = self.elections > 0 or self.failures > 0
        return self.silence <= SILENCE_MAX and (self.is_fault or not is_disturbed)


def print_row(cells: list[str]) -> None:
    print(f"| {' | '.join(cells)} |", flush=True)


class Life:
    """Plays the phases. `smaller` has the rows of a run with less data, or none."""

    def __init__(self, cluster: LoadedCluster, clients: Clients, smaller: dict[str, Row]) -> None:
        self.cluster, self.clients, self.smaller = cluster, clients, smaller
        self.nodes: list[Node] = cluster.nodes
        self.rows: dict[str, Row] = {}

    def play(self, seconds: float) -> None:
        columns = COLUMNS + (["growth of time", "growth of peak"] if self.smaller else [])
        print_row(columns)
        print("|---" + "|--:" * (len(columns) - 1) + "|")
        keys, has_peers = range(self.clients.keys.count), len(self.nodes) > 1
        with self.phase("fill"):
            self.clients.fill(keys)
        with self.phase("writes"):
            time.sleep(seconds)
        for node in self.nodes:
            with self.phase(f"restart of {node}", is_fault=True):
                self.restart(node, kill=False)
        with self.phase("writes after the restarts"):
            time.sleep(seconds)
        with self.phase("backup"):
            self.back_up()
        if has_peers:
            with self.phase("comparison"):
                self.compare()
        with self.phase("`kill -9` of the leader", is_fault=True):
            self.restart(self.cluster.leader(), kill=True)
        if has_peers:
            with self.phase("replacement of a follower", is_fault=True):
                self.replace(self.cluster.others(self.cluster.leader())[-1])
        with self.phase("a quarter is deleted", aftermath=seconds / 2):
            reply = self.nodes[0].ask("DELETE", "/v1/kv?prefix=0/&timeout=10m", timeout=None)
            expect(reply.status == 200, f"the deletion gets {reply.status}: {reply.body}")
        with self.phase("it is written again"):
            deadline = time.monotonic() + self.rows["fill"].seconds / 2
            self.clients.fill(keys[::4], deadline)
        time.sleep(max(0, deadline - time.monotonic()))
        with self.phase("it expires at once", aftermath=seconds / 2):
            self.await_expiry()

    @contextlib.contextmanager
    def phase(self, name: str, is_fault: bool = False, aftermath: float = 0) -> Iterator[None]:
        """All figures but the time also cover the seconds of `aftermath`."""
        for node in self.nodes:
            Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")  # Resets the peak.
        term, begun = self.cluster.leadership()[1], time.monotonic()
        yield
        wait_ready(self.nodes, PHASE_SECONDS_MAX)
        seconds = time.monotonic() - begun
        time.sleep(aftermath)
        wait_ready(self.nodes, PHASE_SECONDS_MAX)
        silence, slowest_write, failures = self.clients.take_figures()
        resident = max(number_in(Path(f"/proc/{node.process.pid}/status").read_text(),
                                 r"VmRSS:\s+(\d+)") for node in self.nodes)
        row = self.rows[name] = Row(seconds, self.cluster.leadership()[1] - term, failures, silence,
                                    slowest_write, self.cluster.memory_mib(), resident / 1024,
                                    is_fault)
        small = self.smaller.get(name)
        growth = [row.seconds / small.seconds, row.peak_mib / small.peak_mib] if small else []
        print_row([name, *row.cells(), *(f"{factor:.1f}" for factor in growth)])

    def restart(self, node: Node, kill: bool) -> None:
        with self.clients.avoiding(node):
            code = node.stop(kill)
            expect(kill or code == 0, f"{node} stops with {code}")
            wait_ready([node.start()], PHASE_SECONDS_MAX)

    def back_up(self) -> None:
        """Discards the bytes, so that it needs no disk."""
        with contextlib.closing(self.cluster.leader().connect(PHASE_SECONDS_MAX)) as link:
            link.request("GET", "/v1/snapshot")
            reply = link.getresponse()
            expect(reply.status == 200, f"the backup gets {reply.status}")
            while reply.read(1 << 20):
                pass

    def compare(self) -> None:
        reply = self.nodes[0].ask("POST", "/v1/cluster/compare?timeout=10m", timeout=None)
        expect(reply.json().get("verdict") == "equal", f"the comparison ends with {reply.body}")

    def replace(self, node: Node) -> None:
        with self.clients.avoiding(node):
            node.stop(kill=True)
            shutil.rmtree(node.data)
            node.launch([node.binary, "replace", *node.all_flags(), *self.cluster.join_flags(node)])
            wait_ready([node], PHASE_SECONDS_MAX)
            wait_voters(self.nodes, PHASE_SECONDS_MAX)

    def await_expiry(self) -> None:
        """Some keys were evicted or overwritten, so it waits until the count stands still."""
        leader = self.cluster.leader()

        def has_ended() -> bool:
            expired, applied = leader.metric("kv_expired_total"), leader.status()["applied"]
            time.sleep(0.2)
            return bool(leader.status()["applied"] > applied
                        and leader.metric("kv_expired_total") == expired > 0)

        wait_for(self.nodes, has_ended, "the keys expire", PHASE_SECONDS_MAX)


def run(arguments: argparse.Namespace, store: str, share: float,
        smaller: dict[str, Row]) -> dict[str, Row]:
    mib = int(arguments.life * share * 1024)
    keys = Keys(mib << 20, arguments.small)
    print(f"\n--store={store}, nodes: {arguments.nodes}, {mib:,} MiB in {keys.count:,} keys\n")
    with LoadedCluster.running(arguments.binary, [f"--store={store}", f"--max-data={mib}MiB"],
                               size=arguments.nodes, parent=arguments.folder) as cluster:
        life = Life(cluster, Clients(cluster.nodes, keys, arguments.rate * 1e6), smaller)
        try:
            with life.clients.running():
                life.play(arguments.seconds * share)
        finally:
            if arguments.logs:
                arguments.logs.mkdir(parents=True, exist_ok=True)
                for node in cluster.nodes:
                    shutil.copy(node.log, arguments.logs / f"{store}-{mib}-{node.log.name}")
        return life.rows


def unsteady_phases(arguments: argparse.Namespace, store: str) -> list[str]:
    rows = run(arguments, store, 1, smaller=run(arguments, store, 0.1, {}))
    return [f"{name} ({store})" for name, row in rows.items() if not row.is_steady()]
