#!/usr/bin/env python3
"""outages.py KVSERVER [CLIENTS]: takes nodes away from both adapters under steady traffic.

Each row of the table is a fault and the number of nodes that have it. The leader is the first of
them, and the adapters begin with it. The test counts attempts and failed calls, and
tests/bench/outage_times.py measures the same rows. CLIENTS is the folder of the clients.
"""
import contextlib
import json
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from common import copy_package, plain_environment, same
from rig.checks import PATIENCE, expect, skip
from rig.cluster import Cluster
from rig.ports import HOST
from rig.process import Console, scratch

HERE = pathlib.Path(__file__).resolve().parent
PYTHON = "/usr/bin/python3"  # Debian's Django belongs to it.
DJANGO, KEYV = [PYTHON, "-B", HERE / "traffic.py"], ["node", HERE / "traffic.mjs"]
SITES = {"Django, synchronous": [*DJANGO, "serial"], "Django, asyncio": [*DJANGO, "concurrent"],
         "Keyv, one at a time": [*KEYV, "serial"], "Keyv, concurrent": [*KEYV, "concurrent"]}


@contextlib.contextmanager
def refusing(node):
    node.stop(kill=True)
    yield
    node.start()


@contextlib.contextmanager
def dropping(node):
    """Linux drops connection attempts while the queue of a listening socket is full."""
    with refusing(node), socket.create_server((HOST, node.port), backlog=0), \
            socket.socket() as filler:
        filler.setblocking(False)  # An adapter may have filled the queue first.
        filler.connect_ex((HOST, node.port))
        yield


@contextlib.contextmanager
def frozen(node):
    node.process.send_signal(signal.SIGSTOP)
    yield
    node.process.send_signal(signal.SIGCONT)


FAULTS, COUNTS = (refusing, dropping, frozen), (1, 2, 3)


class Page(NamedTuple):
    """A read and a write. The times are those of `time.time`."""
    begun: float
    ended: float
    failed_calls: int


class Site:
    """A program that serves pages at a steady rate, and what it has reported so far."""

    def __init__(self, name, folder, settings):
        self.name, self.pages, self.attempts = name, [], 0
        self.program = Console(folder, name, PATIENCE).launch(
            [*SITES[name], json.dumps(settings)], stdin=-1, stdout=-1, stderr=None, bufsize=0,
            env=plain_environment(folder, PYTHONPATH=str(folder.parent)))

    def pages_since(self, moment):
        report = json.loads(self.program.ask("report"))
        self.pages += map(Page._make, report["pages"])
        self.attempts = report["attempts"]
        return [page for page in self.pages if page.begun > moment]


def failed_calls(pages):
    return sum(page.failed_calls for page in pages)


class Row:
    """Its `with` block runs all sites, with `options` for their adapters."""

    def __init__(self, cluster, fault, count, pages_per_second, **options):
        self.cluster, self.fault, self.count = cluster, fault, count
        leader = cluster.leader()
        self.nodes = [leader, *cluster.others(leader)]
        settings = {"nodes": [node.http for node in self.nodes], "options": options,
                    "rate": pages_per_second}
        self.sites = [Site(name, cluster.folder, settings) for name in SITES]

    def __enter__(self):
        self.await_service()
        return self

    def __exit__(self, *error):
        for site in self.sites:
            site.program.stop(kill=True)

    def __str__(self):
        return f"{self.count} {self.fault.__name__}"

    @contextlib.contextmanager
    def nodes_out(self):
        with contextlib.ExitStack() as faults:
            for node in self.nodes[:self.count]:
                faults.enter_context(self.fault(node))
            yield
        self.cluster.wait_ready()

    def await_pages(self, condition, what):
        """Waits until the pages that each site begins from now on meet the condition."""
        now = time.time()
        for site in self.sites:
            self.cluster.wait(lambda: condition(site.pages_since(now)),
                              f"{self}, {site.name}: {what}")

    def await_service(self):
        self.await_pages(lambda pages: len(pages) >= 20 and not failed_calls(pages[-20:]),
                         "calls succeed")


def for_each_row(kvserver, clients, run_row, faults=FAULTS, counts=COUNTS):
    """Calls `run_row(cluster, fault, count)`. The faults run side by side, each on a cluster."""
    def run_rows(cluster, fault):
        for count in counts:
            run_row(cluster, fault, count)

    with scratch() as folder, ThreadPoolExecutor(len(faults)) as pool:
        copy_package(clients, folder)
        clusters = [Cluster(kvserver, folder / fault.__name__) for fault in faults]
        for cluster in clusters:
            cluster.folder.mkdir()
            members = ",".join(f"{node.number}={node.raft}" for node in cluster.nodes)
            for node in cluster.nodes:
                node.flags.append(f"--members={members}")
                node.start()
        for cluster in clusters:
            cluster.wait_ready()
        list(pool.map(run_rows, clusters, faults))


def no_call_fails(row):
    with row.nodes_out():
        row.await_service()
    row.await_service()
    same({site.name: failed_calls(site.pages) for site in row.sites}, dict.fromkeys(SITES, 0))


def failing_calls_make_few_attempts(row):
    # Only a probe that every node refuses ends so fast that the next call may probe too.
    attempts_per_call_max = 4 if (row.fault, row.count) == (refusing, 3) else 0.5
    with row.nodes_out():
        row.await_pages(failed_calls, "a call fails")
        begun = time.time()
        for site in row.sites:
            site.pages_since(begun)
        before = [site.attempts for site in row.sites]
        row.await_pages(lambda pages: len(pages) >= 30, "pages end")
        for site, attempts_before in zip(row.sites, before):
            pages = site.pages_since(begun)
            failed, attempts = failed_calls(pages), site.attempts - attempts_before
            counts = f"{row}, {site.name}: {failed} failed calls make {attempts} attempts"
            print(counts, flush=True)
            same(failed, 2 * len(pages))
            expect(attempts <= attempts_per_call_max * failed, counts)
    row.await_service()


def check_row(cluster, fault, count):
    if count == 1:
        check, options = no_call_fails, {"patience": PATIENCE}
    else:
        check, options = failing_calls_make_few_attempts, {"patience": 4, "timeout": 0.5}
    with Row(cluster, fault, count, 30, **options) as row:
        check(row)
    print(f"{row}: passed", flush=True)


def main(kvserver, clients=HERE.parents[1] / "kvserver/clients"):
    if not shutil.which("node") or subprocess.run([PYTHON, "-c", "import django"]).returncode:
        return skip("Node.js or Django is missing; tests/run --long installs them")
    return for_each_row(kvserver, clients, check_row)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) in (2, 3) else __doc__)
