"""Three-node clusters of kvserver and of the systems that it is compared with, on loopback.

Each is a context manager that keeps its data in a temporary directory below the current one.
"""
import contextlib
import json
import re
import shutil
import subprocess
import time
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from loaded import LoadedCluster
from rig.checks import wait_for
from rig.network import Network
from rig.ports import take_ports
from rig.process import Process, scratch
from rig.tls import tls_flags


@dataclass
class Running:
    """A cluster whose leader listens on `port`. Clients reach its nodes on `ports`."""

    folder: Path
    port: int = 0
    nodes: list[Process] = field(default_factory=list)
    ports: list[int] = field(default_factory=list)
    client_flags: list[str] = field(default_factory=list)  # For Valkey's own client programs.

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    def spawn(self, *command: str | Path) -> None:
        self.nodes.append(Process(self.folder, f"peer-{len(self.nodes) + 1}").launch(command))

    def wait_until(self, what: str, condition: Callable[[], object]) -> None:
        wait_for(self.nodes, condition, what, 30)


def output(*command: str | Path) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


def find(pattern: str, text: str) -> str:
    """The first group of `pattern` in the output of a load generator."""
    match = re.search(pattern, text, re.MULTILINE)
    if match is None:
        raise SystemExit(f"no {pattern!r} in:\n{text}")
    return match[1]


def require(*programs: str) -> None:
    for program in programs:
        if shutil.which(program) is None:
            raise SystemExit(f"{program} is missing; see tests/bench/README.md")


def fetch(port: int, target: str, body: bytes | None = None) -> bytes:
    with urllib.request.urlopen(f"http://127.0.0.1:{port}{target}", body, timeout=2) as response:
        return bytes(response.read())


@contextlib.contextmanager
def kvserver(binary: str, flags: Sequence[str] = (), **options: object) -> Iterator[Running]:
    with LoadedCluster.running(binary, flags, parent=".", **options) as cluster:
        nodes = cluster.nodes
        yield Running(cluster.folder, cluster.leader().port, nodes, [node.port for node in nodes])


def etcd_state(port: int) -> tuple[bool, int]:
    """Whether the node leads, and its term."""
    status = json.loads(fetch(port, "/v3/maintenance/status", b"{}"))
    return status.get("leader") == status["header"]["member_id"], int(status.get("raftTerm", 0))


@contextlib.contextmanager
def etcd(flags: Sequence[str] = ("--enable-v2",),
         network: Network | None = None) -> Iterator[Running]:
    with scratch(".") as folder:
        running = Running(folder, ports=take_ports(3))
        fronts = peers = take_ports(3)
        if network:
            network.strangers = running.nodes
            fronts = [network.add_proxy(number, peer) for number, peer in enumerate(peers, 1)]
        members = ",".join(f"n{front}=http://127.0.0.1:{front}" for front in fronts)
        for client, peer, front in zip(running.ports, peers, fronts):
            running.spawn(
                "etcd", f"--name=n{front}", f"--initial-cluster={members}", "--log-level=error",
                f"--listen-client-urls=http://127.0.0.1:{client}",
                f"--advertise-client-urls=http://127.0.0.1:{client}",
                f"--listen-peer-urls=http://127.0.0.1:{peer}",
                f"--initial-advertise-peer-urls=http://127.0.0.1:{front}", *flags)
        running.wait_until("etcd has a leader",
                           lambda: sum(etcd_state(port)[0] for port in running.ports) == 1)
        running.port = max(running.ports, key=etcd_state)
        yield running


@contextlib.contextmanager
def valkey(programs: Path, password: str | None = None) -> Iterator[Running]:
    """A primary and two replicas, which all sync every write. With a password they also use TLS."""
    with scratch(".") as folder:
        ports = take_ports(3)
        running = Running(folder, ports[0], client_flags=["-p", str(ports[0])])
        listen = ["--port"]
        if password:
            certificate, key, authority = (flag.partition("=")[2] for flag in tls_flags(folder))
            running.client_flags += ["--tls", "--cacert", authority, "-a", password]
            listen = ["--tls-cert-file", certificate, "--tls-key-file", key,
                      "--tls-ca-cert-file", authority, "--tls-auth-clients", "no",
                      "--tls-replication", "yes", "--requirepass", password,
                      "--primaryauth", password, "--port", "0", "--tls-port"]
        for port in ports:
            (running.folder / str(port)).mkdir()
            role = [] if port == running.port else ["--replicaof", "127.0.0.1", str(running.port)]
            running.spawn(programs / "valkey-server", "--bind", "127.0.0.1", *listen, str(port),
                          "--dir", str(port), "--save", "", "--appendonly", "yes",
                          "--appendfsync", "always", "--repl-diskless-sync-delay", "0", *role)
        info = (programs / "valkey-cli", *running.client_flags, "info", "replication")
        running.wait_until("Valkey has replicas", lambda: subprocess.run(
            info, capture_output=True, text=True).stdout.count("state=online") == 2)
        time.sleep(1.5)  # A replica gets writes only after its first periodic acknowledgement.
        yield running
