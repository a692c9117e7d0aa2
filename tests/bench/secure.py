#!/usr/bin/env python3
"""Measures kvserver with TLS and a token beside Valkey with TLS and AUTH, and both without them.

    tests/bench/secure.py KVSERVER DIRECTORY_OF_VALKEY
    tests/bench/secure.py KVSERVER --only kvserver-tls --loads keyed-write,read

TLS also protects the replication. The servers count the requests, and only once all connections are
open, so the figures include no handshake. The clusters take turns, as turns.py describes. Valkey
syncs every write on its primary, and waits until one replica has received it. A `keyed-write` has
an Idempotency-Key and a timeout, as the writes of kvserver's clients do; Valkey has no such load.
"""
import contextlib
import functools
import os
import re
import secrets
import subprocess
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

import peers
import turns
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
    "keyed-write": Load(is_write=True, has_idempotency_key=True),
    "read": Load(is_write=False),
    "large-read": Load(is_write=False, connections=16, value_bytes=100_000, keys=1),
}

SYSTEMS = ("kvserver", "kvserver-tls", "valkey", "valkey-tls")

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


def main() -> None:
    parser = turns.parser_for(__doc__)
    parser.add_argument("kvserver", type=os.path.abspath)
    parser.add_argument("valkey", nargs="?", type=os.path.abspath,
                        help="the directory with valkey-server; without it Valkey is left out")
    turns.add_names(parser, "--only", SYSTEMS)
    turns.add_names(parser, "--loads", LOADS)
    parser.add_argument("--key-exchange", default="X25519",
                        help="a group of OpenSSL, which replaces the system's choice")
    args = parser.parse_args()
    peers.require(args.kvserver, "wrk")
    if args.valkey:
        peers.require(*(f"{args.valkey}/valkey-{name}" for name in ("server", "cli", "benchmark")))
    with contextlib.ExitStack() as stack:
        settings = stack.enter_context(scratch()) / "openssl.cnf"
        settings.write_text(OPENSSL_SETTINGS.format(args.key_exchange))
        os.environ["OPENSSL_CONF"] = str(settings)
        systems: dict[str, Callable[[Load, float], float]] = {}
        for name in args.only:
            token = secrets.token_hex(32) if name.endswith("-tls") else None
            if name.startswith("kvserver"):
                cluster = stack.enter_context(LoadedCluster.running(
                    args.kvserver, parent=".", tls=bool(token), token=token))
                systems[name] = functools.partial(measure_kvserver, cluster)
            elif args.valkey:
                running = stack.enter_context(peers.valkey(Path(args.valkey), token))
                systems[name] = functools.partial(measure_valkey, Path(args.valkey), running)
        if not systems:
            parser.error("Valkey needs the directory of its programs")
        for measure in systems.values():
            measure(LOADS["write"], 2)  # Writes the keys that the reads ask for.
        for title in args.loads:
            load = LOADS[title]
            rounds = {name: functools.partial(measure, load, args.seconds)
                      for name, measure in systems.items()
                      if name.startswith("kvserver") or not load.has_idempotency_key}
            if rounds:
                turns.report(f"{title}, requests/s", turns.take(rounds, args.rounds))


if __name__ == "__main__":
    main()
