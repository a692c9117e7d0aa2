"""Runs the pods of kvserver/ops/kubernetes.yaml in private namespaces.

The arguments are the manifest's, and the Secret is made by the manual's command. As on Kubernetes,
a pod gets a new address at each start, and its name comes from a name server with a cache.
"""
import contextlib
import fcntl
import http.client
import os
import pathlib
import re
import shlex
import socket
import ssl
import struct
import subprocess
import sys
import time

from rig.checks import PATIENCE, skip
from rig.network import hang_up, in_background
from rig.node import Node, wait_ready
from rig.process import environment

REPOSITORY = pathlib.Path(__file__).resolve().parents[3]
MANIFEST = (REPOSITORY / "kvserver/ops/kubernetes.yaml").read_text()
MANUAL = "".join((REPOSITORY / "docs/server" / page).read_text()
                 for page in ("deploy.md", "backups.md"))
SERVICE, NAME_SERVER = "127.0.1.1", "127.0.0.53"
DOMAIN = "default.svc.cluster.local"


def number_in_manifest(pattern: str) -> int:
    """0 if the manifest lacks it."""
    found = re.search(pattern, MANIFEST)
    return int(found[1]) if found else 0


POD_PORT = number_in_manifest(r"name: https, containerPort: (\d+)")
SERVICE_PORTS = [int(port) for port in re.findall(r"port: (\d+), targetPort: https", MANIFEST)]
PRE_STOP_SECONDS = number_in_manifest(r"preStop:\s+sleep: {seconds: (\d+)}")
BUDGET_SECONDS = 60 * number_in_manifest(r"KVSERVER_STOP_BUDGET, value: (\d+)m}")
GRACE_SECONDS = number_in_manifest(r"terminationGracePeriodSeconds: (\d+)")


def enter_namespaces() -> None:
    """Starts this script anew, with its own network, mounts and processes."""
    if os.getpid() != 1:
        unshare = ["unshare", "--map-root-user", "--net", "--mount", "--pid", "--kill-child"]
        trial = [*unshare, "mount", "--bind", os.devnull, "/etc/resolv.conf"]
        if subprocess.run(trial).returncode != 0:
            sys.exit(skip("this machine makes no namespace with a name server of its own"))
        os.execvp("unshare", [*unshare, sys.executable, "-B", *sys.argv])
    set_interface_flags, is_up = 0x8914, 1
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, set_interface_flags, struct.pack("16sH22x", b"lo", is_up))


class NameServer:
    """Keeps each answer, also that a name is unknown, for `cache_seconds`."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.addresses = {f"kvserver.{DOMAIN}": SERVICE}
        self.cache: dict[str, tuple[float, str | None]] = {}
        self.cache_seconds = 0
        self.port = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.port.bind((NAME_SERVER, 53))
        settings = folder / "resolv.conf"
        settings.write_text(f"search {DOMAIN} svc.cluster.local cluster.local\n"
                            f"nameserver {NAME_SERVER}\noptions ndots:5\n")
        subprocess.run(["mount", "--bind", settings, "/etc/resolv.conf"], check=True)
        in_background(self.serve)

    def look_up(self, name: str) -> str | None:
        if time.monotonic() >= self.cache.get(name, (0, None))[0]:
            self.cache[name] = time.monotonic() + self.cache_seconds, self.addresses.get(name)
        return self.cache[name][1]

    def serve(self) -> None:
        """RFC 1035, 4.1. Only questions of type A get a record."""
        while True:
            query, sender = self.port.recvfrom(512)
            at, labels = 12, []
            while query[at]:
                labels.append(query[at + 1:at + 1 + query[at]].decode())
                at += 1 + query[at]
            address, record = self.look_up(".".join(labels)), b""
            if address and query[at + 1:at + 3] == b"\0\1":
                record = struct.pack("!HHHIH", 0xC00C, 1, 1, 30, 4) + socket.inet_aton(address)
            head = struct.pack("!HHHHH", 0x8580 if address else 0x8583, 1, bool(record), 0, 0)
            self.port.sendto(query[:2] + head + query[12:at + 5] + record, sender)


class Pod(Node):
    """Its volume is the folder `data`."""

    def __init__(self, binary: str, folder: pathlib.Path, number: int) -> None:
        super().__init__(binary, folder, number, POD_PORT)
        self.host_name = f"kvserver-{number}.kvserver-peers.{DOMAIN}"
        self.address = ""
        self.token = (folder / "tokens").read_text().split()[1]
        self.trust = ssl.create_default_context(cafile=folder / "ca.pem")
        self.trust.check_hostname = False  # The kubelet, too, dials a pod by its address.

    def all_flags(self) -> list[str]:
        flags = "\n".join(re.findall(r"^ *- (--.*)$", MANIFEST, re.M))
        for old, new in (("$(NODE)", str(self.number)), ("$(NAMESPACE)", "default"),
                         ("=0.0.0.0:", f"={self.address}:"), ("=/secret/node.", "=node-1."),
                         ("=/secret/", "="), ("=/data/", f"={self.name}/")):
            flags = flags.replace(old, new)
        return flags.splitlines()

    def connect(self, timeout: float = 60) -> http.client.HTTPConnection:
        return http.client.HTTPSConnection(self.address, self.port, timeout=timeout,
                                           context=self.trust)


class StatefulSet:
    """The pods by their ordinals, and the clients' Service before those that are ready."""

    def __init__(self, binary: str, folder: pathlib.Path) -> None:
        (command,) = re.findall(r"^ *kvserver (certificates '.*kvserver-peers.*)$", MANUAL, re.M)
        subprocess.run([os.path.abspath(binary), *shlex.split(command)], cwd=folder, check=True,
                       env=environment(), stdout=subprocess.DEVNULL)
        self.pods = {number: Pod(binary, folder, number) for number in (1, 2, 3, 4)}
        self.names = NameServer(folder)
        self.ready: list[Pod] = []
        self.starts = 0
        for port in SERVICE_PORTS:
            in_background(self.serve, socket.create_server((SERVICE, port)))

    def create(self, pod: Pod) -> Pod:
        self.starts += 1
        pod.address = self.names.addresses[pod.host_name] = f"127.0.2.{self.starts}"
        pod.data.mkdir(mode=0o700, exist_ok=True)
        pod.start()
        return pod

    def await_ready(self, pod: Pod) -> None:
        wait_ready([pod], PATIENCE)
        self.ready = [*self.ready, pod]

    def delete(self, pod: Pod, pre_stop_seconds: int = 0) -> None:
        self.ready = [other for other in self.ready if other is not pod]
        time.sleep(pre_stop_seconds)
        pod.stop()
        del self.names.addresses[pod.host_name]

    def existing(self) -> list[Pod]:
        return [pod for pod in self.pods.values() if pod.host_name in self.names.addresses]

    def scale(self, ordinals: range) -> None:
        for number, pod in self.pods.items():
            if number in ordinals and pod not in self.existing():
                self.create(pod)
            elif number not in ordinals and pod in self.existing():
                self.delete(pod)

    def serve(self, listener: socket.socket) -> None:
        while True:
            in_background(self.relay, listener.accept()[0])

    def relay(self, client: socket.socket) -> None:
        def copy(source: socket.socket, sink: socket.socket) -> None:
            with contextlib.suppress(OSError):
                while part := source.recv(1 << 16):
                    sink.sendall(part)
            hang_up(source, sink)

        with client, contextlib.suppress(OSError, IndexError):
            with socket.create_connection((self.ready[0].address, POD_PORT)) as pod:
                in_background(copy, client, pod)
                copy(pod, client)
