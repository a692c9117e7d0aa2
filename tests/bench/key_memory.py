#!/usr/bin/env python3
"""Compares the resident memory of one more key with a time to live in kvserver and in Valkey.

    tests/bench/key_memory.py KVSERVER DIRECTORY_OF_VALKEY

Keys have 11 bytes and come in random order, values have 100. The cache is more than half full, so
it keeps its eviction order. The figure is the growth from 600,000 to 1,150,000 keys, which leaves
buffers out. The last line is the ratio.
"""
import argparse
import json
import os
import socket
import time
from collections.abc import Callable
from pathlib import Path

import peers
from loaded import LoadedCluster
from rig.checks import expect
from rig.ports import take_ports
from rig.process import Process, scratch

BATCH = 125
FEW, MANY = 600_000, 1_150_000
VALUE = "v" * 100


def bytes_per_key(server: Process, write: Callable[[list[str]], None]) -> float:
    resident = []
    for begin, end in ((0, FEW), (FEW, MANY)):
        for first in range(begin, end, BATCH):
            write([f"k{10**9 + number * 2_654_435_761 % 8_999_999_999}"
                   for number in range(first, first + BATCH)])
        time.sleep(2)  # A snapshot may be under way.
        status = Path(f"/proc/{server.process.pid}/status").read_text()
        resident.append(1024 * int(peers.find(r"RssAnon:\s+(\d+)", status)))
    return (resident[1] - resident[0]) / (MANY - FEW)


def measure_valkey(program: Path) -> float:
    with scratch(".") as folder:
        running = peers.Running(folder, *take_ports(1))
        address = ("127.0.0.1", running.port)
        running.spawn(program, "--bind", "127.0.0.1", "--port", str(running.port), "--save", "")
        running.wait_until("Valkey listens", lambda: socket.create_connection(address))
        with socket.create_connection(address) as connection, connection.makefile("rwb") as link:
            def write(keys: list[str]) -> None:
                link.write("".join(f"SET {key} {VALUE} EX 3600\r\n" for key in keys).encode())
                link.flush()
                expect(link.read(5 * len(keys)) == b"+OK\r\n" * len(keys), "Valkey rejects a key")

            return bytes_per_key(running.nodes[0], write)


def measure_kvserver(binary: str) -> float:
    with LoadedCluster.running(binary, ["--max-data=420MiB"], size=1, parent=".") as cluster:
        connection = cluster.nodes[0].connect()

        def write(keys: list[str]) -> None:
            batch = [{"op": "put", "key": key, "value": VALUE, "ttl": 3600} for key in keys]
            connection.request("POST", "/v1/batch", json.dumps(batch))
            expect(b"results" in connection.getresponse().read(), "kvserver rejects a batch")

        return bytes_per_key(cluster.nodes[0], write)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver", type=os.path.abspath)
    parser.add_argument("valkey", type=os.path.abspath)
    args = parser.parse_args()
    program = Path(args.valkey) / "valkey-server"
    peers.require(args.kvserver, str(program))
    valkey, own = measure_valkey(program), measure_kvserver(args.kvserver)
    print(f"bytes per key: kvserver {own:.0f}, Valkey {valkey:.0f}\n{own / valkey:.2f}")


if __name__ == "__main__":
    main()
