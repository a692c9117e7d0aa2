"""The programs that the table tests, and their disks.

A value is a pair (stamp, size), which stands for the stamp padded to that size.
"""
import contextlib
import os
import pathlib
import shutil
import subprocess
import threading

from rig.checks import PATIENCE, expect
from rig.cluster import Cluster
from rig.process import Console, environment

MIB = 1 << 20


class Disk:
    """A tmpfs, and the peak of its use."""

    def __init__(self, path, size):
        self.path, self.size, self.peak = path, size, 0
        self.is_done, self.sampler = threading.Event(), threading.Thread(target=self.sample)

    def __enter__(self):
        self.path.mkdir()
        self.mount(f"size={self.size},mode=700")
        self.sampler.start()
        return self

    def __exit__(self, *error):
        self.is_done.set()
        self.sampler.join()
        subprocess.run(["umount", "--lazy", self.path], check=True)

    def mount(self, options):
        subprocess.run(["mount", "-t", "tmpfs", "-o", options, "disk", self.path], check=True)

    def sample(self):
        while not self.is_done.wait(0.01):
            self.peak = max(self.peak, self.used())

    def used(self):
        return shutil.disk_usage(self.path).used

    def resize(self, size):
        self.size = size
        self.mount(f"remount,size={size}")


def bytes_written(node):
    """To files, since the node's start."""
    return int(pathlib.Path(f"/proc/{node.process.pid}/io").read_text().split()[3])


def is_merging(node):
    """Whether the node has a table open for writing."""
    for link in pathlib.Path(f"/proc/{node.process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            if os.readlink(link).endswith(".sst") and link.lstat().st_mode & 0o200:
                return True
    return False


class Servers:
    """A cluster of kvservers. Writes go to the first node."""

    def __init__(self, binary, shim, folder, size, flags):
        flags = ["--store=rocksdb", "--max-data=0", "--election-timeout=5s", "--io-threads=0",
                 *flags]
        self.cluster = Cluster(binary, folder, flags, [shim], size=size)
        self.nodes = self.cluster.nodes

    def start(self):
        self.cluster.found()

    def restart(self):
        for node in self.nodes:
            node.start()
        self.cluster.leader()

    @staticmethod
    def ask_all(node, requests):
        """Sends the requests concurrently, and returns the status and body of each reply."""
        with contextlib.ExitStack() as stack:
            connections = [stack.enter_context(contextlib.closing(node.connect(PATIENCE)))
                           for _ in requests]
            for connection, request in zip(connections, requests):
                connection.request(*request)
            replies = (connection.getresponse() for connection in connections)
            return [(reply.status, reply.read()) for reply in replies]

    def write(self, values, query=""):
        """Returns the keys that were refused for lack of space. The value None deletes a key."""
        replies = self.ask_all(self.nodes[0], [
            ("PUT" if value else "DELETE", f"/v1/kv/{key}?timeout=60s{query}",
             value and (b"%d" % value[0]).ljust(value[1], b".")) for key, value in values.items()])
        for status, body in replies:
            expect(status < 300 or status == 507, f"a write gets {status}: {body}")
        return [key for key, (status, _) in zip(values, replies) if status == 507]

    def read(self, node, keys):
        for status, body in self.ask_all(node, [("GET", f"/v1/kv/{k}?timeout=60s") for k in keys]):
            expect(status in (200, 404), f"a read gets {status}: {body[:200]}")
            yield (int(body.rstrip(b".")), len(body)) if status == 200 else None


class Shards:
    """The program of shards.cpp."""

    def __init__(self, binary, shim, folder, groups):
        self.node = Console(folder, "node-1", PATIENCE)
        self.nodes, self.shim, self.writes = [self.node], shim, 0
        self.words = [binary, self.node.name, str(groups)]

    def start(self):
        self.node.launch(self.words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
                         env=environment(LD_PRELOAD=self.shim))
        self.ask_all(["0"])

    restart = start

    def ask_all(self, commands):
        results = self.node.ask(" ".join(commands)).split()
        expect(len(results) == len(commands) and "failed" not in results, f"it answers {results}")
        return results

    def write(self, values):
        self.ask_all([f"{key},{stamp},{size}" for key, (stamp, size) in values.items()])
        self.writes += 1
        # Small maps then reach their eighth table, and all at once. A trickle causes no flush.
        if self.writes % 17 == 0 and len(values) > 1:
            self.ask_all([f"{key}!" for key in values])
        return []

    def read(self, _, keys):
        for result in self.ask_all([str(key) for key in keys]):
            yield None if result == "absent" else tuple(map(int, result.split(",")))
