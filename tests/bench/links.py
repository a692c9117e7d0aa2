"""Relays on loopback that limit the rate or add a delay on all links of a node."""
import collections
import contextlib
import os
import queue
import socket
import subprocess
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from cluster import free_ports


@dataclass(frozen=True)
class Shape:
    """Of one direction of a link."""

    bytes_per_second: float = float("inf")
    delay: float = 0


def in_background(function: Callable[..., None], *arguments: object) -> None:
    threading.Thread(target=function, args=arguments, daemon=True).start()


class Links:
    """A node is the index of its process in `processes`, which may still grow."""

    def __init__(self, processes: list[subprocess.Popen[bytes]]) -> None:
        self.processes = processes
        self.listeners: list[socket.socket] = []
        self.shapes: dict[int, Shape] = {}
        self.free_at: dict[tuple[int, int], float] = collections.defaultdict(float)
        self.guard = threading.Lock()

    def __enter__(self) -> "Links":
        return self

    def __exit__(self, *_: object) -> None:
        for listener in self.listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def relay(self, node: int, port: int) -> int:
        """Returns the port that the other nodes are to dial in place of `port`."""
        front: int = free_ports(1).pop()
        self.listeners.append(socket.create_server(("127.0.0.1", front)))
        in_background(self.accept, self.listeners[-1], node, port)
        return front

    def shape(self, node: int, shape: Shape) -> None:
        self.shapes[node] = shape

    def accept(self, listener: socket.socket, node: int, port: int) -> None:
        with contextlib.suppress(OSError):
            while True:
                in_background(self.connect, listener.accept()[0], node, port)

    def connect(self, near: socket.socket, node: int, port: int) -> None:
        with near, contextlib.suppress(OSError):
            with socket.create_connection(("127.0.0.1", port)) as far:
                dialler = self.owner_of(near.getpeername()[1])
                for end in (near, far):
                    end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                in_background(self.carry, far, near, (node, dialler))
                self.carry(near, far, (dialler, node))

    def owner_of(self, port: int) -> int:
        """The node that dials from that port. Asking the kernel works for any protocol."""
        rows = map(str.split, Path("/proc/net/tcp").read_text().splitlines())
        sockets = {f"socket:[{row[9]}]" for row in rows if row[1].endswith(f":{port:04X}")}
        for node, process in enumerate(self.processes):
            for descriptor in Path(f"/proc/{process.pid}/fd").iterdir():
                with contextlib.suppress(OSError):
                    if os.readlink(descriptor) in sockets:
                        return node
        raise ConnectionError("the dialler has gone")

    def carry(self, source: socket.socket, sink: socket.socket, link: tuple[int, int]) -> None:
        """One direction of a connection. All connections of a link share its rate."""
        waiting: queue.SimpleQueue[tuple[float, bytes] | None] = queue.SimpleQueue()

        def deliver() -> None:
            with contextlib.suppress(OSError):
                while parcel := waiting.get():
                    time.sleep(max(0, parcel[0] - time.monotonic()))
                    sink.sendall(parcel[1])
                sink.shutdown(socket.SHUT_RDWR)

        delivery = threading.Thread(target=deliver, daemon=True)
        delivery.start()
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 14):
                shape = self.shapes.get(link[0]) or self.shapes.get(link[1]) or Shape()
                with self.guard:
                    now = time.monotonic()
                    sent = max(self.free_at[link], now) + len(data) / shape.bytes_per_second
                    self.free_at[link] = sent
                time.sleep(sent - now)
                waiting.put((sent + shape.delay, data))
        waiting.put(None)
        delivery.join()
