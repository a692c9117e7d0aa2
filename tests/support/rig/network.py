"""Proxies on loopback between the Raft ports, which hold, delay, throttle and break connections."""
import contextlib
import itertools
import os
import pathlib
import socket
import struct
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from .ports import HOST, take_ports

LINKS = list(itertools.permutations((1, 2, 3), 2))  # Those of three nodes.
# The start of a hello frame, up to the dialler's id (docs/internals/wire-format.md).
HELLO = struct.Struct("<45xQ")


def in_background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def hang_up(*ends):
    for end in ends:
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)


def send_at(due, sink, data):
    time.sleep(max(0, due - time.monotonic()))
    sink.sendall(data)


class Network:
    """A link is a pair of node ids: the sender and the receiver."""

    def __init__(self):
        self.changed = threading.Condition()
        self.held, self.delays, self.sockets, self.listeners = set(), {}, set(), []
        self.undialable = None  # A node's id.
        self.rate, self.free_at = None, {}
        # Lasting limits by link: bytes a second, and seconds by which each byte is late.
        self.rates, self.latencies = {}, {}
        self.strangers = None  # The nodes in the order of their ids, if they send no hello frame.
        self.carried = 0  # Bytes, on all links.

    def add_proxy(self, number, port):
        """Returns the port that the others are to dial in place of `port` of that node."""
        (front,) = take_ports(1)
        self.listeners.append(socket.create_server((HOST, front)))
        in_background(self.accept, self.listeners[-1], number, port)
        return front

    def close(self):
        hang_up(*self.listeners)
        self.break_connections()

    @contextlib.contextmanager
    def holding(self, links):
        """Nothing passes these links meanwhile. What was sent arrives afterwards."""
        with self.changed:
            self.held = set(links)
        try:
            yield
        finally:
            with self.changed:
                self.held = set()
                self.changed.notify_all()

    @contextlib.contextmanager
    def refusing_dials_to(self, number):
        """That node keeps its connections, and can dial the others."""
        self.undialable = number
        try:
            yield
        finally:
            self.undialable = None

    @contextlib.contextmanager
    def delaying(self, seconds_by_link):
        """A proxy pauses after each read, so bytes arrive late and in bursts."""
        before, self.delays = self.delays, seconds_by_link
        try:
            yield
        finally:
            self.delays = before

    @contextlib.contextmanager
    def throttling(self, bytes_per_second):
        """Limits each link. TLS hides who has dialled, so there it limits each connection."""
        self.rate = bytes_per_second
        try:
            yield
        finally:
            self.rate = None

    def wait_for_turn(self, link, size):
        with self.changed:
            self.carried += size
            if not (rate := self.rates.get(link, self.rate)):
                return
            now = time.monotonic()
            done = self.free_at[link] = max(self.free_at.get(link, 0), now) + size / rate
        time.sleep(done - now)

    def break_connections(self):
        """What is being held or delayed is lost."""
        with self.changed:
            hang_up(*self.sockets)

    def accept(self, listener, number, port):
        with listener, contextlib.suppress(OSError):
            while True:
                in_background(self.relay, listener.accept()[0], number, port)

    def identify(self, near):
        """The id of the node that has dialled, and the bytes that were read to learn it."""
        if self.strangers is None:
            hello = near.recv(HELLO.size, socket.MSG_WAITALL)
            return HELLO.unpack(hello)[0], hello
        rows = map(str.split, pathlib.Path("/proc/net/tcp").read_text().splitlines())
        port = f":{near.getpeername()[1]:04X}"
        sockets = {f"socket:[{row[9]}]" for row in rows if row[1].endswith(port)}
        for number, node in enumerate(self.strangers, 1):
            for descriptor in pathlib.Path(f"/proc/{node.process.pid}/fd").iterdir():
                with contextlib.suppress(OSError):
                    if os.readlink(descriptor) in sockets:
                        return number, b""
        raise ConnectionError("the dialler has gone")

    def relay(self, near, number, port):
        with near, socket.socket() as far, contextlib.suppress(OSError, struct.error):
            if number == self.undialable:
                return
            dialler, hello = self.identify(near)
            far.connect((HOST, port))
            for end in (near, far):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with self.changed:
                self.sockets |= {near, far}
            back = threading.Thread(target=self.pump, args=(far, near, (number, dialler)),
                                    daemon=True)
            back.start()
            self.pump(near, far, (dialler, number), hello)
            back.join()
            with self.changed:
                self.sockets -= {near, far}

    def pump(self, source, sink, link, data=b""):
        with contextlib.suppress(OSError), ThreadPoolExecutor(1) as in_flight:
            while data := data or source.recv(1 << 13 if self.rate or self.rates else 1 << 18):
                self.wait_for_turn(link, len(data))
                if delay := self.delays.get(link):
                    time.sleep(delay)
                with self.changed:
                    self.changed.wait_for(lambda: link not in self.held)
                if latency := self.latencies.get(link):
                    in_flight.submit(send_at, time.monotonic() + latency, sink, data)
                else:
                    sink.sendall(data)
                data = b""
        hang_up(source, sink)
