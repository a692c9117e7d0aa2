"""Nodes of kvserver on this machine, and the load of `kvserver bench`, for the benches."""
import concurrent.futures
import contextlib
import http.client
import json
import os
import random
import re
import signal
import socket
import subprocess
import threading
import time
import urllib.request


def free_ports(count):
    """Below those that the system gives to outgoing connections."""
    ports = set()
    while len(ports) < count:
        port = random.randrange(10000, 32000)
        try:
            socket.create_server(("127.0.0.1", port)).close()
            ports.add(port)
        except OSError:
            pass
    return ports


def cpu_seconds(processes):
    ticks = 0
    for process in list(processes):
        with open(f"/proc/{process.pid}/stat") as file:
            fields = file.read().rsplit(")", 1)[1].split()
        ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


def figures_of(line):
    """Of `kvserver bench`. Times are in milliseconds."""
    return dict(zip(("rate", "failed", "p50", "p99", "p999", "max"), map(float, line.split()[1:])))


class Cluster:
    """All its nodes are voters when it is made, and stopped behind `with`."""

    environment: dict[str, str] | None = None  # Of the nodes; None: that of this process.

    def __init__(self, binary, folder, nodes=3, flags=()):
        self.binary, self.folder, self.flags = binary, folder, flags
        self.processes = {}
        self.http = {}
        self.raft = {}
        for node in range(1, nodes + 1):
            self.add(node)
        self.wait_until(lambda: all(
            member["role"] != "learner" for member in self.state()["members"]))

    def add(self, node):
        self.http[node], self.raft[node] = free_ports(2)
        self.start(node, "--bootstrap" if node == 1 else f"--join=127.0.0.1:{self.http[1]}")

    def start(self, node, *begin):
        """Goes on when the node is ready."""
        with open(self.log(node), "ab") as log:
            self.processes[node] = subprocess.Popen(
                [self.binary, f"--node={node}", f"--http=127.0.0.1:{self.http[node]}",
                 f"--raft=127.0.0.1:{self.raft[node]}", f"--data={self.folder}/{node}", *begin,
                 *self.flags], stdout=log, stderr=log, env=self.environment)
        self.wait_until(lambda: self.get(node, "/readyz"), 120)

    def kill(self, node):
        process = self.processes.pop(node)
        process.kill()
        process.wait()

    def fill(self, keys, value_bytes, ttl=None):
        """Writes so many keys, in batches. `ttl` tells the seconds that a batch has to live."""
        size = max(1, min(128, (1 << 19) // value_bytes))
        own = threading.local()

        def write(first):
            lives = {"ttl": f"{int(ttl() * 1000)}ms"} if ttl else {}
            batch = [{"op": "put", "key": f"key{number:08}", "value": "v" * value_bytes, **lives}
                     for number in range(first, min(keys, first + size))]
            if not hasattr(own, "connection"):
                own.connection = http.client.HTTPConnection("127.0.0.1", self.http[1])
            own.connection.request("POST", "/v1/batch", json.dumps(batch),
                                   {"Content-Type": "application/json"})
            reply = own.connection.getresponse()
            reply.read()
            assert reply.status == 200, reply.status

        with concurrent.futures.ThreadPoolExecutor(8) as writers:
            for _ in writers.map(write, range(0, keys, size)):
                pass

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in list(self.processes.values()):
            process.send_signal(signal.SIGTERM)
        for process in list(self.processes.values()):
            try:
                process.wait(20)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()

    def log(self, node):
        return f"{self.folder}/{node}.log"

    def get(self, node, path):
        address = f"http://127.0.0.1:{self.http[node]}{path}"
        return urllib.request.urlopen(address, timeout=5).read()

    def state(self, node=1):
        return json.loads(self.get(node, "/v1/cluster"))

    def wait_until(self, condition, seconds=30):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            try:
                if condition():
                    return
            except OSError:
                pass
            time.sleep(0.02)
        raise SystemExit("the cluster does not start: " + open(self.log(1)).read()[-1000:])

    def cpu_seconds(self):
        """Of all nodes, since they were started."""
        return cpu_seconds(self.processes.values())

    def roles(self):
        """By the ids of the processes."""
        leader = self.state()["leader"]
        return {process.pid: "leader" if node == leader else "followers"
                for node, process in self.processes.items()}

    def memory_mib(self):
        """The most that any node has had."""
        def resident(process):
            with open(f"/proc/{process.pid}/status") as file:
                return int(re.search(r"VmHWM:\s+(\d+)", file.read())[1]) / 1024
        return max(resident(process) for process in self.processes.values())

    def bench_command(self, bench, rate=0, nodes=None, **flags):
        """To load the leader, or `nodes`, by default with as much as they take."""
        servers = ",".join(f"127.0.0.1:{self.http[node]}" for node in nodes or [self.state()["leader"]])
        return [bench, "bench", servers, f"--rate={rate}",
                *(f"--{name.replace('_', '-')}" + ("" if value is True else f"={value}")
                  for name, value in flags.items() if value is not False)]

    @contextlib.contextmanager
    def loading(self, bench, **flags):
        """Loads until the end of `with`, and gives the figures of each second once it is over. The
        keys stay."""
        command = self.bench_command(bench, seconds=3600, **flags)
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
            try:
                next(process.stdout)  # The heading.
                yield map(figures_of, process.stdout)
            finally:
                process.kill()

    def load(self, bench, **flags):
        """Loads for `seconds`, deletes the keys, and gives the figures of the whole time."""
        command = self.bench_command(bench, **flags)
        before = self.cpu_seconds()
        output = subprocess.run(command, stdout=subprocess.PIPE, text=True).stdout
        result = figures_of(re.search(r"^ +all .*$", output, re.M)[0])
        result["gap"] = float(re.search(r"without a success: (\d+) ms", output)[1])
        answers = max(1, result["rate"] * flags["seconds"])
        result["cpu_us"] = (self.cpu_seconds() - before) * 1e6 / answers
        return result
