"""kvserver and Valkey behind one interface, and the writes that fill them."""
import base64
import contextlib
import http.client
import random
import re
import socket
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path

import peers
from loaded import LoadedCluster
from rig.checks import BROKEN_CONNECTION, expect, wait_for
from rig.node import Node, wait_ready
from rig.ports import HOST, take_ports
from rig.process import Process, scratch

PATIENCE = 1800
IN_FLIGHT = 24  # Batches.
TEXT = base64.urlsafe_b64encode(random.Random(1).randbytes(3 << 20))

Batch = list[tuple[bytes, bytes]]


def wait(nodes: Sequence[Process], condition: Callable[[], object], what: str) -> None:
    wait_for(nodes, condition, what, PATIENCE)


class Kvserver:
    """Three nodes. Clients write to the first, and the last one falls behind."""

    def __init__(self, cluster: LoadedCluster) -> None:
        self.cluster, self.nodes = cluster, cluster.nodes
        self.links = [self.nodes[0].connect(PATIENCE) for _ in range(IN_FLIGHT)]

    @classmethod
    @contextlib.contextmanager
    def running(cls, binary: str, data_mib: int, *more: str) -> Iterator["Kvserver"]:
        flags = [f"--max-data={data_mib}MiB", "--election-timeout=3s", "--keep-slow-leader", *more]
        with LoadedCluster.running(binary, flags, parent=".") as cluster:
            yield cls(cluster)

    def write(self, batches: list[Batch]) -> None:
        put = b'{"op":"put","key":"%b","value":"%b","ttl":86400}'
        bodies = [b"[%b]" % b",".join([put % pair for pair in batch]) for batch in batches]

        def are_written() -> bool:
            try:
                for link, body in zip(self.links, bodies):
                    link.request("POST", "/v1/batch?timeout=1m", body)
                replies = [link.getresponse() for link in self.links[:len(bodies)]]
                return all([reply.read() and reply.status == 200 for reply in replies])
            except BROKEN_CONNECTION:
                for link in self.links:
                    link.close()
                raise

        wait(self.nodes[:1], are_written, "the batches are written")

    def keys(self) -> int:
        return int(self.nodes[0].metric("kv_keys"))

    def evicts(self) -> bool:
        return bool(self.nodes[0].metric("kv_evicted_total"))

    def log_position(self) -> int:
        return int(self.nodes[0].status()["last_index"])

    def needs_snapshot(self, position: int) -> bool:
        return bool(self.cluster.leadership(self.nodes[:2])[0].status()["first_index"] > position)

    def installations(self) -> int:
        return int(self.nodes[-1].metric("raft_snapshots_installed_total"))

    def start_again(self, node: Node) -> None:
        node.start()
        wait([node], lambda: node.ask("GET", "/livez").status == 200, f"{node} listens")

    def wait_ready(self, node: Node) -> None:
        wait_ready([node], PATIENCE)

    @contextlib.contextmanager
    def backup_of(self, node: Node) -> Iterator[http.client.HTTPResponse]:
        with contextlib.closing(node.connect(PATIENCE)) as link:
            link.request("GET", "/v1/snapshot?consistency=stale")
            with link.getresponse() as backup:
                expect(backup.status == 200, f"a backup is answered with {backup.status}")
                yield backup

    def back_up(self) -> None:
        with self.backup_of(self.nodes[0]) as backup:
            while backup.read(1 << 20):
                pass

    @contextlib.contextmanager
    def slow_backup(self, node: Node) -> Iterator[None]:
        """Reads 640 KiB a second during the block, and then abandons the backup."""
        with self.backup_of(node) as backup, repeating(0.1, lambda: backup.read(64 << 10)):
            yield

    def compare(self) -> None:
        reply = self.nodes[0].ask("POST", "/v1/cluster/compare?timeout=10m", timeout=PATIENCE)
        expect(reply.json().get("verdict") == "equal", f"a comparison gives {reply.body!r}")


