#!/usr/bin/env python3
"""How long a full cache takes to start beside Valkey, and what a shorter log costs its writes.

    tests/bench/start_time.py KVSERVER --valkey DIRECTORY_OF_VALKEY

For each of --percents (--snapshot-log-percent, or `default` for no such flag), three nodes are
filled to --data. A client then writes random keys at full speed, in rounds of 24 batches, and about
half of the keys evict another.

    writes   They are measured from one snapshot of a follower to a later one, for at least
             --seconds. The p99 is that of a round. The bytes to disk are the follower's, for each
             byte of keys and values.
    start    The writes stop when the follower's log has its average length, which is half the
             mean distance of those snapshots. The follower is killed and started, --starts times.
             A start ends when /readyz succeeds.

Valkey gets as many keys and the same kind of writes. It is killed when its append-only file has the
average length under its default rule, and its start ends when it has loaded that file.
The page cache is not emptied before a start.
"""
import argparse
import dataclasses
import os
import statistics
import time
from collections.abc import Callable, Sequence
from pathlib import Path

import peers
import turns
from full_caches import Batch, Kvserver, Valkey, Writes, wait
from loaded import LoadedCluster
from measure import number_in
from rig.checks import expect
from rig.process import Process

SIZES = {"small": [100], "mixed": [int(100 * 160 ** (n / 255)) for n in range(256)]}
KEY_BYTES = 11
LIMIT_BYTES_MIN = 64 << 20  # Valkey lets its log grow so far, however small the data is.


@dataclasses.dataclass
class Starts:
    keys: int
    snapshot_bytes: int
    log_bytes: int
    seconds: list[float]

    def median(self) -> float:
        return statistics.median(self.seconds)

    def __str__(self) -> str:
        return (f"start {turns.spread(self.seconds, '.2f')} s with {self.keys:,} keys, a snapshot "
                f"of {self.snapshot_bytes >> 20:,} MiB and a log of {self.log_bytes >> 20:,} MiB")


def time_starts(node: Process, start: Callable[[], None], count: int) -> list[float]:
    seconds = []
    for _ in range(count):
        node.stop(kill=True)
        os.sync()
        begun = time.monotonic()
        start()
        seconds.append(time.monotonic() - begun)
    return seconds


class TimedKvserver(Kvserver):
    """Notes the duration of each round of writes."""

    def __init__(self, cluster: LoadedCluster) -> None:
        super().__init__(cluster)
        self.rounds: list[float] = []

    def write(self, batches: list[Batch]) -> None:
        begun = time.monotonic()
        super().write(batches)
        self.rounds.append(time.monotonic() - begun)


class Follower:
    """The last node of a full cache, and the writes that make its log grow."""

    def __init__(self, cache: TimedKvserver, sizes: Sequence[int]) -> None:
        self.cache, self.node = cache, cache.nodes[-1]
        self.writes = Writes(cache, sizes, KEY_BYTES)
        self.writes.fill()
        expect(cache.installations() == 0, "the follower has received more than the log")
        self.entry_bytes = self.node.metric("raft_bytes_received_total") / cache.log_position()
        self.write_until_snapshot_after(cache.log_position())
        self.average_log_bytes = 0.0  # `measure_writes` finds it.

    def snapshot(self) -> tuple[int, int]:
        """The last index and the size of the newest snapshot, or zeros."""
        while files := sorted(self.node.data.glob("snapshots/*.snap")):
            try:
                return int(files[-1].name.split("-")[2]), files[-1].stat().st_size
            except FileNotFoundError:  # A newer one has replaced it.
                continue
        return 0, 0

    def is_taking_snapshot(self) -> bool:
        return any(self.node.data.glob("snapshots/*.snap.tmp"))

    def log_bytes(self) -> int:
        return int((self.cache.log_position() - self.snapshot()[0]) * self.entry_bytes)

    def disk_bytes(self) -> float:
        return number_in(Path(f"/proc/{self.node.process.pid}/io").read_text(),
                         r"\nwrite_bytes: (\d+)")

    def write_until_snapshot_after(self, index: int) -> int:
        """Returns the number of writes."""
        written = 0
        while self.snapshot()[0] <= index:
            written += self.writes.churn()
        return written

    def measure_writes(self, seconds_min: float) -> str:
        snapshots, disk_bytes = self.node.metric("raft_snapshots_taken_total"), self.disk_bytes()
        self.cache.rounds.clear()
        begun, written, first_index = time.monotonic(), 0, self.snapshot()[0]
        while time.monotonic() - begun < seconds_min:
            written += self.writes.churn()
        written += self.write_until_snapshot_after(self.snapshot()[0])
        seconds = time.monotonic() - begun
        to_disk = (self.disk_bytes() - disk_bytes) / (written * self.writes.pair_bytes)
        snapshots = self.node.metric("raft_snapshots_taken_total") - snapshots
        distance = (self.snapshot()[0] - first_index) / max(snapshots, 1)
        self.average_log_bytes = distance * self.entry_bytes / 2
        expect(self.cache.cluster.leader() is self.cache.nodes[0], "the leader has changed")
        rounds = sorted(self.cache.rounds)
        p50, p99 = (1000 * rounds[int(share * len(rounds))] for share in (0.5, 0.99))
        return (f"{written / seconds:,.0f} writes/s, p50 {p50:.0f} ms, p99 {p99:.0f} ms, "
                f"{to_disk:.1f} bytes to disk ({seconds:.0f} s; the follower took {snapshots} "
                f"snapshots and installed {self.cache.installations()})")

    def write_average_log(self) -> None:
        # At full speed, the log can outgrow its average while the snapshot is still being written.
        while self.log_bytes() > self.average_log_bytes or self.is_taking_snapshot():
            self.writes.churn(4)
            wait([self.node], lambda: not self.is_taking_snapshot(), "the snapshot is written")
        while self.log_bytes() < self.average_log_bytes:
            self.writes.churn(4)

    def measure_starts(self, count: int) -> Starts:
        def are_idle() -> bool:
            return all(node.status()["applied"] >= position
                       and not any(node.data.glob("snapshots/*.tmp")) for node in self.cache.nodes)

        def start() -> None:
            self.cache.start_again(self.node)
            self.cache.wait_ready(self.node)
            expect(self.node.status()["applied"] >= position, "a node is ready before its replay")

        position, snapshot = self.cache.log_position(), self.snapshot()
        wait(self.cache.nodes, are_idle, "all nodes are idle")
        seconds = time_starts(self.node, start, count)
        expect(self.snapshot() == snapshot, "the follower has taken another snapshot")
        return Starts(self.cache.keys(), snapshot[1], self.log_bytes(), seconds)


