"""Proxies on loopback between the Raft ports, which hold, delay, throttle and break connections."""
import contextlib
import socket
import struct
import threading
import time

from compat import HOST

# The start of a hello frame, up to the dialler's id (docs/wire-format.md).
HELLO = struct.Struct("<45xQ")


def in_background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def hang_up(*ends):
    for end in ends:
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)


class Network:
    """A link is a pair of node ids: the sender and the receiver."""

    def __init__(self):
        self.changed = threading.Condition()
        self.held, self.delays, self.sockets = set(), {}, set()
        self.rate, self.free_at = None, {}
        self.carried = 0  # Bytes, on all links.

    def add_proxy(self, port, node):
        """Passes connections to `port` on to the Raft port of `node`."""
        in_background(self.accept, socket.create_server((HOST, port)), node)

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
    def delaying(self, seconds_by_link):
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
            if not (rate := self.rate):
                return
            now = time.monotonic()
            done = self.free_at[link] = max(self.free_at.get(link, 0), now) + size / rate
        time.sleep(done - now)

    def break_connections(self):
        """What is being held or delayed is lost."""
        with self.changed:
            hang_up(*self.sockets)

    def accept(self, listener, node):
        while True:
            in_background(self.relay, listener.accept()[0], node)

    def relay(self, near, node):
        with near, socket.socket() as far, contextlib.suppress(OSError, struct.error):
            hello = near.recv(HELLO.size, socket.MSG_WAITALL)
            (dialler,) = HELLO.unpack(hello)
            far.connect((HOST, node.port + 1))
            for end in (near, far):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with self.changed:
                self.sockets |= {near, far}
            back = threading.Thread(
                target=self.pump, args=(far, near, (node.number, dialler)), daemon=True
            )
            back.start()
            self.pump(near, far, (dialler, node.number), hello)
            back.join()
            with self.changed:
                self.sockets -= {near, far}

    def pump(self, source, sink, link, data=b""):
        with contextlib.suppress(OSError):
            while data := data or source.recv(1 << 13 if self.rate else 1 << 18):
                self.wait_for_turn(link, len(data))
                if delay := self.delays.get(link):
                    time.sleep(delay)
                with self.changed:
                    self.changed.wait_for(lambda: link not in self.held)
                sink.sendall(data)
                data = b""
        hang_up(source, sink)
