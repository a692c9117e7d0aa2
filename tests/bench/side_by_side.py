#!/usr/bin/env python3
"""Compares kvserver with etcd, or with another kvserver, under the same HTTP load.

    tests/bench/side_by_side.py --kvserver KVSERVER
    tests/bench/side_by_side.py --kvserver NEW --baseline OLD --only kvserver,baseline

Each system is a cluster of three, and wrk loads its leader. The systems take turns, as turns.py
describes. CPU time is that of all three nodes. More than 0.1 % errors of kvserver end the bench;
such a run of another system counts as 0 requests/s. A peer that is not installed is left out.

The writes are spread over 100,000 keys, and the reads over 1,000.
"""
import argparse
import base64
import contextlib
import functools
import json
import os
import shutil
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from typing import NamedTuple

import peers
import turns
from loaded import cpu_seconds

LOADS = ("write", "read", "stale read")
WRITTEN_KEYS = 100_000
READ_KEYS = 1000


class Request(NamedTuple):
    """KEY stands for a random key, PADDED for one of eight characters, which is valid base64."""

    method: str
    target: str
    body: str = ""
    content_type: str = ""


class Figures(NamedTuple):
    rate: float
    p50: float
    p99: float
    cpu: float
    errors: int


class System(NamedTuple):
    start: Callable[[], AbstractContextManager[peers.Running]]
    requests: dict[str, Request]


def kvserver_requests(value: str) -> dict[str, Request]:
    return {"write": Request("PUT", "/v1/kv/KEY", value),
            "read": Request("GET", "/v1/kv/KEY"),
            "stale read": Request("GET", "/v1/kv/KEY?consistency=stale")}


def etcd_v2_requests(value: str) -> dict[str, Request]:
    form = "application/x-www-form-urlencoded"
    return {"write": Request("PUT", "/v2/keys/KEY", f"value={value}", form),
            "read": Request("GET", "/v2/keys/KEY?quorum=true"),
            "stale read": Request("GET", "/v2/keys/KEY")}


def etcd_v3_requests(value: str) -> dict[str, Request]:
    def call(method: str, **fields: object) -> Request:
        body = json.dumps({"key": "PADDED", **fields}, separators=(",", ":"))
        return Request("POST", f"/v3/kv/{method}", body, "application/json")

    return {"write": call("put", value=base64.b64encode(value.encode()).decode()),
            "read": call("range"),
            "stale read": call("range", serializable=True)}


def lua_script(request: Request, keys: int) -> str:
    def expression(text: str) -> str:
        number = f"math.random({keys})"
        text = text.replace("KEY", f"k'..{number}..'")
        text = text.replace("PADDED", f"'..string.format('k%07d', {number})..'")
        return f"'{text}'" if text else "nil"

    headers = f"{{['Content-Type'] = '{request.content_type}'}}" if request.content_type else "nil"
    return (f"local headers = {headers}\n"
            f"request = function() return wrk.format('{request.method}', "
            f"{expression(request.target)}, headers, {expression(request.body)}) end\n")


def latency_ms(report: str, percentile: int) -> float:
    text = peers.find(rf"^\s+{percentile}%\s+(\S+)", report)
    number = text.rstrip("ums")
    return float(number) * {"us": 1e-3, "ms": 1, "s": 1e3, "m": 6e4}[text[len(number):]]


def wrk(running: peers.Running, request: Request, keys: int, connections: int,
        seconds: int, may_fail: bool = False) -> Figures:
    """More than 0.1 % errors end the bench, unless the system `may_fail`."""
    script = running.folder / "load.lua"
    script.write_text(lua_script(request, keys))
    before = cpu_seconds(node.process for node in running.nodes)
    report = peers.output("wrk", "-t1", f"-c{connections}", f"-d{seconds}s", "--latency",
                          "-s", script, running.url)
    cpu = cpu_seconds(node.process for node in running.nodes) - before
    answers = int(peers.find(r"(\d+) requests in", report))
    errors = int(peers.find(r"3xx responses: (\d+)", report)) if "Non-2xx" in report else 0
    rate = float(peers.find(r"Requests/sec:\s+([\d.]+)", report))
    has_failed = errors > answers / 1000
    if has_failed and not may_fail:
        raise SystemExit(f"{errors} of {answers} requests have failed:\n{report}")
    return Figures(0 if has_failed else rate, latency_ms(report, 50),
                   latency_ms(report, 99), cpu * 1e6 / max(answers, 1), errors)


def warm_up(running: peers.Running, write: Request, seconds: int = 3) -> None:
    """Also writes the keys that the reads ask for."""
    wrk(running, write, READ_KEYS, 64, seconds, may_fail=True)


def available_systems(args: argparse.Namespace) -> dict[str, System]:
    value = "v" * args.value_bytes
    systems = {}
    for name, binary in (("kvserver", args.kvserver), ("baseline", args.baseline)):
        if binary:
            start = functools.partial(peers.kvserver, os.path.abspath(binary))
            systems[name] = System(start, kvserver_requests(value))
    if shutil.which("etcd"):
        systems["etcd-v2"] = System(peers.etcd, etcd_v2_requests(value))
        systems["etcd-v3"] = System(peers.etcd, etcd_v3_requests(value))
    return systems


def details(runs: Sequence[Figures]) -> str:
    _, p50, p99, cpu, errors = zip(*runs)
    return (f"p50 {turns.spread(p50, '.2f')} ms, p99 {turns.spread(p99, '.2f')} ms, "
            f"CPU {turns.spread(cpu)} us, {sum(errors)} errors")


def main() -> None:
    parser = turns.parser_for(__doc__)
    parser.add_argument("--kvserver", help="the program; without it only the peers run")
    parser.add_argument("--baseline", help="another kvserver to compare it with")
    parser.add_argument("--value-bytes", type=int, default=128)
    parser.add_argument("--connections", default="1,64,256")
    parser.add_argument("--only", help="names of systems, separated by commas")
    turns.add_names(parser, "--loads", LOADS)
    parser.add_argument("--json", help="also write the figures of each round to this file")
    args = parser.parse_args()
    peers.require("wrk")
    systems = available_systems(args)
    names = args.only.split(",") if args.only else list(systems)
    if not names or not set(names) <= set(systems):
        parser.error(f"the available systems are: {', '.join(systems) or 'none'}")
    cases = [(load, int(count)) for load in args.loads for count in args.connections.split(",")]

    figures = {}
    with contextlib.ExitStack() as stack:
        clusters = {name: stack.enter_context(systems[name].start()) for name in names}
        for name, running in clusters.items():
            warm_up(running, systems[name].requests["write"])
        for load, connections in cases:
            keys = WRITTEN_KEYS if load == "write" else READ_KEYS
            runs = turns.take({name: functools.partial(
                wrk, running, systems[name].requests[load], keys, connections, args.seconds,
                may_fail=name != "kvserver") for name, running in clusters.items()}, args.rounds)
            turns.report(f"{load}, connections: {connections}, requests/s",
                         {name: [run.rate for run in runs[name]] for name in names})
            for name in names:
                print(f"  {name:16}{details(runs[name])}")
                figures[f"{load}|{connections}|{name}"] = [run._asdict() for run in runs[name]]
    if args.json:
        with open(args.json, "w") as file:
            json.dump(figures, file, indent=1)


if __name__ == "__main__":
    main()
