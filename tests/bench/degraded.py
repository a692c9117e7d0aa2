#!/usr/bin/env python3
"""Degrades one node of three, and measures the writes through the other two, beside etcd.

    tests/bench/degraded.py build/bench/kvserver/kvserver \\
        build/bench/tests/kvserver/system/libslow_sync_shim.so

A row has the rate before the fault, the share of it that is left in the last three seconds, and the
second from which the rate stays at 70 % or more. Both systems have their default options, and all
their links pass the same relays. Each client waits for its answer, so a request that a system
lets run into its timeout stalls that client. etcd is left out if it is not installed. It has no
rows for a slow disk or store, since it calls no library that could delay them. A leader with such a
fault is measured again with --keep-slow-leader.

Eight clients write values of 100 bytes. Between runs, a share can vary by a third of its value.
"""
import argparse
import base64
import collections
import contextlib
import http.client
import json
import re
import shutil
import signal
import threading
import time
from collections.abc import Callable
from typing import NamedTuple

import peers
from rig.checks import BROKEN_CONNECTION
from rig.network import LINKS, Network

CLIENTS = 8
VALUE = b"v" * 100
ENOUGH = 0.7
DISK, HANG, NARROW, FAR = "syncs of 200 ms", "stopped process", "8 Mbit/s", "140 ms"
LIMP, STORE = "four syncs in five of 200 ms", "applies of 200 ms"
SWITCHES = {DISK: "crawl", LIMP: "limp", STORE: "drag"}  # Of the shim.
CASES = [(DISK, "leader"), (DISK, "follower"), (LIMP, "leader"), (STORE, "leader"),
         (HANG, "leader"), (HANG, "follower"),
         *((shape, where) for where in ("follower", "all") for shape in (NARROW, FAR))]


class System(NamedTuple):
    name: str
    state: Callable[[int], tuple[bool, int]]  # Whether the node on a port leads, and its term.
    write: Callable[[str], tuple[str, str, bytes]]  # The method, target and body for a key.


def kvserver_state(port: int) -> tuple[bool, int]:
    status = json.loads(peers.fetch(port, "/v1/status"))
    return status["role"] == "leader", status["term"]


def etcd_write(key: str) -> tuple[str, str, bytes]:
    body = {"key": base64.b64encode(key.encode()).decode(),
            "value": base64.b64encode(VALUE).decode()}
    return "POST", "/v3/kv/put", json.dumps(body).encode()


KVSERVER = System("kvserver", kvserver_state, lambda key: ("PUT", f"/v1/kv/{key}", VALUE))
ETCD = System("etcd", peers.etcd_state, etcd_write)


class Load:
    """Clients that each write again as soon as they have an answer."""

    def __init__(self, system: System, ports: list[int], seconds: int) -> None:
        self.begun = time.monotonic()
        self.end = self.begun + seconds
        self.answers: list[tuple[int, bool]] = []  # The second, and whether it was a success.
        self.threads = [
            threading.Thread(target=self.run, daemon=True, args=(
                ports[client % len(ports)], system.write(f"key{client}")))
            for client in range(CLIENTS)]
        for thread in self.threads:
            thread.start()

    def run(self, port: int, request: tuple[str, str, bytes]) -> None:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=15)) as link:
            while time.monotonic() < self.end:
                try:
                    link.request(*request)
                    reply = link.getresponse()
                    reply.read()
                    succeeded = reply.status < 300
                except BROKEN_CONNECTION:
                    link.close()
                    succeeded = False
                self.answers.append((int(time.monotonic() - self.begun), succeeded))
                if not succeeded:
                    time.sleep(0.01)

    def finish(self) -> tuple[list[int], int]:
        """The successes of each second, and the number of failures."""
        for thread in self.threads:
            thread.join()
        successes = collections.Counter(second for second, good in self.answers if good)
        failures = sum(not good for _, good in self.answers)
        return [successes[second] for second in range(round(self.end - self.begun))], failures


def degrade(running: peers.Running, network: Network, fault: str, victim: int) -> None:
    """`victim` is the index of a node."""
    links = [link for link in LINKS if victim + 1 in link]
    if fault in SWITCHES:
        (running.nodes[victim].switches / SWITCHES[fault]).touch()
    elif fault == HANG:
        running.nodes[victim].process.send_signal(signal.SIGSTOP)
    elif fault == NARROW:
        network.rates.update(dict.fromkeys(links, 1e6))
    else:
        network.latencies.update(dict.fromkeys(links, 0.07))


def measure(system: System, running: peers.Running, network: Network, fault: str, where: str,
            seconds: int) -> str:
    leader = running.ports.index(running.port)
    victims = {"leader": [leader], "follower": [(leader + 1) % 3], "all": [0, 1, 2]}[where]
    others = [port for at, port in enumerate(running.ports) if at not in victims] or running.ports
    rates, _ = Load(system, others, 4).finish()
    before = sum(rates[1:]) / 3  # The first second warms up.
    term = system.state(others[0])[1]
    for victim in victims:
        degrade(running, network, fault, victim)
    rates, failures = Load(system, others, seconds).finish()
    terms = max(system.state(port)[1] for port in others) - term
    back = max((at + 1 for at, rate in enumerate(rates) if rate < ENOUGH * before), default=0)
    return (f"| {fault} | {where} | {system.name} | {before:.0f} "
            f"| {sum(rates[-3:]) / 3 / before:.0%} | {f'{back} s' if back < seconds else 'never'} "
            f"| {terms} | {failures} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver")
    parser.add_argument("shim", help="the library of tests/kvserver/system/slow_sync_shim.cpp")
    parser.add_argument("--seconds", type=int, default=15, help="of load after the fault")
    parser.add_argument("--only", default="", metavar="REGEX", help="such as 'syncs.*leader'")
    options = parser.parse_args()
    if options.seconds < 3:
        parser.error("--seconds is at least 3")
    print("| fault | at | system | writes/s before | left | at 70 % after | new terms | failed |")
    print("|---|---|---|---|---|---|---|---|")
    for fault, where in CASES:
        if not re.search(options.only, f"{fault} {where}"):
            continue
        store = ["--store=rocksdb"] if fault == STORE else []
        is_handed_over = fault in SWITCHES and where == "leader"
        for flags in [[], ["--keep-slow-leader"]] if is_handed_over else [[]]:
            system = KVSERVER._replace(name=" ".join([KVSERVER.name, *flags]))
            network = Network()
            with peers.kvserver(options.kvserver, store + flags, shims=[options.shim],
                                network=network) as running:
                print(measure(system, running, network, fault, where, options.seconds), flush=True)
        if fault not in SWITCHES and shutil.which("etcd"):
            with contextlib.closing(Network()) as network, peers.etcd((), network) as running:
                print(measure(ETCD, running, network, fault, where, options.seconds), flush=True)


if __name__ == "__main__":
    main()
