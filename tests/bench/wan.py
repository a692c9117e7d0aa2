#!/usr/bin/env python3
"""Writes and linearizable reads with a delay between the nodes.

    tests/bench/wan.py build/bench/kvserver/kvserver 20   # needs wrk

The last two lines have the median latency of a request among many, divided by that of one alone.
"""
import argparse
import contextlib
import functools
import multiprocessing
import queue
import socket
import threading
import time

from cluster import free_ports
from measure import measured_cluster, reported


def carry(source: socket.socket, sink: socket.socket, delay: float) -> None:
    """One direction of a connection. Bytes are late, but their rate is not limited."""
    waiting: queue.SimpleQueue[tuple[float, bytes] | None] = queue.SimpleQueue()

    def deliver() -> None:
        with contextlib.suppress(OSError):
            while parcel := waiting.get():
                due, data = parcel
                time.sleep(max(0, due - time.monotonic()))
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)

    threading.Thread(target=deliver, daemon=True).start()
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 18):
            waiting.put((time.monotonic() + delay, data))
    waiting.put(None)


def relay(listener: socket.socket, port: int, delay: float) -> None:
    while True:
        near, _ = listener.accept()
        with contextlib.suppress(OSError):
            far = socket.create_connection(("127.0.0.1", port))
            for source, sink in ((near, far), (far, near)):
                sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=carry, args=(source, sink, delay), daemon=True).start()


def delayed(port: int, delay: float) -> int:
    """The port of a relay to `port`, in a process of its own that ends with this one."""
    front: int = free_ports(1).pop()
    with socket.create_server(("127.0.0.1", front)) as listener:
        multiprocessing.get_context("fork").Process(
            target=relay, args=(listener, port, delay), daemon=True).start()
    return front


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver")
    parser.add_argument("round_trip_ms", type=float, nargs="?", default=20)
    parser.add_argument("--connections", type=int, default=64)
    options = parser.parse_args()
    in_front = functools.partial(delayed, delay=options.round_trip_ms / 2000)
    ratios = {}
    with measured_cluster(options.kvserver, in_front=in_front) as cluster:
        for method in ("PUT", "GET"):
            alone, among = (
                reported(f"{method}, {count} connections", cluster.measure(method, count, keys=16))
                for count in (1, options.connections))
            ratios[method] = among.median_ms / alone.median_ms
    for method, ratio in ratios.items():
        print(f"{method}: {ratio:.2f}")


if __name__ == "__main__":
    main()
