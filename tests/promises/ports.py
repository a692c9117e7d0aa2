"""Hands out ports on loopback by the rule of tests/system/ports.cpp, so that both can run at once.

A program takes a block of ports below those of outgoing connections, and holds the first one.
"""
import pathlib
import random
import socket

from compat import HOST, expect

LOWEST, BLOCK, COMPAT_BLOCK = 10000, 500, 24500


def bind(port):
    holder = socket.socket()
    try:
        holder.bind((HOST, port))
    except OSError:
        holder.close()
        return None
    return holder


def first_outgoing_port():
    first = int(pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
    return first if first > 12000 else 32768


class Ports:
    def __init__(self):
        blocks = set(range(LOWEST, first_outgoing_port() - BLOCK + 1, BLOCK)) - {COMPAT_BLOCK}
        holders = map(bind, random.sample(sorted(blocks), len(blocks)))
        self.holder = next(filter(None, holders), None)
        expect(self.holder, "other test programs use all ports")
        self.next = self.holder.getsockname()[1] + 1
        self.end = self.next + BLOCK - 1

    def take(self, count):
        """The first of so many consecutive free ports."""
        while True:
            first, self.next = self.next, self.next + count
            expect(self.next <= self.end, "no free port on loopback")
            probes = [bind(port) for port in range(first, self.next)]
            for probe in filter(None, probes):
                probe.close()
            if all(probes):
                return first
