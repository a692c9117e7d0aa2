#!/usr/bin/env python3
"""How soon a node with much data is back after `kill -9`, and how soon a new one has all of it.

    tests/bench/large_state.py build/bench/kvserver/kvserver                # 500 MB
    tests/bench/large_state.py --megabytes 1000 build/bench/kvserver/kvserver

Three nodes on this machine, values of 2 KiB, both stores. A node is killed under load and misses a
second of writes, three times. Then clients write at a quarter of the highest rate that they have
reached, for ten seconds and on until a new node is ready. Each second has its p99; shown are their
median and the highest. The clients add up to 200 MB.

With --life GIB, it plays the life of a full cache of that size under steady writes: restarts, a
backup, a comparison, `kill -9` of the leader, a replacement, a mass deletion and a mass expiry.

    tests/bench/large_state.py --life 4 --store memory KVSERVER
    tests/bench/large_state.py --life 12 --store rocksdb --nodes 1 KVSERVER

A run of a tenth of the size comes first, so a growth above 10 is faster than that of the data. A
silence is the longest wait for /livez of a serving node. Memory is that of the largest node. The
exit code is 1 if the full run has a silence above 100 ms, or an election or a failed write without
a staged fault. Each node needs up to four times the size on disk.

With --ratio, one node with its data in memory gives one figure instead, on the last line:

    window     MiB of a snapshot that reach a new node in one round trip of 70 ms
    received   the bytes that a new node receives, against the data, when four fifths of the keys
               were written again after the newest snapshot
    written    the bytes written to files for a small write, from one snapshot to the next, against
               those of an empty node; needs wrk
"""
import argparse
import concurrent.futures
import contextlib
import glob
import math
import os
import statistics
import sys
import time
from collections.abc import Iterator
from itertools import islice
from pathlib import Path

from cache_life import unsteady_phases
from loaded import LoadedCluster
from measure import MeasuredCluster, number_in
from rig.network import LINKS, Network
from rig.node import wait_ready
from sampling import sampled

VALUE_BYTES = 2048
STORES = ("memory", "rocksdb")


def seconds_of(work):
    begun = time.monotonic()
    work()
    return time.monotonic() - begun


def transfer_rate(folder, joining):
    """MB a second at which a snapshot grows in `folder`, until the future `joining` is done."""
    seen = {}
    while not joining.done():
        for path in glob.glob(f"{folder}/*[0-9].tmp"):
            with contextlib.suppress(OSError):
                seen.setdefault(os.path.getsize(path), time.monotonic())
        time.sleep(0.05)
    joining.result()
    if len(seen) < 2:
        return math.nan
    return (max(seen) - min(seen)) / (seen[max(seen)] - seen[min(seen)]) / 1e6


def profile(arguments, title, cluster, node):
    if not arguments.profile:
        return contextlib.nullcontext()
    return sampled(title, lambda: {**cluster.roles(), cluster.processes()[node].pid: "that node"})


def restart(cluster, arguments):
    """Seconds until a killed node is ready."""
    with cluster.loading(arguments.binary, connections=16, value_bytes=VALUE_BYTES) as seconds:
        next(seconds)
        cluster.nodes[2].stop(kill=True)
        next(seconds)
    with profile(arguments, "a restart", cluster, 3):
        return seconds_of(lambda: wait_ready([cluster.nodes[2].start()]))


def join(cluster, arguments):
    """Seconds until a new node is ready, and the rate of the transfer."""
    with profile(arguments, "a node joins", cluster, 4), \
            concurrent.futures.ThreadPoolExecutor() as beside:
        new = beside.submit(seconds_of, cluster.grow)
        rate = transfer_rate(f"{cluster.folder}/node-4/snapshots", new)
        return new.result(), rate


def p99_of(seconds):
    each = [second["p99"] for second in seconds]
    return f"{statistics.median(each):5.0f} {max(each):4.0f} ms"


def quarter_of_highest_rate(cluster, binary, load):
    with cluster.loading(binary, **load) as seconds:
        quarter = int(statistics.mean(second["rate"] for second in islice(seconds, 5)) / 4)
    time.sleep(5)  # The disk is still busy with that.
    return quarter


def measure(store, cluster, arguments):
    load = {"connections": arguments.clients, "value_bytes": VALUE_BYTES}
    keys = arguments.megabytes * 1_000_000 // VALUE_BYTES
    filled = seconds_of(lambda: cluster.fill(keys, VALUE_BYTES))
    back = " ".join(f"{restart(cluster, arguments):4.2f}" for _ in range(3))
    quarter = quarter_of_highest_rate(cluster, arguments.binary, load)
    with cluster.loading(arguments.binary, rate=quarter, **load) as seconds:
        before = list(islice(seconds, 10))
        new, transfer = join(cluster, arguments)
        meanwhile = list(islice(seconds, math.ceil(new)))
    failed = sum(second["failed"] for second in before + meanwhile)
    print(f"{store:8} {filled:8.1f} s {back:>17} s {new:8.1f} s {transfer:6.0f} {quarter:10} "
          f"{failed:7.0f} {p99_of(before)} {p99_of(meanwhile)} {cluster.memory_mib():12.0f}",
          flush=True)


