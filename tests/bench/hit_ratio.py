#!/usr/bin/env python3
"""Replays a trace of keys against three nodes, and compares the hit ratio with three references.

    tests/bench/hit_ratio.py KVSERVER [--trace FILE] [--keys 1200] [-- FLAG...]

Each request is a GET, sent to the nodes in turn; a miss is followed by a PUT with a ttl of a day.
--max-data has room for --keys keys, and the references hold as many: FIFO, exact LRU, and Belady's
optimum, which knows the future. A trace is a gzipped sequence of big-endian 32-bit key numbers.
Without one, the requests follow a Zipf distribution over ten times as many keys as there is room.
"""
import argparse
import collections
import gzip
import heapq
import http.client
import json
import os
import random
import struct
import tempfile

import cluster

VALUE = b"v" * 2000
KEY_BYTES = 2 * (128 + 9) + len(VALUE)  # What --max-data counts for a key with a ttl.


def read_trace(path: str) -> list[int]:
    with gzip.open(path) as file:
        return [key for (key,) in struct.iter_unpack(">I", file.read())]


def zipf_trace(keys: int) -> list[int]:
    weights = [1 / rank for rank in range(1, keys + 1)]
    return random.Random(1).choices(range(keys), weights, k=5 * keys)


def queue_hits(trace: list[int], room: int, renews: bool) -> float:
    """The hit ratio of LRU if a hit renews a key, else that of FIFO."""
    held: collections.OrderedDict[int, None] = collections.OrderedDict()
    hits = 0
    for key in trace:
        hits += key in held
        if key in held and renews:
            held.move_to_end(key)
        held[key] = None
        if len(held) > room:
            held.popitem(last=False)
    return hits / len(trace)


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


def replay(trace: list[int], ports: list[int]) -> tuple[float, int]:
    """The hit ratio, and the number of keys that the cluster holds at the end."""
    nodes = [http.client.HTTPConnection("127.0.0.1", port, timeout=30) for port in ports]

    def ask(turn: int, method: str, target: str, body: bytes | None = None) -> tuple[int, bytes]:
        node = nodes[turn % len(nodes)]
        node.request(method, target, body)
        response = node.getresponse()
        return response.status, response.read()

    hits = 0
    for at, key in enumerate(trace):
        status, _ = ask(at, "GET", f"/v1/kv/k{key:08x}")
        if status == 404:
            status, _ = ask(at, "PUT", f"/v1/kv/k{key:08x}?ttl=24h", VALUE)
        else:
            hits += 1
        if status not in (200, 201):
            raise SystemExit(f"request {at} was answered with {status}")
    return hits / len(trace), json.loads(ask(0, "GET", "/v1/kv?prefix=k&count=true")[1])["count"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver", type=os.path.abspath)
    parser.add_argument("--trace")
    parser.add_argument("--keys", type=int, default=1200)
    parser.add_argument("flags", nargs="*", help="further flags for the nodes")
    args = parser.parse_intermixed_args()
    try:
        trace = read_trace(args.trace) if args.trace else zipf_trace(10 * args.keys)
    except (OSError, EOFError, struct.error) as error:
        parser.error(f"cannot read the trace: {error}")
    if args.keys < 1 or not trace:
        parser.error("--keys must be positive, and the trace must not be empty")
    flags = [f"--max-data={args.keys * KEY_BYTES}", *args.flags]
    with tempfile.TemporaryDirectory() as folder:
        with cluster.Cluster(args.kvserver, folder, flags=flags) as nodes:
            ours, held = replay(trace, list(nodes.http.values()))
    print(f"kvserver {ours:.1%} with {held} keys at the end; with {args.keys} keys: "
          f"FIFO {queue_hits(trace, args.keys, renews=False):.1%}, "
          f"LRU {queue_hits(trace, args.keys, renews=True):.1%}, "
          f"optimum {optimum_hits(trace, args.keys):.1%}")


if __name__ == "__main__":
    main()
