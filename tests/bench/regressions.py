#!/usr/bin/env python3
"""Times each ordinary request beside each kind of other work, and names what has become much worse.

    tests/bench/regressions.py OLD NEW
    tests/bench/regressions.py OLDER OLD NEW --stores memory --work counts,slow --requests read

Each program runs as a cluster of three, and the clients ask its leader. A row is one store and one
kind of other work; the last row of each store has a round trip of 20 ms between the nodes. The
programs take turns. In one window of the work, each ordinary request is sent about twelve times a
second, so its p99 is the longest time unless the window is long. "!" marks a cell with failures.

The last program is much worse than another one if a median is four times and 10 ms longer, or if
only its request fails. So it is if the work has less than half of its rate on the program before.
Such a row is measured three times, and the medians of the three count. The exit code is 1 if
anything is much worse.
"""
import argparse
import asyncio
import contextlib
import math
import multiprocessing
import statistics
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from mixed_work import (SMALL_DELETIONS, Ordinary, Work, data, keep_busy, ordinary_requests,
                        other_work, sample_all)
from rig.checks import PATIENCE, expect
from rig.cluster import Cluster
from rig.network import LINKS, Network
from rig.process import scratch

FACTOR, MARGIN_MS, RATE_SHARE = 4, 10, 0.5
ROUND_TRIP_MS = 20
WINDOWS_MAX = 3


class Cell(NamedTuple):
    median: float  # In milliseconds.
    p99: float
    fails: bool

    def __str__(self) -> str:
        return f"{self.median:9.1f}{self.p99:8.1f}{'!' if self.fails else ' '}"

    def is_much_worse_than(self, other: "Cell") -> bool:
        slower = self.median > max(FACTOR * other.median, other.median + MARGIN_MS)
        return not other.fails and (self.fails or slower)


class Column(NamedTuple):
    """What one program has done in a row."""
    cells: list[Cell]
    rate: float


@contextlib.contextmanager
def running(binary: str, store: str, round_trip_ms: int) -> Iterator[Cluster]:
    network = Network() if round_trip_ms else None
    flags = (f"--store={store}", "--election-timeout=3s")
    with scratch() as folder, Cluster(binary, folder, flags, network=network) as cluster:
        cluster.found()
        leader = cluster.leader()
        with ThreadPoolExecutor(8) as writers:
            for reply in writers.map(
                    lambda batch: leader.ask("POST", "/v1/batch?timeout=1m", batch), data()):
                expect(reply.status == 200, f"a batch gets {reply}")
        if network:
            network.latencies = dict.fromkeys(LINKS, round_trip_ms / 2000)
        yield cluster


def measure(cluster: Cluster, work: Work, kinds: list[Ordinary], seconds: float) -> Column:
    """The other work has a process of its own, so that it does not delay the timed clients."""
    port, (near, far) = cluster.leader().port, multiprocessing.Pipe()
    process = multiprocessing.get_context("fork").Process(
        target=lambda: asyncio.run(keep_busy(port, work, far)), daemon=True)
    process.start()
    far.close()
    near.recv()
    samples = asyncio.run(sample_all(port, kinds, seconds))
    near.send(None)
    rate = near.recv()
    process.join(PATIENCE)
    expect(process.exitcode == 0, "the other work does not end")
    cells = [Cell(statistics.median(times) * 1000,
                  sorted(times)[math.ceil(0.99 * len(times)) - 1] * 1000, failures > 0)
             for times, failures in samples]
    return Column(cells, rate)


def median_of(windows: list[Column]) -> Column:
    cells = [Cell(*map(statistics.median_high, zip(*repeated)))
             for repeated in zip(*(window.cells for window in windows))]
    return Column(cells, statistics.median(window.rate for window in windows))


def findings(columns: list[Column], work: Work, kinds: list[Ordinary]) -> Iterator[str]:
    *others, last = columns
    for number, other in enumerate(others, 1):
        for kind, before, now in zip(kinds, other.cells, last.cells):
            if now.is_much_worse_than(before):
                result = "fails" if now.fails else f"takes {now.median:.1f} ms"
                yield f"{kind.name} {result}, against {before.median:.1f} ms on program {number}"
    if last.rate < RATE_SHARE * others[-1].rate:
        yield f"the work has {last.rate:.1f} {work.unit}, against {others[-1].rate:.1f}"


def run_row(title: str, clusters: list[Cluster], work: Work, kinds: list[Ordinary],
            seconds: float) -> list[str]:
    windows: list[list[Column]] = [[] for _ in clusters]
    for number in range(WINDOWS_MAX):
        for cluster, own in zip(clusters, windows):
            own.append(measure(cluster, work, kinds, seconds))
        columns = list(map(median_of, windows))
        found = [f"{title}: {text}" for text in findings(columns, work, kinds)]
        if number == 0 and not found:
            break
    print(f"\n{title}\n{'':24}" + f"{'p50, ms':>9}{'p99':>8} " * len(clusters))
    for kind, *cells in zip(kinds, *(column.cells for column in columns)):
        print(f"  {kind.name:22}" + "".join(map(str, cells)))
    print(f"  {'work, ' + work.unit:22}" + "".join(f"{each.rate:9.1f}{'':9}" for each in columns),
          flush=True)
    return found


def is_named(name: str, parts: str) -> bool:
    return any(part in name for part in parts.split(","))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("older", nargs="+", metavar="OLD")
    parser.add_argument("newest", metavar="NEW")
    parser.add_argument("--stores", default="memory,rocksdb")
    parser.add_argument("--work", default="", help="parts of the titles of rows, with commas")
    parser.add_argument("--requests", default="", help="the same for the ordinary requests")
    parser.add_argument("--seconds", type=float, default=1.5, help="of one window")
    options = parser.parse_args()
    kinds = [kind for kind in ordinary_requests() if is_named(kind.name, options.requests)]
    found, rows_run = [], 0
    for store in options.stores.split(","):
        for round_trip_ms, works in ((0, other_work()), (ROUND_TRIP_MS, [SMALL_DELETIONS])):
            where = f"{store}, {round_trip_ms} ms apart" if round_trip_ms else store
            rows = {f"{where}, beside {work.name}": work for work in works}
            rows = {title: work for title, work in rows.items() if is_named(title, options.work)}
            if not rows or not kinds:
                continue
            with contextlib.ExitStack() as stack:
                clusters = [stack.enter_context(running(binary, store, round_trip_ms))
                            for binary in (*options.older, options.newest)]
                for title, work in rows.items():
                    found += run_row(title, clusters, work, kinds, options.seconds)
            rows_run += len(rows)
    if not rows_run:
        parser.error("no cell has such a name")
    print("", *found, f"{len(found)} much worse, of {rows_run * len(kinds)} cells", sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
