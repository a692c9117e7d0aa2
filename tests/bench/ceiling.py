#!/usr/bin/env python3
"""How near three nodes come to a server that does nothing, and where the rest of the time goes.

    tests/bench/ceiling.py build/bench             # needs wrk
    tests/bench/ceiling.py --profile build/bench   # and perf

wrk loads the leader and bare-server in turns, which answers each request with the bytes that the
leader gave to one. Values have 128 bytes. Shown are medians. The ceiling is that of this load: with
many connections it is wrk's one thread that is busy.
"""
import argparse
import contextlib
import os
import random
import re
import statistics
import subprocess
import tempfile
import time

from loaded import LoadedCluster, cpu_seconds
from rig.ports import take_ports
from sampling import sampled

VALUE = "v" * 128
# Method, keys, query.
LOADS = {"write": ("PUT", 100_000, ""), "read": ("GET", 1000, ""),
         "stale read": ("GET", 1000, "?consistency=stale")}


def wrk(port, load, connections, seconds):
    """Requests a second, and all of them."""
    method, keys, query = load
    body = f"'{VALUE}'" if method == "PUT" else "nil"
    with tempfile.NamedTemporaryFile("w") as script:
        print(f"math.randomseed({random.getrandbits(31)}) "
              f"request = function() return wrk.format('{method}', "
              f"'/v1/kv/k' .. math.random({keys}) .. '{query}', nil, {body}) end",
              file=script, flush=True)
        output = subprocess.check_output(["wrk", "-t1", f"-c{connections}", f"-d{seconds}s", "-s",
                                          script.name, f"http://127.0.0.1:{port}"], text=True)
    assert "Non-2xx" not in output and "Socket errors" not in output, output
    return (float(re.search(r"Requests/sec: +([\d.]+)", output)[1]),
            int(re.search(r"(\d+) requests in", output)[1]))


def reply_to(node, load):
    method, _, query = load
    reply = node.ask(method, f"/v1/kv/k1{query}", VALUE if method == "PUT" else None)
    assert reply.status < 300, reply
    fields = [f"{name}: {value}" for name, value in reply.headers.items() if name != "Connection"]
    return "\r\n".join(["HTTP/1.1 200 OK", *fields, "", reply.body.decode()])


@contextlib.contextmanager
def bare_server(build, reply):
    """Its port and its processes."""
    port, = take_ports(1)
    with subprocess.Popen([f"{build}/tests/bench/bare-server", str(port), reply]) as process:
        try:
            yield port, [process]
        finally:
            process.kill()


def one_second(server, load, connections):
    """Requests a second, and the microseconds of CPU time for each."""
    port, processes = server
    before = cpu_seconds(processes)
    rate, requests = wrk(port, load, connections, 1)
    time.sleep(0.3)  # For flushes that have begun.
    return rate, (cpu_seconds(processes) - before) * 1e6 / requests


def compare(name, nodes, bare, rounds):
    for connections in (1, 64, 256):
        runs = [one_second(nodes, LOADS[name], connections) +
                one_second(bare, LOADS[name], connections) for _ in range(rounds)]
        rate, cpu, bare_rate, bare_cpu = map(statistics.median, zip(*runs))
        print(f"{name:10} {connections:12} {rate:10.0f} {cpu:7.0f} {bare_rate:8.0f} {bare_cpu:7.0f} "
              f"{rate / bare_rate:6.0%}", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", help="the tree with kvserver and bare-server")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--profile", action="store_true", help="sample the nodes instead")
    parser.add_argument("--folder", default=os.getcwd(), help="on the disk to be tried")
    arguments = parser.parse_args()

    binary = f"{arguments.build}/kvserver/kvserver"
    with LoadedCluster.running(binary, parent=arguments.folder) as cluster:
        leader = cluster.leader()
        port = leader.port
        wrk(port, ("PUT", 1000, ""), 64, 3)  # The keys that are read.
        if not arguments.profile:
            print("load        connections kvserver/s  CPU us   bare/s  CPU us  share")
        for name, load in LOADS.items():
            if arguments.profile:
                for connections in (64, 256):
                    with sampled(f"{name}, {connections} connections", cluster.roles):
                        wrk(port, load, connections, 5)
            else:
                with bare_server(arguments.build, reply_to(leader, load)) as bare:
                    compare(name, (port, cluster.processes().values()), bare, arguments.rounds)


if __name__ == "__main__":
    main()
