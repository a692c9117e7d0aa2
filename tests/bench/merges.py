#!/usr/bin/env python3
"""What the merges of a large RocksDB store cost. Each server that is named runs once, in turn.

    tests/bench/merges.py fill OLD NEW NEW OLD
    tests/bench/merges.py latency --nodes 3 --megabytes 1000 OLD NEW NEW OLD

    fill      Writes the keys in random order. Prints the throughput, and until the merges have
              ended, the bytes written to files and the peak size of a node's directory.
    latency   Deletes half of the keys, so that all nodes rewrite their stores. Prints the p99 of
              small reads and writes for each second of the rewrite, and the number of elections.
"""
import argparse
import concurrent.futures
import contextlib
import json
import random
import statistics
import time
from pathlib import Path

from loaded import LoadedCluster
from rig.checks import expect
from rig.node import Node

VALUE = b"v" * 100_000
WRITERS = 8


def megabytes_written(cluster: LoadedCluster) -> float:
    pages = (Path(f"/proc/{each.pid}/io").read_text() for each in cluster.processes().values())
    return sum(int(page.split()[3]) for page in pages) / 1e6


def megabytes_stored(node: Node) -> float:
    total = 0
    for file in node.data.glob("*/*"):
        with contextlib.suppress(FileNotFoundError):
            total += file.stat().st_size
    return total / 1e6


def write(node: Node, keys: list[str]) -> float:
    """Returns the time of the last reply."""
    with contextlib.closing(node.connect(None)) as connection:
        for key in keys:
            connection.request("PUT", f"/v1/kv/{key}?timeout=60s", VALUE)
            reply = connection.getresponse()
            expect(reply.status == 201, f"a write gets {reply.read()!r}")
    return time.monotonic()


def store(cluster: LoadedCluster, keys: list[str]) -> str:
    """Returns when the merges have ended."""
    node, begun, peak, written = cluster.leader(), time.monotonic(), 0.0, [0.0]
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        ends = [pool.submit(write, node, keys[at::WRITERS]) for at in range(WRITERS)]
        while not all(end.done() for end in ends) or written[-1] > written[-15:][0]:
            time.sleep(0.2)
            peak = max(peak, megabytes_stored(node))
            written.append(megabytes_written(cluster))
    rate = len(keys) * len(VALUE) / 1e6 / (max(end.result() for end in ends) - begun)
    return (f"{rate:.1f} MB/s, at rest after {time.monotonic() - begun:.0f} s, "
            f"{written[-1]:.0f} MB written, {peak:.0f} MB at the peak")


def fill(cluster: LoadedCluster, keys: list[str]) -> str:
    return store(cluster, random.Random(1).sample(keys, len(keys)))


def latency(cluster: LoadedCluster, keys: list[str]) -> str:
    store(cluster, keys)
    leader, term = cluster.leadership()
    deletes = [{"op": "delete", "key": key} for at, key in enumerate(keys) if at % 25 < 13]
    for at in range(0, len(deletes), 128):
        reply = leader.ask("POST", "/v1/batch?timeout=60s", json.dumps(deletes[at:at + 128]))
        expect(reply.status == 200, f"a batch gets {reply}")
    merging: list[float] = []
    idle: list[float] = []
    written, failed = megabytes_written(cluster), 0.0
    with cluster.loading(cluster.binary, rate=1000, reads=50, keys=100) as seconds:
        while len(idle) < 6:
            second, before = next(seconds), written
            written, failed = megabytes_written(cluster), failed + second["failed"]
            (merging if written > before + 10 else idle).append(second["p99"])
    return (f"p99 {statistics.median(merging):.1f} ms (the median of {merging}), "
            f"{statistics.median(idle):.1f} ms without a merge, {failed:.0f} failures, "
            f"{cluster.leadership()[1] - term} elections")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    measures = {"fill": fill, "latency": latency}
    parser.add_argument("measure", choices=measures)
    parser.add_argument("servers", nargs="+")
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--megabytes", type=int, default=2000)
    options = parser.parse_args()
    keys = [f"{number:08}" for number in range(options.megabytes * 10**6 // len(VALUE))]
    flags = ["--store=rocksdb", "--max-data=0"]
    for server in options.servers:
        with LoadedCluster.running(server, flags, size=options.nodes) as cluster:
            print(f"{server}: {measures[options.measure](cluster, keys)}", flush=True)


if __name__ == "__main__":
    main()
