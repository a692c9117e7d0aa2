"""One kvserver: its flags, its HTTP port and its disk."""
import collections
import contextlib
import http.client
import json
import os
import re
import struct
import subprocess
import time
import urllib.parse

from .checks import PATIENCE, wait_for
from .ports import HOST
from .process import Process, environment
from .tls import trusting


class Reply(collections.namedtuple("Reply", "status headers body")):
    def json(self):
        return json.loads(self.body)


def bearer(token):
    return {"Authorization": f"Bearer {token}"} if token else {}


def path_of(key):
    return "/v1/kv/" + urllib.parse.quote(key, safe="")


class Node(Process):
    """Its data is in `folder`/node-ID, and Raft is on `port` + 1. Each start has the `flags`."""

    def __init__(self, binary, folder, number, port, flags=(), shims=()):
        super().__init__(folder, f"node-{number}")
        self.binary, self.number, self.port = os.path.abspath(binary), number, port
        self.http, self.raft = f"{HOST}:{port}", f"{HOST}:{port + 1}"
        self.data, self.switches = self.folder / self.name, self.folder / f"disk-{number}"
        self.flags, self.variables = list(flags), {}
        self.token = None  # For requests that name none.
        if shims:
            self.switches.mkdir(exist_ok=True)
            self.variables = {"LD_PRELOAD": ":".join(map(os.path.abspath, shims)),
                              "SYNC_SHIM_FOLDER": str(self.switches)}

    def use_tokens(self, source):
        """Copies a token file, since a checkout may be group-writable, and returns the flag."""
        copy = self.folder / "tokens"
        copy.touch(0o600)
        copy.write_bytes(source.read_bytes())
        self.token = re.search(r"^admin (\S+)", copy.read_text(), re.M)[1]
        return "--token-file=tokens"

    def all_flags(self):
        return [f"--node={self.number}", f"--data={self.name}", f"--http={self.http}",
                f"--raft={self.raft}", *self.flags]

    def start(self, *flags, must_run=True, **variables):
        return self.launch([self.binary, *self.all_flags(), *flags], must_run,
                           env=environment(**self.variables, **variables))

    def exit_code_of_start(self, *flags, seconds=PATIENCE):
        return self.start(*flags, must_run=False).process.wait(seconds)

    def command(self, *words, seconds=120, **variables):
        """Runs the node's binary in its folder with only these words, and waits for its exit."""
        return subprocess.run([self.binary, *words], cwd=self.folder, env=environment(**variables),
                              stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=seconds)

    def connect(self, timeout=60):
        for flag in self.flags:
            if flag.startswith("--tls-ca="):
                trust = trusting(flag.partition("=")[2])
                return http.client.HTTPSConnection(HOST, self.port, timeout=timeout, context=trust)
        return http.client.HTTPConnection(HOST, self.port, timeout=timeout)

    def ask(self, method, target, body=None, headers=None, timeout=60):
        with contextlib.closing(self.connect(timeout)) as connection:
            connection.request(method, target, body, {**bearer(self.token), **(headers or {})})
            reply = connection.getresponse()
            return Reply(reply.status, reply.headers, reply.read())

    def ask_when_calm(self, target, body=None, early=(503, 504)):
        """POSTs until the status is none of `early`, which stand for an election or a deadline."""
        until = time.monotonic() + 120
        while (reply := self.ask("POST", target, body)).status in early:
            if time.monotonic() > until:
                break
            time.sleep(0.02)
        return reply

    def status(self):
        return self.ask("GET", "/v1/status").json()

    def metric(self, name):
        page = self.ask("GET", "/metrics").body.decode()
        return int(re.search(rf"^{name} (\d+)", page, re.M)[1])

    def cut_power(self):
        """Kills the process. Its next start finds only the bytes that were synced."""
        self.stop(kill=True)
        (self.switches / "power-cut").touch()

    @contextlib.contextmanager
    def disk(self, trouble):
        """`trouble` is a switch of tests/kvserver/system/slow_sync_shim.cpp, such as slow."""
        (self.switches / trouble).touch()
        try:
            yield
        finally:
            (self.switches / trouble).unlink()

    def short_disk(self):
        """The shim reports a tiny disk, less the size of all files in data/node-ID."""
        ballast = self.folder / "data" / self.name / "ballast"
        ballast.parent.mkdir(parents=True, exist_ok=True)
        with ballast.open("wb") as file:
            file.truncate(128 << 20)
        return self.disk("tiny")

    def falsify_snapshots(self, right, wrong):
        """Stands in for bits that flip in memory, which no checksum notices."""
        for path in self.data.glob("snapshots/*.snap"):
            body = path.read_bytes()[:-4].replace(right, wrong)
            path.write_bytes(body + masked_crc(body))


def masked_crc(data):
    """The checksum at the end of a snapshot (docs/internals/storage-format.md)."""
    table = list(range(256))
    for _ in range(8):
        table = [value >> 1 ^ (0x82F63B78 if value & 1 else 0) for value in table]
    crc = 0xFFFFFFFF
    for byte in data:
        crc = table[(crc ^ byte) & 0xFF] ^ crc >> 8
    crc ^= 0xFFFFFFFF
    return struct.pack("<I", ((crc >> 11 | crc << 21) + 0x5EED5A17) & 0xFFFFFFFF)


def nodes_at(binary, folder, port, count):
    """Nodes 1 to `count`, on consecutive ports from `port` on."""
    return [Node(binary, folder, at + 1, port + 2 * at) for at in range(count)]


def wait_ready(nodes, seconds=120):
    wait_for(nodes, lambda: all(n.ask("GET", "/readyz", timeout=3).status == 200 for n in nodes),
             "all nodes are ready", seconds)


def wait_voters(nodes, seconds=120):
    def are_voters():
        for node in nodes:
            cluster = node.ask("GET", "/v1/cluster").json()
            roles = [member["role"] for member in cluster["members"]]
            if "joint" in cluster or roles.count("voter") + roles.count("leader") != len(nodes):
                return False
        return True

    wait_for(nodes, are_voters, "all nodes vote", seconds)
    wait_ready(nodes, seconds)
