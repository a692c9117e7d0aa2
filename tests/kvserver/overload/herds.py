"""The most expensive requests of each unbounded route, and many clients that send one at once."""
import array
import base64
import collections
import contextlib
import json
import os
import random
import re
import resource
import selectors
import signal
import socket
import threading
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from rig.checks import PATIENCE, expect
from rig.cluster import Cluster
from rig.ports import HOST
from rig.process import scratch

MIB = 1 << 20
COUNTED = 50_000  # The keys of one page of a count.
BINARY = random.Random(1).randbytes(MIB)


class Case(NamedTuple):
    route: str  # As in /openapi.json.
    name: str
    target: str  # TIMEOUT stands for the timeout, and EVENTS for the index of the first event.
    body: bytes = b""  # CLIENT stands for the client's number, in six digits.
    enough: int = 1 << 40  # A client leaves when it has read so many bytes.
    is_limited: bool = False  # A documented limit refuses some of 30 clients.
    is_backlog: bool = False  # The leader logs all requests before it can commit any.


def puts(keys: Iterable[str], value: bytes) -> bytes:
    text = base64.b64encode(value).decode()
    return json.dumps([{"op": "put", "key": key, "value_base64": text} for key in keys]).encode()


def numbered(prefix: str, count: int) -> list[str]:
    return [f"{prefix}/{number}" for number in range(count)]


def several(prefix: str, count: int) -> str:
    return "/v1/kv?TIMEOUT&key=" + "&key=".join(numbered(prefix, count))


# JSON needs six bytes for a zero, and base64 for other binary values.
MANY_VALUES = Case("GET /v1/kv", "127 values of 8 kB", several("event", 127), enough=64 << 10)
CATCHING_UP = Case("GET /v1/watch", "catching up", "/v1/watch?prefix=event/&from=EVENTS&TIMEOUT",
                   enough=96 << 10)
SMALL_KEYS = Case("POST /v1/batch", "writing 128 small keys", "/v1/batch?TIMEOUT",
                  puts(numbered("CLIENT", 128), b"1"), is_backlog=True)
CASES = [
    CATCHING_UP,
    Case("GET /v1/watch", "large events", "/v1/watch?prefix=zeros/&from=EVENTS&TIMEOUT",
         enough=MIB),
    Case("GET /v1/kv/{key}", "a large value", "/v1/kv/binary/0?TIMEOUT"),
    Case("GET /v1/kv/{key}", "a long poll", "/v1/kv/binary/0?index=EVENTS&wait=1ms&TIMEOUT"),
    Case("GET /get", "a large value", "/get?key=binary/0&TIMEOUT"),
    MANY_VALUES,
    Case("GET /v1/kv", "4 MiB of binary values", several("binary", 4)),
    Case("GET /v1/kv", "4 MiB of zeros", several("zeros", 4)),
    Case("GET /v1/kv", "a page of zeros", "/v1/kv?prefix=zeros/&TIMEOUT"),
    Case("GET /v1/kv", "a page of 10,000 keys", "/v1/kv?prefix=tiny/&limit=10000&TIMEOUT"),
    Case("GET /v1/kv", "a count", "/v1/kv?prefix=tiny/&count=true&TIMEOUT"),
    Case("GET /v1/snapshot", "a backup", "/v1/snapshot?TIMEOUT", is_limited=True),
    Case("POST /v1/batch", "reading 4 MiB of zeros", "/v1/batch?TIMEOUT",
         json.dumps([{"op": "get", "key": key} for key in numbered("zeros", 4)]).encode()),
    Case("POST /v1/batch", "writing 4 MB", "/v1/batch?TIMEOUT",
         puts(numbered("written", 4), BINARY[:10**6]), is_limited=True),
    Case("POST /v1/kv/{key}", "touching a large value", "/v1/kv/binary/0?op=touch&ttl=0&TIMEOUT"),
    Case("DELETE /v1/kv", "50,000 keys", "/v1/kv?prefix=tiny/&TIMEOUT"),
]


class Outcome(NamedTuple):
    statuses: collections.Counter[int]  # 0 stands for a connection that ended without a reply.
    small_reads: collections.Counter[int]  # Their statuses.
    silence: float  # The longest, in seconds of processor time of the leader's main thread.
    peak_mib: int

    def __str__(self) -> str:
        return (f"silent for {self.silence * 1000:3.0f} ms, {self.peak_mib:3} MiB, "
                f"replies {dict(self.statuses)}, small reads {dict(self.small_reads)}")


class Client:
    """Sends its message, and reads until the end or until it has enough."""

    def __init__(self, port: int, message: bytes, enough: int) -> None:
        self.socket = socket.create_connection((HOST, port))
        # Unsent uploads of gigabytes would exhaust the kernel's memory for TCP, which peers share.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 128 << 10)
        self.socket.setblocking(False)
        self.unsent, self.wanted, self.status = memoryview(message), enough, 0

    def send(self) -> None:
        with contextlib.suppress(BlockingIOError, ConnectionError):
            self.unsent = self.unsent[self.socket.send(self.unsent):]

    def receive(self, buffer: bytearray) -> bool:
        """Returns whether it wants more."""
        try:
            size = self.socket.recv_into(buffer)
        except ConnectionError:
            return False
        if size and not self.status:
            self.status = int(buffer[9:12])
        self.wanted -= size
        return size != 0 and self.wanted > 0


