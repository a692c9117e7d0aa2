#!/usr/bin/env python3
"""Where the time of one write goes, while nothing else happens.

    tests/bench/timeline.py build/bench/kvserver/kvserver      # as root; needs `perf` (linux-perf)

One client writes, one value after the other, to the leader of three nodes on this machine. `perf trace` tells when
each node enters and leaves the system calls that read a message, send one, and sync the log. Shown is the median over
all writes of when each of them is over, and how long the syncs take.
"""
import argparse
import os
import re
import signal
import socket
import statistics
import subprocess
import time

from loaded import LoadedCluster

CALL = re.compile(r"^ *([\d.]+) \( *([\d.]*)(?: ms)? *\): +\S+?/(\d+) +(.*)$")


def threads_of(process):
    return {int(thread) for thread in os.listdir(f"/proc/{process.pid}/task")}


def calls_in(trace):
    """(begin, end, thread, name, file, result) of each system call, as it ends."""
    begun = {}
    for line in trace:
        if not (match := CALL.match(line)):
            continue
        at, took, thread, text = float(match[1]), match[2], int(match[3]), match[4]
        name = re.search(r"(\w+)\(", text)[1]
        file = re.search(r"fd: (\d+)", text)
        if text.endswith("..."):
            begun[thread] = file
            continue
        if "[continued]" in text:
            file = begun.pop(thread, None)
        result = re.search(r"= (-?\d+)", text)
        if file and result and took:
            yield at, at + float(took), thread, name, int(file[1]), int(result[1])


def steps_of(calls, threads, leader, client, since, until):
    """When the steps of the write between two requests were over, after its arrival."""
    steps = {}
    for begin, end, thread, name, file, result in calls:
        if not since < end < until or result < 0:
            continue
        node = next((node for node, own in threads.items() if thread in own), None)
        role = "leader" if node == leader else "first follower"
        if name == "sendto" and file == client and node == leader:
            steps["leader has answered"] = end - since
        elif name == "sendto" and node == leader:
            steps.setdefault("leader has sent the entry", end - since)
        elif name == "fdatasync":
            steps.setdefault(f"{role} has synced", end - since)
            steps.setdefault(f"{role}: its sync took", end - begin)
        elif name == "recvfrom" and node != leader:
            steps.setdefault(f"{role} has received it", end - since)
        elif name == "sendto":
            steps.setdefault(f"{role} has confirmed it", end - since)
    return steps


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", help="kvserver")
    parser.add_argument("--writes", type=int, default=300)
    arguments = parser.parse_args()

    with LoadedCluster.running(arguments.binary) as cluster:
        leader = cluster.state()["leader"]
        files = f"/proc/{cluster.processes()[leader].pid}/fd"
        time.sleep(0.2)  # Earlier clients have left.
        before = set(os.listdir(files))
        client = socket.create_connection(("127.0.0.1", cluster.nodes[leader - 1].port))

        def write():
            client.sendall(b"PUT /v1/kv/key HTTP/1.1\r\nHost: localhost\r\n"
                           b"Content-Length: 128\r\n\r\n" + b"v" * 128)
            client.recv(1000)
        write()
        (connection,) = (int(file) for file in set(os.listdir(files)) - before)
        threads = {node: threads_of(process) for node, process in cluster.processes().items()}
        pids = ",".join(str(process.pid) for process in cluster.processes().values())
        trace = f"{cluster.folder}/trace"
        with subprocess.Popen(["perf", "trace", "-p", pids, "-o", trace,
                               "-e", "recvfrom,sendto,fdatasync"]) as perf:
            time.sleep(1)
            for _ in range(arguments.writes):
                write()
            perf.send_signal(signal.SIGINT)
        with open(trace) as lines:
            calls = list(calls_in(lines))

    arrivals = [end for _, end, thread, name, file, result in calls
                if thread in threads[leader] and name == "recvfrom" and file == connection and result > 0]
    medians = {}
    for since, until in zip(arrivals, arrivals[1:]):
        for step, at in steps_of(calls, threads, leader, connection, since, until).items():
            medians.setdefault(step, []).append(at)
    for step, times in sorted(medians.items(), key=lambda item: statistics.median(item[1])):
        if len(times) > arguments.writes / 2:
            print(f"{statistics.median(times):8.3f} ms  {step}")


if __name__ == "__main__":
    main()
