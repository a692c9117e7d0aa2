"""Starts kvserver processes on loopback and talks HTTP to them, for the scripts beside it."""
import collections
import http.client
import json
import os
import pathlib
import re
import socket
import subprocess
import tarfile
import time
import urllib.parse

HOST = "127.0.0.1"
# The releases, the oldest first, and the newest cluster version that each can run.
VERSIONS = {"aa8bf2e": 0, "c412ef1": 1, "b8cf9d4": 2, "9ee54bd": 3}
RELEASES = list(VERSIONS)
FIXTURES = pathlib.Path(__file__).resolve().parent / "fixtures"
SKIPPED = 77  # The exit code of a test that cannot run.


class Wrong(Exception):
    """The server did not do what was promised."""


class Reply(collections.namedtuple("Reply", "status headers body")):
    def json(self):
        return json.loads(self.body)


def expect(holds, what):
    if not holds:
        raise Wrong(what)


def skip(reason):
    """Says why a test cannot run, and returns its exit code."""
    print(f"skipped: {reason}", flush=True)
    return SKIPPED


def since(release):
    """That release and all later ones."""
    return tuple(RELEASES[RELEASES.index(release):])


def bearer(token):
    return {"Authorization": f"Bearer {token}"} if token else {}


def path_of(key):
    return "/v1/kv/" + urllib.parse.quote(key, safe="")


def library_port(release):
    return 24656 + 5 * RELEASES.index(release)


def unpack(release, name, folder):
    with tarfile.open(FIXTURES / release / f"{name}.tar.xz") as tar:
        tar.extractall(folder, **({"filter": "tar"} if hasattr(tarfile, "tar_filter") else {}))


def is_free(port):
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((HOST, port))
        except OSError:
            return False
    return True


def free_ports():
    """The first of eight free ports in a row, for nodes whose addresses no fixture has stored."""
    blocks = [24700 + 10 * ((os.getpid() + step) % 19) for step in range(19)]
    return next((first for first in blocks if all(is_free(first + n) for n in range(8))), None)


def environment(**more):
    return {**{k: v for k, v in os.environ.items() if not k.startswith("KVSERVER_")}, **more}


class Node:
    """One process at a time on the data directory `folder`/node-ID. Raft is on `port` + 1."""

    def __init__(self, binary, folder, number, port):
        self.binary, self.folder, self.number, self.port = (
            os.path.abspath(binary),
            folder,
            number,
            port,
        )
        self.http, self.raft = f"{HOST}:{port}", f"{HOST}:{port + 1}"
        self.log = os.path.join(folder, f"node-{number}.log")
        self.process = None
        self.token = None  # For requests that name none.

    def use_tokens(self, source):
        """Copies a token file, since a checkout may be group-writable, and returns the flag."""
        copy = pathlib.Path(self.folder, "tokens")
        copy.touch(0o600)
        copy.write_bytes(source.read_bytes())
        self.token = re.search(r"^admin (\S+)", copy.read_text(), re.M)[1]
        return "--token-file=tokens"

    def start(self, *flags, **variables):
        words = [
            self.binary,
            f"--node={self.number}",
            f"--data=node-{self.number}",
            f"--http={self.http}",
            f"--raft={self.raft}",
            *flags,
        ]
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                words,
                cwd=self.folder,
                env=environment(**variables),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        return self

    def stop(self, kill=False):
        if self.process is None:
            return None
        if self.process.poll() is None:
            self.process.kill() if kill else self.process.terminate()
        try:
            return self.process.wait(60)
        except subprocess.TimeoutExpired:
            return self.stop(kill=True)

    def last_words(self):
        with open(self.log, errors="replace") as log:
            lines = log.read().splitlines() or [""]
        return ([line.split(" ", 1)[1] for line in lines if " error " in line] or lines)[-1]

    def connect(self, timeout=60):
        return http.client.HTTPConnection(HOST, self.port, timeout=timeout)

    def ask(self, method, target, body=None, headers=None, timeout=60):
        connection = self.connect(timeout)
        try:
            connection.request(method, target, body, {**bearer(self.token), **(headers or {})})
            reply = connection.getresponse()
            return Reply(reply.status, reply.headers, reply.read())
        finally:
            connection.close()

    def status(self):
        return self.ask("GET", "/v1/status").json()


def wait_for(nodes, condition, what, seconds):
    """Until the condition holds. A node that ends meanwhile is told with its last error."""
    until = time.monotonic() + seconds
    while True:
        for node in nodes:
            if node.process.poll() is not None:
                raise Wrong(
                    f"node {node.number} ended with {node.process.returncode}: {node.last_words()}"
                )
        try:
            if condition():
                return
        except (OSError, http.client.HTTPException):
            pass
        expect(time.monotonic() < until, f"not within {seconds} s: {what}")
        time.sleep(0.02)


def wait_ready(nodes, seconds=120):
    wait_for(
        nodes,
        lambda: all(n.ask("GET", "/readyz", timeout=3).status == 200 for n in nodes),
        "all nodes are ready",
        seconds,
    )


def ask_when_calm(node, target, body=None, early=(503, 504)):
    """POSTs until the status is none of `early`, which stand for an election or a deadline."""
    until = time.monotonic() + 120
    while True:
        reply = node.ask("POST", target, body)
        if reply.status not in early or time.monotonic() > until:
            return reply
        time.sleep(0.02)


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
