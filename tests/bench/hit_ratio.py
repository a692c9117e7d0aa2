#!/usr/bin/env python3
"""Replays a trace of keys against three nodes, and compares the hit ratio with three references.

    tests/bench/hit_ratio.py KVSERVER [--trace FILE] [--mixed] [--keys 1200] [-- FLAG...]

Each request is a GET, sent to the nodes in turn; a miss is followed by a PUT with a ttl of a day.
--max-data has room for --keys keys, and the references hold as many: FIFO, exact LRU, and Belady's
optimum, which knows the future. A trace is a gzipped sequence of big-endian 32-bit key numbers.
Without one, the requests follow a Zipf distribution over ten times as many keys as there is room.

Values have --value-bytes. With --mixed each key has its own size, from 100 bytes to 25 kB, the
limit has room for --keys keys of the mean size, and the default trace has scans of the largest
values. Then the share of the requested bytes that were hits is given too. The optimum is left out,
since Belady's rule does not find it for unequal sizes.
"""
import argparse
import collections
import gzip
import heapq
import json
import os
import random
import struct

from loaded import LoadedCluster

MIXED_SIZES = [100 << doublings for doublings in range(9)]
Sizes = dict[int, int]  # Of the value of each key.


def cost_of(value_bytes: int) -> int:
    """What --max-data counts for a key of 9 bytes with a ttl."""
    return (128 if value_bytes <= 1024 else 256) + 2 * 9 + value_bytes


def read_trace(path: str) -> list[int]:
    with gzip.open(path) as file:
        return [key for (key,) in struct.iter_unpack(">I", file.read())]


def zipf_trace(keys: int) -> list[int]:
    weights = [1 / rank for rank in range(1, keys + 1)]
    return random.Random(1).choices(range(keys), weights, k=5 * keys)


def with_scans(trace: list[int], sizes: Sizes, limit: int) -> list[int]:
    """Adds five runs of large new keys, each of half the limit, and their sizes."""
    mixed, part = [], -(-len(trace) // 5)
    for begin in range(0, len(trace), part):
        first = max(sizes) + 1
        scan = range(first, first + limit // 2 // MIXED_SIZES[-1])
        sizes.update(dict.fromkeys(scan, MIXED_SIZES[-1]))
        mixed += [*trace[begin:begin + part], *scan]
    return mixed


def queue_hits(trace: list[int], sizes: Sizes, limit: int, renews: bool) -> list[int]:
    """The requests that LRU hits if a hit renews a key, else those of FIFO."""
    held: collections.OrderedDict[int, int] = collections.OrderedDict()
    hits, held_bytes = [], 0
    for key in trace:
        if key in held:
            hits.append(key)
            if renews:
                held.move_to_end(key)
            continue
        held[key] = cost_of(sizes[key])
        held_bytes += held[key]
        while held_bytes > limit:
            held_bytes -= held.popitem(last=False)[1]
    return hits


def optimum_hits(trace: list[int], room: int) -> float:
    next_use, seen = [0] * len(trace), {}
    for at in reversed(range(len(trace))):
        next_use[at] = seen.get(trace[at], len(trace) + at)
        seen[trace[at]] = at
    held: dict[int, int] = {}
    farthest: list[tuple[int, int]] = []
    hits = 0
    for key, use in zip(trace, next_use):
        hits += key in held
        held[key] = use
        heapq.heappush(farthest, (-use, key))
        while len(held) > room:
            when, victim = heapq.heappop(farthest)
            if held.get(victim) == -when:
                del held[victim]
    return hits / len(trace)


def replay(trace: list[int], sizes: Sizes, cluster: LoadedCluster) -> tuple[list[int], int]:
    """The requests that were hits, and the number of keys that the cluster holds at the end."""
    nodes = [node.connect(30) for node in cluster.nodes]

    def ask(turn: int, method: str, target: str, body: bytes | None = None) -> tuple[int, bytes]:
        node = nodes[turn % len(nodes)]
        node.request(method, target, body)
        response = node.getresponse()
        return response.status, response.read()

    hits = []
    for at, key in enumerate(trace):
        status, _ = ask(at, "GET", f"/v1/kv/k{key:08x}")
        if status == 404:
            status, _ = ask(at, "PUT", f"/v1/kv/k{key:08x}?ttl=24h", b"v" * sizes[key])
        else:
            hits.append(key)
        if status not in (200, 201):
            raise SystemExit(f"request {at} was answered with {status}")
    return hits, json.loads(ask(0, "GET", "/v1/kv?prefix=k&count=true")[1])["count"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver", type=os.path.abspath)
    parser.add_argument("--trace")
    parser.add_argument("--mixed", action="store_true")
    parser.add_argument("--value-bytes", type=int, default=2000)
    parser.add_argument("--keys", type=int, default=1200)
    parser.add_argument("flags", nargs="*", help="further flags for the nodes")
    args = parser.parse_intermixed_args()
    try:
        trace = read_trace(args.trace) if args.trace else zipf_trace(10 * args.keys)
    except (OSError, EOFError, struct.error) as error:
        parser.error(f"cannot read the trace: {error}")
    if args.keys < 1 or not trace:
        parser.error("--keys must be positive, and the trace must not be empty")
    choices, draw = MIXED_SIZES if args.mixed else [args.value_bytes], random.Random(2)
    sizes = {key: draw.choice(choices) for key in sorted(set(trace))}
    limit = args.keys * sum(map(cost_of, choices)) // len(choices)
    if args.mixed and not args.trace:
        trace = with_scans(trace, sizes, limit)

    def ratio(hits: list[int]) -> str:
        of_bytes = sum(sizes[key] for key in hits) / sum(sizes[key] for key in trace)
        return f"{len(hits) / len(trace):.1%}" + (f" ({of_bytes:.1%} of bytes)" * args.mixed)

    with LoadedCluster.running(args.kvserver, [f"--max-data={limit}", *args.flags]) as cluster:
        ours, held = replay(trace, sizes, cluster)
    optimum = "" if args.mixed else f", optimum {optimum_hits(trace, args.keys):.1%}"
    print(f"kvserver {ratio(ours)} with {held} keys at the end; with {limit} bytes: "
          f"FIFO {ratio(queue_hits(trace, sizes, limit, renews=False))}, "
          f"LRU {ratio(queue_hits(trace, sizes, limit, renews=True))}{optimum}")


if __name__ == "__main__":
    main()
