"""Three-node clusters of kvserver and of the systems that it is compared with, on loopback.

Each is a context manager that keeps its data in a temporary directory below the current one.
"""
import contextlib
import json
import os
import re
import shutil
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import cluster

GO_PACKAGES = Path("/usr/share/gocode")


@dataclass
class Running:
    """A cluster whose leader listens on `port`."""

    folder: Path
    port: int = 0
    processes: list[subprocess.Popen[bytes]] = field(default_factory=list)

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    def spawn(self, *command: str | Path) -> None:
        with open(self.folder / "log", "ab") as log:
            self.processes.append(
                subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log))

    def wait_until(self, what: str, condition: Callable[[], object]) -> None:
        end = time.monotonic() + 30
        while time.monotonic() < end:
            with contextlib.suppress(OSError, subprocess.CalledProcessError):
                if condition():
                    return
            time.sleep(0.1)
        log = (self.folder / "log").read_text()[-1000:]
        raise SystemExit(f"gave up waiting until {what}:\n{log}")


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


def three_port_pairs() -> list[tuple[int, int]]:
    ports = list(cluster.free_ports(6))
    return list(zip(ports[:3], ports[3:]))


@contextlib.contextmanager
def empty_cluster() -> Iterator[Running]:
    with tempfile.TemporaryDirectory(prefix="bench-", dir=os.getcwd()) as folder:
        running = Running(Path(folder))
        try:
            yield running
        finally:
            for process in running.processes:
                process.kill()
                process.wait()


@contextlib.contextmanager
def kvserver(binary: str, flags: Sequence[str] = ()) -> Iterator[Running]:
    with empty_cluster() as running, cluster.Cluster(binary, running.folder, flags=flags) as nodes:
        running.port = nodes.http[nodes.state()["leader"]]
        running.processes = list(nodes.processes.values())
        yield running


@contextlib.contextmanager
def etcd() -> Iterator[Running]:
    ports = three_port_pairs()
    members = ",".join(f"n{peer}=http://127.0.0.1:{peer}" for _, peer in ports)

    def leads(port: int) -> bool:
        status = json.loads(fetch(port, "/v3/maintenance/status", b"{}"))
        return bool(status.get("leader") == status["header"]["member_id"])

    with empty_cluster() as running:
        for client, peer in ports:
            client_url, peer_url = f"http://127.0.0.1:{client}", f"http://127.0.0.1:{peer}"
            running.spawn(
                "etcd", f"--name=n{peer}", f"--initial-cluster={members}", "--enable-v2",
                f"--listen-client-urls={client_url}", f"--advertise-client-urls={client_url}",
                f"--listen-peer-urls={peer_url}", f"--initial-advertise-peer-urls={peer_url}",
                "--log-level=error")
        running.wait_until("etcd has a leader", lambda: sum(leads(p) for p, _ in ports) == 1)
        running.port = next(client for client, _ in ports if leads(client))
        yield running


def can_build_minikv() -> bool:
    has_raft = (GO_PACKAGES / "src/github.com/hashicorp/raft-boltdb").is_dir()
    return has_raft and shutil.which("go") is not None


@contextlib.contextmanager
def minikv() -> Iterator[Running]:
    with empty_cluster() as running:
        binary = running.folder / "minikv"
        subprocess.run(["go", "build", "-o", binary, "."], cwd=Path(__file__).with_name("minikv"),
                       env={**os.environ, "GO111MODULE": "off", "GOPATH": str(GO_PACKAGES)},
                       check=True)
        ports = three_port_pairs()
        running.port = ports[0][0]
        for node, (http, raft) in enumerate(ports, 1):
            running.spawn(binary, f"--node={node}", f"--http=127.0.0.1:{http}",
                          f"--raft=127.0.0.1:{raft}",
                          "--bootstrap" if node == 1 else f"--join=127.0.0.1:{running.port}")
            running.wait_until("minikv leads", lambda: fetch(running.port, "/set?key=up&value=1"))
            running.wait_until("minikv has replicated", lambda: fetch(http, "/get?key=up"))
        yield running


@contextlib.contextmanager
def valkey(programs: Path) -> Iterator[Running]:
    """A primary and two replicas, which all sync every write."""
    with empty_cluster() as running:
        ports = list(cluster.free_ports(3))
        running.port = ports[0]
        for port in ports:
            (running.folder / str(port)).mkdir()
            role = [] if port == running.port else ["--replicaof", "127.0.0.1", str(running.port)]
            running.spawn(programs / "valkey-server", "--bind", "127.0.0.1", "--port", str(port),
                          "--dir", str(port), "--save", "", "--appendonly", "yes",
                          "--appendfsync", "always", "--repl-diskless-sync-delay", "0", *role)
        info = (programs / "valkey-cli", "-p", str(running.port), "info", "replication")
        running.wait_until("Valkey has replicas", lambda: output(*info).count("state=online") == 2)
        time.sleep(1.5)  # A replica gets writes only after its first periodic acknowledgement.
        yield running
