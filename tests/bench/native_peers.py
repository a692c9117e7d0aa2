#!/usr/bin/env python3
"""Compares kvserver with etcd over gRPC and with Valkey over its own protocol.

    tests/bench/native_peers.py KVSERVER [DIRECTORY_OF_VALKEY]

The systems take turns, as turns.py describes, and the figures are operations per second. The
default loads are those of the manual. A number in a load's name counts the requests in flight.

    pipelined-*  64 requests are in flight on one connection. etcd has no such load.
    batch-*      kvserver gets 64 keys in one request, and Valkey gets them pipelined.
    large-read   16 connections read a value of 100 kB. All other values have 128 bytes.

h2load sends all its requests for one key. Valkey syncs every write on its primary. Without
pipelining it also waits until one replica has received the write, but not for that replica's sync.
Valkey's reads are not linearizable.
"""
import contextlib
import functools
import json
import os
import struct
from collections.abc import Callable
from pathlib import Path

import peers
import side_by_side
import turns
from side_by_side import READ_KEYS, WRITTEN_KEYS

VALUE = "v" * 128
LARGE_VALUE = "v" * 100_000
IN_FLIGHT = (1, 64, 256)
LOADS = [*(f"{kind}-{count}" for kind in ("write", "read") for count in IN_FLIGHT),
         "pipelined-write", "pipelined-read", "batch-write", "batch-read", "large-read"]
PUBLISHED = ["write-1", "write-256", "read-256", "pipelined-read"]

Loads = dict[str, Callable[[], float]]  # Each runs one round, and returns operations per second.


def h2load(running: peers.Running, seconds: int, target: str, *flags: str,
           body: bytes = b"") -> float:
    if body:
        (running.folder / "body").write_bytes(body)
        flags += ("-d", str(running.folder / "body"))
    report = peers.output("h2load", f"-D{seconds}", *flags, running.url + target)
    return int(peers.find(r"status codes: (\d+) 2xx", report)) / seconds


def kvserver_loads(running: peers.Running, seconds: int,
                   wrk_runs: list[side_by_side.Figures]) -> Loads:
    """Adds to `wrk_runs` the figures of each round that has latencies."""
    def wrk(kind: str, keys: int, connections: int) -> float:
        wrk_runs.append(side_by_side.wrk(running, requests[kind], keys, connections, seconds))
        return wrk_runs[-1].rate

    def http1(target: str, *flags: str, body: str = "") -> float:
        return h2load(running, seconds, target, "--h1", *flags, body=body.encode())

    requests = side_by_side.kvserver_requests(VALUE)
    side_by_side.warm_up(running, requests["write"])
    peers.fetch(running.port, "/v1/kv/large", LARGE_VALUE.encode())
    keys = [f"k{number + 1}" for number in range(64)]
    batch = json.dumps([{"op": "put", "key": key, "value": VALUE} for key in keys])
    return {**{f"{kind}-{count}": functools.partial(wrk, kind, spread, count)
               for kind, spread in (("write", WRITTEN_KEYS), ("read", READ_KEYS))
               for count in IN_FLIGHT},
            # h2load does not pipeline requests that have a body.
            "pipelined-write": lambda: http1(f"/set?key=k1&value={VALUE}", "-m64"),
            "pipelined-read": lambda: http1("/v1/kv/k1", "-m64"),
            "batch-write": lambda: len(keys) * http1("/v1/batch", body=batch),
            "batch-read": lambda: len(keys) * http1("/v1/kv?key=" + "&key=".join(keys)),
            "large-read": lambda: http1("/v1/kv/large", "-c16")}


def etcd_loads(running: peers.Running, seconds: int) -> Loads:
    def grpc(method: str, in_flight: int, duration: int = seconds) -> float:
        frame = struct.pack(">BI", 0, len(messages[method])) + messages[method]
        streams = min(in_flight, 16)
        return h2load(running, duration, f"/etcdserverpb.KV/{method}", f"-c{in_flight // streams}",
                      f"-m{streams}", "-H", "content-type: application/grpc", "-H", "te: trailers",
                      body=frame)

    key = b"\x0a\x02k1"  # Protocol Buffers: field 1 with 2 bytes, then field 2 with 128 bytes.
    messages = {"Range": key, "Put": key + b"\x12\x80\x01" + VALUE.encode()}
    grpc("Put", 64, 1)  # Writes the key that the reads ask for.
    return {f"{kind}-{count}": functools.partial(grpc, method, count)
            for kind, method in (("write", "Put"), ("read", "Range")) for count in IN_FLIGHT}


def valkey_loads(programs: Path, running: peers.Running, seconds: int) -> Loads:
    def bench(connections: int, keys: int, *command: str, pipeline: int = 1,
              duration: int = seconds) -> float:
        report = peers.output(programs / "valkey-benchmark", *running.client_flags, "--csv",
                              "--duration", str(duration), "-c", str(connections),
                              "-P", str(pipeline), "-r", str(keys), "--", *command)
        # Its rate counts each command of a sequence.
        return float(peers.find(r'^"[^"]*","([\d.]+)"', report)) / (1 + command.count(";"))

    put, get = ("set", "k__rand_int__", VALUE), ("get", "k__rand_int__")
    bench(1, READ_KEYS, *put, pipeline=64, duration=1)  # Writes the keys that the reads ask for.
    peers.output(programs / "valkey-cli", *running.client_flags, "set", "large", LARGE_VALUE)
    loads: Loads = {"large-read": lambda: bench(16, 1, "get", "large")}
    for count in IN_FLIGHT:
        loads[f"write-{count}"] = functools.partial(bench, count, WRITTEN_KEYS, *put, ";",
                                                    "wait", "1", "0")
        loads[f"read-{count}"] = functools.partial(bench, count, READ_KEYS, *get)
    for form in ("pipelined", "batch"):
        loads[f"{form}-write"] = lambda: bench(1, WRITTEN_KEYS, *put, pipeline=64)
        loads[f"{form}-read"] = lambda: bench(1, READ_KEYS, *get, pipeline=64)
    return loads


def main() -> None:
    parser = turns.parser_for(__doc__)
    parser.add_argument("kvserver", type=os.path.abspath)
    parser.add_argument("valkey", nargs="?", type=Path,
                        help="the directory with valkey-server; without it Valkey is left out")
    turns.add_names(parser, "--loads", LOADS, PUBLISHED)
    args = parser.parse_args()
    peers.require(args.kvserver, "wrk", "h2load", "etcd")
    if args.valkey:
        peers.require(*(f"{args.valkey}/valkey-{name}" for name in ("server", "cli", "benchmark")))

    wrk_runs: list[side_by_side.Figures] = []
    with contextlib.ExitStack() as stack:
        start, seconds = stack.enter_context, args.seconds
        systems = {"kvserver": kvserver_loads(start(peers.kvserver(args.kvserver)), seconds,
                                              wrk_runs),
                   "etcd": etcd_loads(start(peers.etcd()), seconds)}
        if args.valkey:
            programs = args.valkey.resolve()
            systems["Valkey"] = valkey_loads(programs, start(peers.valkey(programs)), seconds)
        for load in args.loads:
            rounds = {name: loads[load] for name, loads in systems.items() if load in loads}
            turns.report(f"{load}, operations/s", turns.take(rounds, args.rounds))
            if wrk_runs:
                print(f"  {'kvserver':16}{side_by_side.details(wrk_runs)}")
                wrk_runs.clear()


if __name__ == "__main__":
    main()
