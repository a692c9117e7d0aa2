#!/usr/bin/env python3
"""Measures kvserver with TLS and a token beside Valkey with TLS and AUTH, and both without them.

    tests/bench/secure.py KVSERVER DIRECTORY_OF_VALKEY

TLS also protects the replication. The servers count the requests, and only once all connections are
open, so the figures include no handshake. The four clusters take turns, and each figure is the
median over the rounds, in requests per second. Each ratio is the median of the rounds' ratios, and
their middle half follows it. Valkey syncs every write on its primary, and waits until one replica
has received it.
"""
import argparse
import contextlib
import os
import re
import secrets
import statistics
import subprocess
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

import peers
from loaded import LoadedCluster
from rig.checks import expect, wait_for
from rig.process import scratch


class Load(NamedTuple):
    is_write: bool
    connections: int = 64
    value_bytes: int = 128
    keys: int = 1000
    has_idempotency_key: bool = False


LOADS = {
    "write": Load(is_write=True),
    "write with an Idempotency-Key": Load(is_write=True, has_idempotency_key=True),
    "read": Load(is_write=False),
    "read of 100 kB": Load(is_write=False, connections=16, value_bytes=100_000, keys=1),
}

OPENSSL_SETTINGS = """
openssl_conf = start
[start]
ssl_conf = ssl
[ssl]
system_default = defaults
[defaults]
Groups = {}
"""

# wrk does not say which connection asks, so the writes go round many more client names than there
# are connections. It never sends the first request that it asks for.
SCRIPT = """
local form, number = wrk.format('{method}', '{target}', nil, {body}), -2
request = function()
  number = number + 1
  return form:format(number % {keys}, number % 1024, math.floor(number / 1024) + 1)
end
"""


class Counts(NamedTuple):
    """The totals of a server since its start."""

    connections: int
    requests: int


def rate_on_open_connections(generator: Sequence[str | Path], load: Load,
                             counts: Callable[[], Counts], seconds: float) -> float:
    """Each call of `counts` opens one connection of its own."""
    begun = counts()
    with subprocess.Popen(generator, stdout=subprocess.DEVNULL) as process:
        try:
            wait_for([], lambda: counts().requests > begun.requests + 50 * load.connections,
                     "the load is under way", 30)
            before, start = counts(), time.monotonic()
            time.sleep(seconds)
            after, end = counts(), time.monotonic()
            expect(process.poll() is None, "the load generator has ended")
        finally:
            process.kill()
    expect(after.connections == before.connections + 1, "a connection was opened meanwhile")
    return (after.requests - before.requests) / (end - start)


def measure_kvserver(cluster: LoadedCluster, load: Load, seconds: float) -> float:
    leader = cluster.leader()

    def counts() -> Counts:
        page = leader.ask("GET", "/metrics").body.decode()
        replies = re.findall(r'^kv_http_requests_total{route="kv",status="(\d).."} (\d+)', page,
                             re.MULTILINE)
        expect(all(kind == "2" or count == "0" for kind, count in replies), "requests have failed")
        return Counts(int(peers.find(r"^kv_http_connections_accepted_total (\d+)", page)),
                      sum(int(count) for _, count in replies))

    target = f"/v1/kv/{load.value_bytes}-%d"
    leader.ask("PUT", target % 0, b"v" * load.value_bytes)
    headers = [f"-HAuthorization: Bearer {cluster.token}"] if cluster.token else []
    if load.has_idempotency_key:
        target += "?timeout=2000ms"
        headers.append(f"-HIdempotency-Key: {secrets.token_hex(14)}%04d:%d")
    script = cluster.folder / "load.lua"
    script.write_text(SCRIPT.format(
        method="PUT" if load.is_write else "GET", target=target, keys=load.keys,
        body=f"string.rep('v', {load.value_bytes})" if load.is_write else "nil"))
    url = f"{'https' if cluster.token else 'http'}://{leader.http}"
    generator = ["wrk", "-t1", f"-c{load.connections}", "-d1h", f"-HHost: {leader.http}", *headers,
                 "-s", script, url]
    return rate_on_open_connections(generator, load, counts, seconds)


