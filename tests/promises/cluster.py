"""Three kvserver processes, with their disks and the network between them."""
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import re
import ssl
import threading

import promises
from compat import HOST, Node, expect, wait_for, wait_ready, wait_voters
from network import Network
from ports import Ports

PATIENCE = 240  # Seconds. Only a cluster that hangs may take so long, on any machine.
LOG_BYTES_MAX = 8 << 20


class Member(Node):
    """A node that knows its flags, and whether it ought to be running."""

    def __init__(self, binary, folder, number, port, flags, shims):
        super().__init__(binary, folder, number, port)
        self.data = pathlib.Path(folder, f"node-{number}")
        self.switches = pathlib.Path(folder, f"disk-{number}")
        self.switches.mkdir(exist_ok=True)
        self.flags, self.shims = list(flags), shims
        self.must_run = self.is_retired = False
        self.guard = threading.Lock()

    def __repr__(self):
        return f"node {self.number}"

    def start(self, *flags, must_run=True):
        with self.guard:
            expect(not self.is_retired, "the run is over")
            if os.path.exists(self.log) and os.path.getsize(self.log) > LOG_BYTES_MAX:
                os.replace(self.log, self.log + ".old")
            variables = {"LD_PRELOAD": ":".join(self.shims), "SYNC_SHIM_FOLDER": str(self.switches)}
            super().start(*self.flags, *flags, **(variables if self.shims else {}))
            self.must_run = must_run
        return self

    def stop(self, kill=False):
        with self.guard:
            self.must_run = False
        return super().stop(kill)

    def connect(self, timeout=60):
        for flag in self.flags:
            if flag.startswith("--tls-ca="):
                trust = ssl.create_default_context(cafile=flag.partition("=")[2])
                return http.client.HTTPSConnection(HOST, self.port, timeout=timeout, context=trust)
        return super().connect(timeout)

    def metric(self, name):
        page = self.ask("GET", "/metrics").body.decode()
        return int(re.search(rf"^{name} (\d+)", page, re.M)[1])

    def exit_code_of_start(self, *flags):
        return self.start(*flags, must_run=False).process.wait(PATIENCE)

    def cut_power(self):
        """Kills the process. Its next start finds only the bytes that were synced."""
        self.stop(kill=True)
        (self.switches / "power-cut").touch()

    @contextlib.contextmanager
    def disk(self, trouble):
        """`trouble` is a switch of tests/system/slow_sync_shim.cpp, such as slow or full."""
        (self.switches / trouble).touch()
        try:
            yield
        finally:
            (self.switches / trouble).unlink()

    @contextlib.contextmanager
    def short_disk(self):
        """The shim reports a tiny disk, less the size of all files in data/node-ID."""
        ballast = pathlib.Path(self.folder, "data", self.data.name, "ballast")
        ballast.parent.mkdir(parents=True, exist_ok=True)
        with ballast.open("wb") as file:
            file.truncate(128 << 20)
        with self.disk("tiny"):
            yield

    def check_running(self):
        with self.guard:
            if self.must_run and self.process.poll() is not None:
                ending = f"{self} exited with {self.process.returncode}: {self.last_words()}"
                promises.RESUMES.check(False, ending)

    def retire(self):
        with self.guard:
            self.is_retired = True
        self.stop(kill=True)


class Cluster:
    def __init__(self, binary, folder, flags, shims=()):
        self.folder, self.network, self.ports = folder, Network(), Ports()
        self.nodes, self.spares = [], []
        self.spare_port = self.ports.take(2)
        for number in (1, 2, 3):
            port = self.ports.take(3)
            proxied = [*flags, f"--advertise-raft={HOST}:{port + 2}"]
            self.nodes.append(Member(binary, folder, number, port, proxied, shims))
            self.network.add_proxy(port + 2, self.nodes[-1])
        self.links = list(itertools.permutations((1, 2, 3), 2))
        # Whether the promises of cluster version 2 are in force.
        self.is_upgraded = False

    def __enter__(self):
        return self

    def __exit__(self, *error):
        for node in (*self.nodes, *self.spares):
            node.retire()

    @contextlib.contextmanager
    def spare(self, folder):
        """A node outside the cluster, which has not been started."""
        like = self.nodes[0]
        flags = [flag for flag in like.flags if not flag.startswith("--advertise")]
        self.spares = [Member(like.binary, folder, 4, self.spare_port, flags, ())]
        try:
            yield self.spares[0]
        finally:
            self.spares[0].retire()

    def found(self):
        first, *others = self.nodes
        wait_ready([first.start("--bootstrap")], PATIENCE)
        for node in others:
            node.start(*self.join_flags(node))
        wait_voters(self.nodes, PATIENCE)

    def join_flags(self, node):
        addresses = ",".join(other.http for other in self.others(node))
        return f"--join={addresses}", f"--join-timeout={PATIENCE}s"

    def others(self, node):
        return [other for other in self.nodes if other is not node]

    def wait(self, condition, what):
        wait_for([], condition, what, PATIENCE)

    def wait_ready(self):
        wait_ready(self.nodes, PATIENCE)

    def leadership(self, nodes=None):
        """The leader and its term, once these nodes agree on one of them."""
        nodes, views = nodes or self.nodes, set()
        by_number = {node.number: node for node in nodes}

        def agree():
            views.clear()
            views.update((status["leader"], status["term"]) for status in map(Node.status, nodes))
            return len(views) == 1 and min(views)[0] in by_number

        self.wait(agree, f"{nodes} agree on a leader")
        number, term = views.pop()
        return by_number[number], term

    def leader(self):
        return self.leadership()[0]

    def hand_over(self, successor):
        request = ("POST", "/v1/cluster/leader", json.dumps({"to": successor.number}))

        def has_taken_over():
            reply = successor.ask(*request)
            expect(reply.status in (204, 409, 503, 504), f"a transfer to {successor} gets {reply}")
            return reply.status == 204

        self.wait(has_taken_over, f"{successor} takes over")

    def last_lines(self, count):
        for node in self.nodes:
            if node.process:
                with open(node.log, errors="replace") as log:
                    yield from (f"--- {node}\n", *log.readlines()[-count:])