def run_kvserver(options: argparse.Namespace, values: str, percent: str) -> Starts:
    name = f"{values} values, kvserver at {percent}"
    flags = [] if percent == "default" else [f"--snapshot-log-percent={percent}"]
    with TimedKvserver.running(options.kvserver, options.data, *flags) as cache:
        assert isinstance(cache, TimedKvserver)
        follower = Follower(cache, SIZES[values])
        print(f"{name}: {follower.measure_writes(options.seconds)}", flush=True)
        follower.write_average_log()
        starts = follower.measure_starts(options.starts)
    print(f"{name}: {starts}", flush=True)
    return starts


def fill_valkey(cache: Valkey, writes: Writes, keys: int) -> None:
    """Sets the limit at which Valkey holds so many keys, and rewrites its append-only file."""
    def is_rewritten() -> bool:
        return cache.info("aof_rewrite_in_progress") == cache.info("aof_rewrite_scheduled") == "0"

    for first in range(0, keys, writes.batch_keys):
        cache.write([writes.batch(range(first, min(keys, first + writes.batch_keys)))])
    writes.filled = keys
    wait(cache.nodes[:1], is_rewritten, "Valkey's own rewrite ends")
    limit = int(cache.info("used_memory")) - int(cache.info("mem_not_counted_for_evict"))
    expect(cache.ask(b"CONFIG SET maxmemory %d" % limit) == "+OK\r\n", "Valkey rejects its limit")
    wait(cache.nodes[:1], lambda: "started" in cache.ask(b"BGREWRITEAOF"), "a rewrite begins")
    wait(cache.nodes[:1], is_rewritten, "the rewrite ends")


def run_valkey(options: argparse.Namespace, values: str, keys: int) -> Starts:
    with Valkey.running(options.valkey, 0) as cache:
        primary, replica = cache.nodes
        replica.stop(kill=True)
        writes = Writes(cache, SIZES[values], KEY_BYTES)
        fill_valkey(cache, writes, keys)
        # Valkey rewrites the file when it has doubled.
        base = int(cache.info("aof_base_size"))
        average = (max(LIMIT_BYTES_MIN, 2 * base) - base) / 2
        while (log_bytes := int(cache.info("aof_current_size")) - base) < average:
            writes.churn(4)
        keys = cache.keys()

        def start() -> None:
            cache.start_again(primary)
            wait([primary], lambda: cache.info("loading") == "0", "Valkey has loaded its file")
            expect(cache.keys() == keys, "Valkey has other keys after its start")

        starts = Starts(keys, base, log_bytes, time_starts(primary, start, options.starts))
    print(f"{values} values, Valkey: {starts}", flush=True)
    return starts


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver", type=os.path.abspath)
    parser.add_argument("--valkey", type=os.path.abspath, metavar="DIRECTORY")
    parser.add_argument("--data", type=int, default=1024, metavar="MIB")
    parser.add_argument("--values", nargs="+", choices=list(SIZES), default=list(SIZES),
                        help="small values have 100 bytes, and mixed ones 100 to 16,000")
    parser.add_argument("--percents", nargs="+", default=["default", "100"], metavar="N")
    parser.add_argument("--seconds", type=float, default=60)
    parser.add_argument("--starts", type=int, default=3)
    options = parser.parse_args()
    if options.data < 1 or options.starts < 1:
        parser.error("--data and --starts are numbers from 1")
    if options.valkey:
        peers.require(f"{options.valkey}/valkey-server")
    return options


def main() -> None:
    options = parse_options()
    for values in options.values:
        own = {percent: run_kvserver(options, values, percent) for percent in options.percents}
        if options.valkey:
            valkey = run_valkey(options, values, max(starts.keys for starts in own.values()))
            for percent, starts in own.items():
                print(f"{values} values, kvserver at {percent}: "
                      f"{starts.median() / valkey.median():.2f} of Valkey's time", flush=True)


if __name__ == "__main__":
    main()