class Valkey:
    """A primary and a replica, with an append-only file and allkeys-lru."""

    def __init__(self, running: peers.Running, link: socket.socket) -> None:
        self.ports, self.nodes = running.ports, running.nodes
        self.link, self.replies = link, link.makefile("rb")

    @classmethod
    @contextlib.contextmanager
    def running(cls, programs: str, data_mib: int) -> Iterator["Valkey"]:
        with scratch(".") as folder:
            running = peers.Running(folder, ports=take_ports(2))
            primary = running.ports[0]
            for port in running.ports:
                (folder / str(port)).mkdir()
                running.spawn(
                    Path(programs, "valkey-server"), "--bind", HOST, "--port", str(port),
                    "--dir", str(port), "--save", "", "--appendonly", "yes",
                    "--maxmemory", f"{data_mib}mb", "--maxmemory-policy", "allkeys-lru",
                    "--repl-diskless-sync-delay", "0",
                    *(() if port == primary else ("--replicaof", HOST, str(primary))))
            running.wait_until("Valkey listens", lambda: socket.create_connection((HOST, primary)))
            with socket.create_connection((HOST, primary)) as link:
                valkey = cls(running, link)
                valkey.wait_ready(valkey.nodes[-1])
                yield valkey

    def ask(self, command: bytes, at: int = 0) -> str:
        with socket.create_connection((HOST, self.ports[at])) as link, link.makefile("rb") as file:
            link.sendall(command + b"\r\n")
            line = file.readline()
            return (file.read(int(line[1:])) if line.startswith(b"$") else line).decode()

    def info(self, name: str, at: int = 0) -> str:
        found = re.search(rf"\b{name}[:=](\w+)", self.ask(b"INFO", at))
        return found[1] if found else ""

    def write(self, batches: list[Batch]) -> None:
        put = b"*5\r\n$3\r\nSET\r\n$%d\r\n%b\r\n$%d\r\n%b\r\n$2\r\nEX\r\n$5\r\n86400\r\n"
        puts = [put % (len(key), key, len(value), value) for each in batches for key, value in each]
        self.link.sendall(b"".join(puts))
        expect(self.replies.read(5 * len(puts)) == b"+OK\r\n" * len(puts), "Valkey rejects a key")

    def keys(self) -> int:
        return int(self.info("db0:keys"))

    def evicts(self) -> bool:
        return self.info("evicted_keys") != "0"

    def log_position(self) -> int:
        return int(self.info("master_repl_offset"))

    def needs_snapshot(self, position: int) -> bool:
        return int(self.info("repl_backlog_first_byte_offset")) > position

    def installations(self) -> int:
        return int(self.info("sync_full"))

    def start_again(self, node: Process) -> None:
        node.launch(node.process.args)

    def wait_ready(self, node: Process) -> None:
        at = self.nodes.index(node)
        wait([node], lambda: (self.info("loading", at), self.info("master_link_status", at))
             == ("0", "up"), "the replica is in sync")

    def back_up(self) -> None:
        wait(self.nodes, lambda: "started" in self.ask(b"BGSAVE"), "BGSAVE begins")
        wait(self.nodes, lambda: self.info("rdb_bgsave_in_progress") == "0", "BGSAVE ends")

    def compare(self) -> None:
        """Valkey does not compare its replicas."""


@contextlib.contextmanager
def repeating(interval: float, work: Callable[[], object]) -> Iterator[None]:
    """Calls `work` on a thread during the block. After a delay it makes up for a second at most."""
    ended, errors = threading.Event(), []

    def repeat() -> None:
        due = time.monotonic()
        try:
            while not ended.wait(max(0, due - time.monotonic())):
                work()
                due = max(due, time.monotonic() - 1) + interval
        except Exception as error:
            errors.append(error)

    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        ended.set()
    thread.join()
    if errors:
        raise errors[0]


class Writes:
    """Keys with a time to live, in a scattered order. Each value has a random one of `sizes`."""

    def __init__(self, cache: Kvserver | Valkey, sizes: Sequence[int], key_bytes: int) -> None:
        self.cache, self.sizes, self.padding = cache, sizes, b"x" * (key_bytes - 11)
        self.pair_bytes = key_bytes + sum(sizes) // len(sizes)
        self.batch_keys = max(1, min(125, 256_000 // self.pair_bytes))
        self.draw = random.Random(2).random
        self.filled = 0  # How many keys it took to fill the cache.
        self.used = 0  # No key with this number or a higher one has been written.

    def batch(self, numbers: Iterable[int]) -> Batch:
        draw, sizes, choices, batch = self.draw, self.sizes, len(self.sizes), []
        for number in numbers:
            at = int(draw() * 3e6)
            key = b"k%d%b" % (10**9 + number * 2_654_435_761 % 8_999_999_999, self.padding)
            batch.append((key, TEXT[at:at + sizes[int(draw() * choices)]]))
        return batch

    def write_in_order(self, first: int) -> int:
        """Writes one round of batches, and returns the next number."""
        firsts = range(first, first + IN_FLIGHT * self.batch_keys, self.batch_keys)
        self.cache.write([self.batch(range(at, at + self.batch_keys)) for at in firsts])
        return firsts.stop

    def fill(self) -> None:
        while not self.cache.evicts():
            self.used = self.filled = self.write_in_order(self.filled)

    def overwrite_all(self) -> None:
        number = 0
        while number < self.used:
            number = self.write_in_order(number)

    def churn(self, batches: int = IN_FLIGHT) -> int:
        """Writes random keys, of which about half evict another. Returns how many."""
        self.used = space = 2 * self.filled
        self.cache.write([self.batch({int(self.draw() * space) for _ in range(self.batch_keys)})
                          for _ in range(batches)])
        return batches * self.batch_keys

    def steady(self, bytes_per_second: float) -> contextlib.AbstractContextManager[None]:
        return repeating(self.batch_keys * self.pair_bytes / bytes_per_second,
                         lambda: self.churn(1))
