#!/usr/bin/env python3
"""leases.py KVSERVER [NAME=PROGRAM...]: no two holders ever count one lock as valid at once.

The drivers of lock_cases.py compete, and are asked all the time whether they hold the lock. Each is
killed, paused and cut off while it holds the lock, and so is the leading node.
"""
import contextlib
import itertools
import signal
import sys
import threading
import time
from typing import NamedTuple

from front import Front
from lock_driving import Driver, Error, drivers
from outages import frozen, refusing
from rig.checks import PATIENCE, expect, wait_for
from rig.cluster import Cluster
from rig.network import LINKS, Network
from rig.process import scratch

TTL = 2


class Report(NamedTuple):
    """At some moment between these two times, the holder has counted its lock as valid."""
    answered: float
    asked: float
    number: int
    name: str


class Holder(Driver):
    """It reaches each node through a proxy, which holds its requests back while it is cut off."""

    def __init__(self, cluster, name, command, cleanup):
        super().__init__(cluster.folder, name, command)
        self.reports, self.errors, self.is_connected = [], [], threading.Event()
        self.is_connected.set()
        self.urls = [cleanup.enter_context(Front(node, self.serve, serves_openings=True)).url
                     for node in cluster.nodes]
        self.start()

    def serve(self, exchange):
        self.is_connected.wait(PATIENCE)
        exchange.relay()

    def start(self):
        super().start()
        threading.Thread(target=self.compete, args=(self.actor("a"),), daemon=True).start()

    def compete(self, actor):
        def call(*words):
            actor.begin(*words)
            answer = actor.answers.get()
            if isinstance(answer, Error) and answer.kind != "lost":
                if answer.kind != "exit":
                    self.errors.append(answer)
                raise BrokenPipeError
            return answer

        with contextlib.suppress(BrokenPipeError):  # The driver was killed.
            call("open", "C", ",".join(self.urls), 2)
            call("new", "L", "C", "job", TTL, None)
            while True:
                if call("enter", "L") != "ok":
                    continue
                number, ends = call("number", "L"), time.monotonic() + 1.5 * TTL
                while (asked := time.monotonic()) < ends and call("held", "L") == 1:
                    self.reports.append(Report(time.monotonic(), asked, number, self.name))
                    time.sleep(0.01)
                call("leave")
                time.sleep(0.1)

    def last_number(self):
        expect(not self.errors, f"{self} fails: {self.errors}")
        return self.reports[-1].number if self.reports else 0


@contextlib.contextmanager
def cut_off(*holders):
    for holder in holders:
        holder.is_connected.clear()
    yield
    for holder in holders:
        holder.is_connected.set()


def await_acquisition(holders):
    """Waits for a new acquisition by one of these holders."""
    before = {holder: holder.last_number() for holder in holders}
    wait_for(holders, lambda: any(each.last_number() > before[each] for each in holders),
             f"one of {holders} gets the lock", PATIENCE)


def disturb_holders(holders):
    for holder, fault in itertools.product(holders, (refusing, frozen, cut_off)):
        others = [each for each in holders if each is not holder]
        with cut_off(*others):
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
    """Once a holder has answered, no earlier one may say yes to a new question."""
    firsts = {}
    for report in sorted(reports):
        first = firsts.setdefault(report.number, report)
        expect(first.name == report.name, f"{first} and {report} have one number")
        for later in firsts.values():
            expect(later.number <= report.number or report.asked < later.answered,
                   f"{report} counts its lock as valid after {later}")
    print(f"{len(reports)} checks in {len(firsts)} holds, and no overlap")


def main(kvserver, *further):
    with scratch() as folder, Cluster(kvserver, folder, network=Network()) as cluster, \
            contextlib.ExitStack() as cleanup:
        cluster.found()
        holders = [Holder(cluster, *each, cleanup) for each in drivers(further).items()]
        disturb_holders(holders)
        disturb_leaders(cluster, holders)
        for holder in holders:
            expect(holder.stop(kill=True) == -signal.SIGKILL, f"{holder} has ended by itself")
        check([report for holder in holders for report in holder.reports])


if __name__ == "__main__":
    main(*sys.argv[1:]) if len(sys.argv) > 1 else sys.exit(__doc__)
