"""Hands out ports on loopback by the rule of tests/kvserver/system/ports.cpp, so that both can run
at once.

A program takes a block of ports below those of outgoing connections, and holds the first one.
"""
import functools
import itertools
import pathlib
import random
import socket

from .checks import Wrong

HOST = "127.0.0.1"
LOWEST, BLOCK, COMPAT_BLOCK = 10000, 500, 24500


def is_free(port, reuse=True):
    """Without `reuse`, a closed connection that lingers on the port counts as a use."""
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, reuse)
        return binds(probe, port)


def binds(holder, port):
    try:
        holder.bind((HOST, port))
    except OSError:
        return False
    return True


@functools.cache
def own_block():
    """The socket that holds this program's block, and the other ports in an endless cycle."""
    outgoing = int(pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
    end = outgoing if outgoing > 12000 else 32768
    blocks, holder = range(LOWEST, end - BLOCK + 1, BLOCK), socket.socket()
    for first in random.sample(blocks, len(blocks)):
        if first != COMPAT_BLOCK and binds(holder, first):
            return holder, itertools.cycle(range(first + 1, first + BLOCK))
    raise Wrong("other test programs use all ports")


def take_ports(count):
    """Returns so many consecutive free ports."""
    for _ in range(BLOCK):
        ports = list(itertools.islice(own_block()[1], count))
        if ports == sorted(ports) and all(is_free(port, reuse=False) for port in ports):
            return ports
    raise Wrong("no free port on loopback")
