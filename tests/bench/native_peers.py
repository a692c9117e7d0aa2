#!/usr/bin/env python3
"""Compares kvserver with etcd over gRPC and with Valkey over its own protocol.

    tests/bench/native_peers.py KVSERVER [DIRECTORY_OF_VALKEY]

The systems take turns, and the figures are median operations per second. Values have 128 bytes
unless the load says otherwise. h2load sends all its requests for one key. Valkey syncs every write
on its primary; "WAIT 1" also waits until one replica has received it, but not for that replica's
sync. Valkey's reads are not linearizable.
"""
import argparse
import collections
import json
import os
import statistics
import struct
import time
from collections.abc import Iterator
from pathlib import Path

import peers
import side_by_side

VALUE = "v" * 128
LARGE_VALUE = "v" * 100_000
WRITERS = (1, 64, 256)
WRITES = "write, {} in flight"
READS = "read, 64 in flight"
PIPELINED_WRITES = "write, 64 in flight on one connection"
PIPELINED_READS = "read, 64 in flight on one connection"
LARGE_READS = "read of 100 kB, 16 connections"

Results = Iterator[tuple[str, str, float]]  # The load, the system, and operations per second.


def h2load(running: peers.Running, seconds: int, target: str, *flags: str,
           body: bytes = b"") -> float:
    if body:
        (running.folder / "body").write_bytes(body)
        flags += ("-d", str(running.folder / "body"))
    report = peers.output("h2load", f"-D{seconds}", *flags, running.url + target)
    return int(peers.find(r"status codes: (\d+) 2xx", report)) / seconds


def measure_kvserver(binary: str, seconds: int) -> Results:
    requests = side_by_side.kvserver_requests(VALUE)
    with peers.kvserver(binary) as running:
        def wrk(load: str, keys: int, connections: int) -> float:
            return side_by_side.wrk(running, requests[load], keys, connections, seconds).rate

        def http1(target: str, *flags: str, body: str = "") -> float:
            return h2load(running, seconds, target, "--h1", *flags, body=body.encode())

        side_by_side.warm_up(running, requests["write"])
        for writers in WRITERS:
            yield (WRITES.format(writers), "kvserver",
                   wrk("write", side_by_side.WRITTEN_KEYS, writers))
        yield READS, "kvserver", wrk("read", side_by_side.READ_KEYS, 64)
        # h2load does not pipeline requests that have a body.
        yield PIPELINED_WRITES, "kvserver, pipeline", http1(f"/set?key=k1&value={VALUE}", "-m64")
        yield PIPELINED_READS, "kvserver, pipeline", http1("/v1/kv/k1", "-m64")
        keys = [f"k{number}" for number in range(64)]
        batch = json.dumps([{"op": "put", "key": key, "value": VALUE} for key in keys])
        yield PIPELINED_WRITES, "kvserver, batch", len(keys) * http1("/v1/batch", body=batch)
        query = "&".join(f"key={key}" for key in keys)
        yield PIPELINED_READS, "kvserver, multi-key GET", len(keys) * http1(f"/v1/kv?{query}")
        peers.fetch(running.port, "/v1/kv/large", LARGE_VALUE.encode())
        yield LARGE_READS, "kvserver", http1("/v1/kv/large", "-c16")


def measure_etcd(seconds: int) -> Results:
    key = b"\x0a\x02k1"  # Protocol Buffers: field 1 with 2 bytes, then field 2 with 128 bytes.
    messages = {"Range": key, "Put": key + b"\x12\x80\x01" + VALUE.encode()}
    with peers.etcd() as running:
        def grpc(method: str, connections: int, streams: int) -> float:
            frame = struct.pack(">BI", 0, len(messages[method])) + messages[method]
            return h2load(running, seconds, f"/etcdserverpb.KV/{method}", f"-c{connections}",
                          f"-m{streams}", "-H", "content-type: application/grpc",
                          "-H", "te: trailers", body=frame)

        for writers in WRITERS:
            streams = min(writers, 16)
            yield WRITES.format(writers), "etcd, gRPC", grpc("Put", writers // streams, streams)
        yield READS, "etcd, gRPC", grpc("Range", 4, 16)
        yield PIPELINED_WRITES, "etcd, gRPC", grpc("Put", 1, 64)
        yield PIPELINED_READS, "etcd, gRPC", grpc("Range", 1, 64)


def measure_valkey(programs: Path, seconds: int) -> Results:
    with peers.valkey(programs) as running:
        def bench(connections: int, expected_rate: int, *command: str, pipeline: int = 1) -> float:
            """valkey-benchmark takes a number of commands, not a duration."""
            count = expected_rate * seconds
            began = time.monotonic()
            peers.output(programs / "valkey-benchmark", "-p", str(running.port), "--csv",
                         "-c", str(connections), "-n", str(count), "-P", str(pipeline),
                         "-r", str(side_by_side.WRITTEN_KEYS), "--", *command)
            return count / (time.monotonic() - began)

        put, get = ("set", "k__rand_int__", VALUE), ("get", "k__rand_int__")
        for writers, expected_rate in zip(WRITERS, (1000, 27_000, 40_000)):
            commands = bench(writers, expected_rate, *put, ";", "wait", "1", "0")
            yield WRITES.format(writers), "Valkey, WAIT 1", commands / 2
        yield READS, "Valkey", bench(64, 70_000, *get)
        yield PIPELINED_WRITES, "Valkey, no WAIT", bench(1, 33_000, *put, pipeline=64)
        yield PIPELINED_READS, "Valkey", bench(1, 200_000, *get, pipeline=64)
        peers.output(programs / "valkey-cli", "-p", str(running.port), "set", "large", LARGE_VALUE)
        yield LARGE_READS, "Valkey", bench(16, 13_000, "get", "large")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver", type=os.path.abspath)
    parser.add_argument("valkey", nargs="?", type=Path,
                        help="the directory with valkey-server; without it Valkey is left out")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=3)
    args = parser.parse_args()
    peers.require(args.kvserver, "wrk", "h2load", "etcd")
    if args.valkey:
        peers.require(*(f"{args.valkey}/valkey-{name}" for name in ("server", "cli", "benchmark")))

    rates: dict[str, dict[str, list[float]]] = collections.defaultdict(dict)
    for _ in range(args.rounds):
        results = [*measure_kvserver(args.kvserver, args.seconds), *measure_etcd(args.seconds)]
        if args.valkey:
            results += measure_valkey(args.valkey.resolve(), args.seconds)
        for load, system, rate in results:
            rates[load].setdefault(system, []).append(rate)
    for load, systems in rates.items():
        print(load)
        for system, runs in systems.items():
            print(f"  {system:26}{statistics.median(runs):10,.0f}")


if __name__ == "__main__":
    main()