def measure_valkey(programs: Path, running: peers.Running, load: Load, seconds: float) -> float:
    def ask(*command: str) -> str:
        return peers.output(programs / "valkey-cli", *running.client_flags, *command)

    def counts() -> Counts:
        page = ask("info", "stats", "commandstats")
        requests = r"^cmdstat_set:calls=(\d+)" if load.is_write else r"^keyspace_hits:(\d+)"
        return Counts(int(peers.find(r"^total_connections_received:(\d+)", page)),
                      int(peers.find(requests, page)))

    key, value = f"{load.value_bytes}-__rand_int__", "v" * load.value_bytes
    ask("set", key.replace("__rand_int__", "0" * 12), value)
    command = ["set", key, value, ";", "wait", "1", "0"] if load.is_write else ["get", key]
    generator = [str(programs / "valkey-benchmark"), *running.client_flags, "-n", str(10**9),
                 "-c", str(load.connections), "-r", str(load.keys), "--", *command]
    return rate_on_open_connections(generator, load, counts, seconds)


def ratio(rounds: list[list[float]], dividend: int, divisor: int) -> str:
    low, median, high = statistics.quantiles(rates[dividend] / rates[divisor] for rates in rounds)
    return f"{median:.2f} ({low:.2f} to {high:.2f})"


def print_results(rounds: dict[str, list[list[float]]]) -> None:
    print(f"{'':30}{'kvserver':>10}{'with TLS':>10}{'Valkey':>10}{'with TLS':>10}")
    for name, rows in rounds.items():
        print(f"{name:30}" + "".join(f"{statistics.median(each):10,.0f}" for each in zip(*rows)))
    print(f"\n{'':30}{'kvserver, TLS / plain':>24}{'Valkey / kvserver':>24}{'both with TLS':>24}")
    for name, rows in rounds.items():
        pairs = [pair for pair in ((1, 0), (2, 0), (3, 1)) if pair[0] < len(rows[0])]
        print(f"{name:30}" + "".join(f"{ratio(rows, *pair):>24}" for pair in pairs))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver", type=os.path.abspath)
    parser.add_argument("valkey", type=os.path.abspath, help="the directory with valkey-server")
    parser.add_argument("--rounds", type=int, default=15)
    parser.add_argument("--seconds", type=float, default=1)
    parser.add_argument("--key-exchange", default="X25519",
                        help="a group of OpenSSL, which replaces the system's choice")
    args = parser.parse_args()
    if args.rounds < 3:
        parser.error("--rounds must be at least 3")
    programs = Path(args.valkey)
    peers.require(args.kvserver, "wrk",
                  *(f"{programs}/valkey-{name}" for name in ("server", "cli", "benchmark")))
    with contextlib.ExitStack() as stack:
        settings = stack.enter_context(scratch()) / "openssl.cnf"
        settings.write_text(OPENSSL_SETTINGS.format(args.key_exchange))
        os.environ["OPENSSL_CONF"] = str(settings)
        tokens = (None, secrets.token_hex(32))
        clusters = [stack.enter_context(LoadedCluster.running(
            args.kvserver, parent=".", tls=bool(token), token=token)) for token in tokens]
        valkeys = [stack.enter_context(peers.valkey(programs, token)) for token in tokens]
        rounds: dict[str, list[list[float]]] = {name: [] for name in LOADS}
        for _ in range(args.rounds):
            for name, load in LOADS.items():  # The writes make the keys that the reads ask for.
                rates = [measure_kvserver(each, load, args.seconds) for each in clusters]
                if not load.has_idempotency_key:
                    rates += (measure_valkey(programs, each, load, args.seconds)
                              for each in valkeys)
                rounds[name].append(rates)
    print_results(rounds)


if __name__ == "__main__":
    main()
