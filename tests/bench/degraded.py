#!/usr/bin/env python3
"""Degrades one node of three, and measures the writes through the other two, beside etcd.

    tests/bench/degraded.py build/bench/kvserver/kvserver \\
        build/bench/tests/system/libslow_sync_shim.so

A row has the rate before the fault, the share of it that is left in the last three seconds, and the
second from which the rate stays at 70 % or more. Both systems have their default options, and all
their links pass the same relays. Each client waits for its answer, so a request that a system
lets run into its timeout stalls that client. etcd is left out if it is not installed. It has no
rows for the slow disk, since it calls no library that could delay its syncs.
"""
import argparse
import base64
import collections
import contextlib
import functools
import http.client
import json
import re
import shutil
import signal
import threading
import time
from pathlib import Path

import peers
from cluster import free_ports
from links import Links, Shape

NODES = (0, 1, 2)
CLIENTS = 8
VALUE = b"v" * 100
ENOUGH = 0.7
SHAPES = {"8 Mbit/s": Shape(bytes_per_second=1e6), "140 ms": Shape(delay=0.07)}
DISK, HANG = "syncs of 200 ms", "stopped process"
CASES = [(DISK, "leader"), (DISK, "follower"), (HANG, "leader"), (HANG, "follower"),
         *((shape, where) for where in ("follower", "all") for shape in SHAPES)]


class System:
    """Three processes. The others reach a node only through its relay."""

    name = ""

    def __init__(self, running: peers.Running, links: Links) -> None:
        self.running, self.links = running, links
        ports = list(free_ports(6))
        self.client_ports, self.peer_ports = ports[:3], ports[3:]
        self.fronts = [links.relay(node, self.peer_ports[node]) for node in NODES]

    def state(self, node: int) -> tuple[bool, int]:
        """Whether the node leads, and its term."""
        raise NotImplementedError

    def write(self, key: str) -> tuple[str, str, bytes]:
        """The method, target and body of a write."""
        raise NotImplementedError

    def leader(self) -> int:
        self.running.wait_until("one leads", lambda: any(self.state(node)[0] for node in NODES))
        return max(NODES, key=self.state)

    def switches(self, node: int) -> Path:
        return self.running.folder / f"switches-{node}"


class Kvserver(System):
    name = "kvserver"

    def start(self, binary: Path, shim: Path) -> None:
        for node, port in enumerate(self.client_ports):
            self.switches(node).mkdir()
            self.running.spawn(
                "env", f"LD_PRELOAD={shim}", f"SYNC_SHIM_FOLDER={self.switches(node)}", binary,
                f"--node={node + 1}", f"--data={node}", f"--http=127.0.0.1:{port}",
                f"--raft=127.0.0.1:{self.peer_ports[node]}",
                f"--advertise-raft=127.0.0.1:{self.fronts[node]}",
                f"--join=127.0.0.1:{self.client_ports[0]}" if node else "--bootstrap")
            self.running.wait_until("it is ready", functools.partial(peers.fetch, port, "/readyz"))

    def state(self, node: int) -> tuple[bool, int]:
        status = json.loads(peers.fetch(self.client_ports[node], "/v1/status"))
        return status["role"] == "leader", status["term"]

    def write(self, key: str) -> tuple[str, str, bytes]:
        return "PUT", f"/v1/kv/{key}", VALUE


class Etcd(System):
    name = "etcd"

    def start(self) -> None:
        members = ",".join(f"n{node}=http://127.0.0.1:{self.fronts[node]}" for node in NODES)
        for node, port in enumerate(self.client_ports):
            self.running.spawn(
                "etcd", f"--name=n{node}", f"--initial-cluster={members}", "--log-level=error",
                f"--listen-client-urls=http://127.0.0.1:{port}",
                f"--advertise-client-urls=http://127.0.0.1:{port}",
                f"--listen-peer-urls=http://127.0.0.1:{self.peer_ports[node]}",
                f"--initial-advertise-peer-urls=http://127.0.0.1:{self.fronts[node]}")

    def state(self, node: int) -> tuple[bool, int]:
        status = json.loads(peers.fetch(self.client_ports[node], "/v3/maintenance/status", b"{}"))
        return status.get("leader") == status["header"]["member_id"], int(status["raftTerm"])

    def write(self, key: str) -> tuple[str, str, bytes]:
        body = {"key": base64.b64encode(key.encode()).decode(),
                "value": base64.b64encode(VALUE).decode()}
        return "POST", "/v3/kv/put", json.dumps(body).encode()


class Load:
    """Clients that each write again as soon as they have an answer."""

    def __init__(self, system: System, nodes: list[int], seconds: int) -> None:
        self.begun = time.monotonic()
        self.end = self.begun + seconds
        self.answers: list[tuple[int, bool]] = []  # The second, and whether it was a success.
        self.threads = [
            threading.Thread(target=self.run, daemon=True, args=(
                system.client_ports[nodes[client % len(nodes)]], system.write(f"key{client}")))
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
                except (OSError, http.client.HTTPException):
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


def degrade(system: System, fault: str, victims: list[int]) -> None:
    for node in victims:
        if fault == DISK:
            (system.switches(node) / "crawl").touch()
        elif fault == HANG:
            system.running.processes[node].send_signal(signal.SIGSTOP)
        else:
            system.links.shape(node, SHAPES[fault])


def measure(system: System, fault: str, where: str, seconds: int) -> str:
    leader = system.leader()
    victims = {"leader": [leader], "follower": [(leader + 1) % 3], "all": list(NODES)}[where]
    others = [node for node in NODES if node not in victims] or list(NODES)
    rates, _ = Load(system, others, 4).finish()
    before = sum(rates[1:]) / 3  # The first second warms up.
    term = system.state(others[0])[1]
    degrade(system, fault, victims)
    rates, failures = Load(system, others, seconds).finish()
    terms = max(system.state(node)[1] for node in others) - term
    back = max((at + 1 for at, rate in enumerate(rates) if rate < ENOUGH * before), default=0)
    return (f"| {fault} | {where} | {system.name} | {before:.0f} "
            f"| {sum(rates[-3:]) / 3 / before:.0%} | {f'{back} s' if back < seconds else 'never'} "
            f"| {terms} | {failures} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver", type=Path)
    parser.add_argument("shim", type=Path, help="the library of tests/system/slow_sync_shim.cpp")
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
        with peers.empty_cluster() as running, Links(running.processes) as links:
            kvserver = Kvserver(running, links)
            kvserver.start(options.kvserver.resolve(), options.shim.resolve())
            print(measure(kvserver, fault, where, options.seconds), flush=True)
        if fault != DISK and shutil.which("etcd"):
            with peers.empty_cluster() as running, Links(running.processes) as links:
                etcd = Etcd(running, links)
                etcd.start()
                print(measure(etcd, fault, where, options.seconds), flush=True)


if __name__ == "__main__":
    main()
