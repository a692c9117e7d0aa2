"""A cluster for a benchmark, and the load of `kvserver bench`."""
import concurrent.futures
import contextlib
import json
import os
import re
import subprocess
import threading
from pathlib import Path

from rig.checks import expect
from rig.cluster import Cluster
from rig.node import wait_ready, wait_voters
from rig.process import scratch
from rig.tls import tls_flags


def cpu_seconds(processes):
    stats = (Path(f"/proc/{each.pid}/stat").read_text().rsplit(")", 1)[1] for each in processes)
    ticks = sum(int(field) for stat in stats for field in stat.split()[11:13])
    return ticks / os.sysconf("SC_CLK_TCK")


def figures_of(line):
    """Of `kvserver bench`. Times are in milliseconds."""
    return dict(zip(("rate", "failed", "p50", "p99", "p999", "max"), map(float, line.split()[1:])))


class LoadedCluster(Cluster):
    token = None

    @classmethod
    @contextlib.contextmanager
    def running(cls, binary, flags=(), *, size=3, parent=None, tls=False, token=None, **options):
        """A cluster of voters in a temporary folder below `parent`."""
        with scratch(parent) as folder:
            flags = [*flags, *(tls_flags(folder) if tls else ())]
            if token:
                (folder / "tokens").touch(0o600)
                (folder / "tokens").write_text(f"admin {token}\n")
                flags += ["--token-file=tokens", "--join-token-file=tokens"]
            with cls(binary, folder, flags, size=0, **options) as cluster:
                cluster.token = token
                for _ in range(size):
                    cluster.grow()
                wait_voters(cluster.nodes)
                yield cluster

    def grow(self):
        node = self.add()
        node.token = self.token
        begin = f"--join={self.nodes[0].http}" if node.number > 1 else "--bootstrap"
        wait_ready([node.start(begin)])

    def processes(self):
        """Those that run, by the ids of their nodes."""
        return {node.number: node.process for node in self.nodes if node.must_run}

    def state(self):
        """What the first node knows. It answers also while another one is down."""
        return self.nodes[0].ask("GET", "/v1/cluster").json()

    def fill(self, keys, value_bytes, ttl=None):
        """Writes so many keys, in batches. `ttl` tells the seconds that a batch has to live."""
        size = max(1, min(128, (1 << 19) // value_bytes))
        own = threading.local()

        def write(first):
            lives = {"ttl": f"{int(ttl() * 1000)}ms"} if ttl else {}
            batch = [{"op": "put", "key": f"key{number:08}", "value": "v" * value_bytes, **lives}
                     for number in range(first, min(keys, first + size))]
            if not hasattr(own, "connection"):
                own.connection = self.nodes[0].connect(None)
            own.connection.request("POST", "/v1/batch", json.dumps(batch),
                                   {"Content-Type": "application/json"})
            reply = own.connection.getresponse()
            reply.read()
            expect(reply.status == 200, f"a batch is answered with {reply.status}")

        with concurrent.futures.ThreadPoolExecutor(8) as writers:
            list(writers.map(write, range(0, keys, size)))

    def roles(self):
        """By the ids of the processes."""
        leader = self.state()["leader"]
        return {process.pid: "leader" if node == leader else "followers"
                for node, process in self.processes().items()}

    def memory_mib(self):
        """The most that any node has had."""
        pages = (Path(f"/proc/{each.pid}/status").read_text() for each in self.processes().values())
        return max(int(re.search(r"VmHWM:\s+(\d+)", page)[1]) for page in pages) / 1024

    def bench_command(self, bench, rate=0, nodes=None, **flags):
        """To load the leader, or `nodes`, by default with as much as they take."""
        nodes = nodes or [self.nodes[self.state()["leader"] - 1]]
        return [bench, "bench", ",".join(node.http for node in nodes), f"--rate={rate}",
                *(f"--{name.replace('_', '-')}" + ("" if value is True else f"={value}")
                  for name, value in flags.items() if value is not False)]

    @contextlib.contextmanager
    def loading(self, bench, **flags):
        """Loads during the block, and yields the figures of each second. The keys stay."""
        command = self.bench_command(bench, seconds=3600, **flags)
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
            try:
                next(process.stdout)  # The heading.
                yield map(figures_of, process.stdout)
            finally:
                process.kill()

    def load(self, bench, **flags):
        """Loads for `seconds`, deletes the keys, and returns the figures of the whole time."""
        command = self.bench_command(bench, **flags)
        output = subprocess.run(command, stdout=subprocess.PIPE, text=True).stdout
        result = figures_of(re.search(r"^ +all .*$", output, re.M)[0])
        result["gap"] = float(re.search(r"without a success: (\d+) ms", output)[1])
        return result