@contextlib.contextmanager
def one_node(arguments: argparse.Namespace, megabytes: int,
             network: Network | None = None) -> Iterator[MeasuredCluster]:
    """Its newest snapshot has all the data, and little log follows it."""
    keys = megabytes * 1_000_000 // VALUE_BYTES
    with MeasuredCluster.running(arguments.binary, ["--max-data=0"], size=1, network=network,
                                 parent=arguments.folder) as cluster:
        folder = cluster.nodes[0].data / "snapshots"
        cluster.fill(keys, VALUE_BYTES)
        while True:
            time.sleep(0.2)
            cluster.wait(lambda: not any(folder.glob("*.tmp")), "no snapshot is being written")
            with contextlib.suppress(FileNotFoundError):
                if sum(file.stat().st_size for file in folder.iterdir()) >= keys * VALUE_BYTES:
                    break
            cluster.fill(keys // 10, VALUE_BYTES)
        yield cluster


def window(arguments: argparse.Namespace) -> float:
    round_trip, network = 0.07, Network()
    network.latencies = dict.fromkeys(LINKS, round_trip / 2)
    with one_node(arguments, arguments.megabytes, network) as cluster, \
            concurrent.futures.ThreadPoolExecutor() as beside:
        rate = transfer_rate(f"{cluster.folder}/node-2/snapshots", beside.submit(cluster.grow))
    print(f"{rate:.0f} MB/s")
    return rate * 1e6 * round_trip / 2**20


def received(arguments: argparse.Namespace) -> float:
    with one_node(arguments, arguments.megabytes) as cluster:
        cluster.fill(arguments.megabytes * 800_000 // VALUE_BYTES, VALUE_BYTES)
        print(f"ready after {seconds_of(cluster.grow):.1f} s")
        first, new = cluster.nodes
        return new.metric("raft_bytes_received_total") / first.status()["bytes"]


def bytes_per_write(cluster: MeasuredCluster) -> float:
    node = cluster.nodes[0]

    def counts() -> tuple[float, int, int]:
        io = Path(f"/proc/{node.process.pid}/io").read_text()
        return (number_in(io, r"wchar: (\d+)"), node.status()["applied"],
                node.metric("raft_snapshots_taken_total"))

    before, in_files, writes, snapshots = counts(), 0.0, 0.0, 0.0
    while not snapshots:
        cluster.measure("PUT", 8, seconds=1, keys=20_000, depth=64)
        in_files, writes, snapshots = (now - then for now, then in zip(counts(), before))
        if snapshots and in_files < node.status()["bytes"]:  # That file was written before.
            before, snapshots = counts(), 0
    print(f"{in_files / writes:.0f} bytes for each of {writes} writes", flush=True)
    return in_files / writes


def written(arguments: argparse.Namespace) -> float:
    with one_node(arguments, 0) as cluster:
        empty = bytes_per_write(cluster)
    with one_node(arguments, arguments.megabytes) as cluster:
        return bytes_per_write(cluster) / empty


RATIOS = {"window": window, "received": received, "written": written}


def positive(text: str) -> float:
    if not float(text) > 0:
        raise ValueError(text)
    return float(text)


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", help="kvserver")
    parser.add_argument("--megabytes", type=int, default=500)
    parser.add_argument("--clients", type=int, default=64, help="that write beside the new node")
    parser.add_argument("--folder", default=os.getcwd(), help="on the disk to be tried")
    parser.add_argument("--profile", action="store_true", help="sample with perf meanwhile")
    parser.add_argument("--ratio", choices=RATIOS)
    parser.add_argument("--store", choices=STORES, help="only this one")
    life = parser.add_argument_group("the life of a full cache")
    life.add_argument("--life", type=positive, metavar="GIB")
    life.add_argument("--nodes", type=int, choices=(1, 3, 5), default=3)
    life.add_argument("--small", action="store_true",
                      help="values of 50 to 500 bytes, not of 100 to 16,000")
    life.add_argument("--rate", type=positive, default=10, help="of the steady writes, in MB/s")
    life.add_argument("--seconds", type=positive, default=60, help="of a phase with only those")
    life.add_argument("--logs", type=Path, help="a folder that keeps the nodes' logs")
    arguments = parser.parse_args()
    stores = [arguments.store] if arguments.store else STORES
    if arguments.life:
        if arguments.life < 0.1:
            parser.error("--life needs at least 0.1 GiB")
        unsteady = [phase for store in stores for phase in unsteady_phases(arguments, store)]
        sys.exit(f"not steady: {', '.join(unsteady)}" if unsteady else 0)
    if arguments.ratio:
        print(f"{RATIOS[arguments.ratio](arguments):.2f}")
        return

    print("store     filled in   back after a kill   new node   MB/s   writes/s  failed    "
          "p99 before     meanwhile   MiB a node")
    for store in stores:
        flags = [f"--store={store}", "--max-data=0"]
        with LoadedCluster.running(arguments.binary, flags, parent=arguments.folder) as cluster:
            measure(store, cluster, arguments)


if __name__ == "__main__":
    main()
