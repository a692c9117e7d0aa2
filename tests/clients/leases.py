#!/usr/bin/env python3
"""leases.py KVSERVER: no two holders ever count one lock as valid at once.

Holders in Python, asyncio and JavaScript compete, and report each moment at which their own check
succeeds. Each is killed, paused and cut off while it holds the lock, and so is the leading node.
"""
import contextlib
import itertools
import pathlib
import signal
import sys
import threading

from common import plain_environment
from front import Front
from outages import frozen, refusing
from rig.checks import PATIENCE, expect, wait_for
from rig.cluster import Cluster
from rig.network import LINKS, Network
from rig.process import Process, scratch

HERE = pathlib.Path(__file__).resolve().parent
PYTHON = [sys.executable, "-B", HERE / "holder.py"]
FORMS = {"threads": [*PYTHON, "threads"], "asyncio": [*PYTHON, "asyncio"],
         "javascript": ["node", HERE / "holder.mjs"]}
TTL = 2


class Holder(Process):
    """It reaches each node through a proxy, which holds its requests back while it is cut off."""

    def __init__(self, cluster, form, cleanup):
        super().__init__(cluster.folder, form)
        self.is_connected = threading.Event()
        self.is_connected.set()
        self.urls = [cleanup.enter_context(Front(node, self.serve, serves_openings=True)).url
                     for node in cluster.nodes]
        self.start()

    def serve(self, exchange):
        self.is_connected.wait(PATIENCE)
        exchange.relay()

    def start(self):
        self.launch([*FORMS[self.name], ",".join(self.urls), "job", str(TTL)], stderr=None,
                    env=plain_environment(self.folder))

    def reports(self):
        """The moments, each with its fencing number and this holder's name."""
        lines = map(str.split, self.logged().split("\n")[:-1])
        return [(int(moment), int(number), self.name) for number, moment in lines]

    def last_number(self):
        return int(self.logged().rpartition("\n")[0].rpartition("\n")[2].partition(" ")[0] or 0)


@contextlib.contextmanager
def cut_off(holder):
    holder.is_connected.clear()
    yield
    holder.is_connected.set()


def await_acquisition(holders):
    """Waits for a new acquisition by one of these holders."""
    before = {holder: holder.last_number() for holder in holders}
    wait_for(holders, lambda: any(each.last_number() > before[each] for each in holders),
             f"one of {holders} gets the lock", PATIENCE)


def disturb_holders(holders):
    for holder, fault in itertools.product(holders, (refusing, frozen, cut_off)):
        first, second = others = [each for each in holders if each is not holder]
        with cut_off(first), cut_off(second):  # The lock is not fair.
            await_acquisition([holder])
        with fault(holder):
            await_acquisition(others)


def disturb_leaders(cluster, holders):
    def partitioned(node):
        return cluster.network.holding(link for link in LINKS if node.number in link)

    for fault in (refusing, frozen, partitioned):
        leader = cluster.leader()
        await_acquisition(holders)
        with fault(leader):
            await_acquisition(holders)
        cluster.wait_ready()


def check(reports):
    for earlier, later in zip(reports, reports[1:]):
        expect(earlier[1] < later[1] or earlier[1:] == later[1:],
               f"{later} counts its lock as valid after {earlier}")
    print(f"{len(reports)} checks in {len({each[1] for each in reports})} holds, and no overlap")


def main(kvserver):
    with scratch() as folder, Cluster(kvserver, folder, network=Network()) as cluster, \
            contextlib.ExitStack() as cleanup:
        cluster.found()
        holders = [Holder(cluster, form, cleanup) for form in FORMS]
        disturb_holders(holders)
        disturb_leaders(cluster, holders)
        for holder in holders:
            expect(holder.stop(kill=True) == -signal.SIGKILL, f"{holder} has ended by itself")
        check(sorted(report for holder in holders for report in holder.reports()))


if __name__ == "__main__":
    main(sys.argv[1]) if len(sys.argv) == 2 else sys.exit(__doc__)