def attend(clients: list[Client]) -> None:
    buffer = bytearray(MIB)
    with selectors.DefaultSelector() as selector:
        for client in clients:
            selector.register(client.socket, selectors.EVENT_READ | selectors.EVENT_WRITE, client)
        while selector.get_map():
            ready = selector.select(PATIENCE)
            expect(ready, "the clients get no reply")
            for key, events in ready:
                client = key.data
                if events & selectors.EVENT_READ:
                    if not client.receive(buffer):
                        selector.unregister(client.socket)
                        client.socket.close()
                elif client.unsent and not client.status:
                    client.send()
                else:
                    selector.modify(client.socket, selectors.EVENT_READ, client)


class Herds:
    """The leader of two nodes, with the data that the cases need."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.leader = cluster, cluster.leader()
        self.sends = Path(self.leader.variables["SENDS_FILE"])
        tiny = numbered("tiny", COUNTED)
        with ThreadPoolExecutor(8) as writers:
            list(writers.map(self.write, (puts(tiny[at:at + 128], b"")
                                          for at in range(0, COUNTED, 128))))
        self.write(puts(["small"], b"v"))
        for key in numbered("binary", 4):
            self.write(puts([key], BINARY))
        self.first_event = self.leader.status()["applied"] + 1
        for key in numbered("zeros", 4):
            self.write(puts([key], bytes(MIB)))
        self.write(puts(numbered("event", 128), BINARY[:8000]))

    def write(self, batch: bytes) -> None:
        reply = self.leader.ask("POST", "/v1/batch?timeout=1m", batch)
        expect(reply.status == 200, f"a batch gets {reply}")

    def read_small(self, level: str, stop: threading.Event) -> collections.Counter[int]:
        statuses: collections.Counter[int] = collections.Counter()
        while not statuses or not stop.wait(0.02):
            statuses[self.leader.ask("GET", f"/v1/kv/small?consistency={level}").status] += 1
        return statuses

    def wait_for_heartbeat(self) -> None:
        known = self.sends.stat().st_size
        self.cluster.wait(lambda: self.sends.stat().st_size > known, "the leader sends a heartbeat")

    @contextlib.contextmanager
    def backlog(self, entries: int) -> Iterator[None]:
        """Pauses the follower until the leader has logged the entries. Silences count from then."""
        follower = next(node for node in self.cluster.nodes if node is not self.leader).process
        last = self.leader.status()["last_index"] + entries
        follower.send_signal(signal.SIGSTOP)
        try:
            yield
            self.cluster.wait(lambda: self.leader.status()["last_index"] >= last, "all is logged")
            pid = self.leader.process.pid
            ticks = sum(map(int, Path(f"/proc/{pid}/task/{pid}/stat").read_text().split()[13:15]))
            self.sends.write_bytes(b"")
            with self.sends.open("ab") as marks:
                marks.write(array.array("q", [ticks * 10**9 // os.sysconf("SC_CLK_TCK")]))
        finally:
            follower.send_signal(signal.SIGCONT)

    def send(self, case: Case, count: int, timeout: str) -> Outcome:
        target = case.target.replace("TIMEOUT", f"timeout={timeout}")
        message = (f"{case.route.split()[0]} {target.replace('EVENTS', str(self.first_event))} "
                   "HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"
                   f"Content-Length: {len(case.body)}\r\n\r\n").encode() + case.body
        process, stop = self.leader.process, threading.Event()
        clients = [Client(self.leader.port, message.replace(b"CLIENT", b"%06d" % number),
                          case.enough) for number in range(count)]
        self.leader.ask("GET", "/livez")  # The node has accepted them all.
        Path(f"/proc/{process.pid}/clear_refs").write_text("5")  # Resets the peak of memory.
        self.sends.write_bytes(b"")
        self.wait_for_heartbeat()
        with self.backlog(count) if case.is_backlog else contextlib.nullcontext():
            process.send_signal(signal.SIGSTOP)  # So that the requests arrive together.
            for client in clients:
                client.send()
            process.send_signal(signal.SIGCONT)
        # A linearizable read would wait for the whole backlog.
        level = "stale" if case.is_backlog else "linearizable"
        with ThreadPoolExecutor(1) as beside:
            small_reads = beside.submit(self.read_small, level, stop)
            try:
                attend(clients)
            finally:
                stop.set()
        self.wait_for_heartbeat()
        marks = array.array("q", self.sends.read_bytes())
        peak = re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{process.pid}/status").read_text())[0]
        return Outcome(collections.Counter(client.status for client in clients),
                       small_reads.result(), max(b - a for a, b in zip(marks, marks[1:])) / 1e9,
                       int(peak) // 1024)


@contextlib.contextmanager
def herds_at(binary: str, shim: str, *flags: str) -> Iterator[Herds]:
    """Frequent heartbeats make a silence exact. The election timeout is for busy machines."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    flags = ("--heartbeat=10ms", "--election-timeout=10s", *flags)
    with scratch() as folder, Cluster(binary, folder, flags, shims=[shim], size=2) as cluster:
        for node in cluster.nodes:
            node.variables.update(HTTP_PORT=str(node.port), SENDS_FILE=f"{node.switches}/sends")
        cluster.found()
        yield Herds(cluster)
