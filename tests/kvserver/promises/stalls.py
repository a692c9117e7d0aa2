"""Measures for how long the machine keeps the nodes, and the proxies in this process, waiting."""
import contextlib
import threading
import time

from rig.checks import BROKEN_CONNECTION, PATIENCE
from rig.network import in_background
from trial import stall_of

INTERVAL = 0.05
HANDOVER = "others are quicker"  # A leader logs this when it hands over for its own slowness.


class Stalls:
    """Asks each node for its status all the time. A node that is down or starting is not timed."""

    def __init__(self, cluster):
        self.nodes, self.is_over = cluster.nodes, threading.Event()
        self.pauses = []  # When each wait for an answer began and ended.
        self.waits_since = {node: time.monotonic() for node in self.nodes if node.must_run}
        self.handovers = self.count_handovers()

    def __enter__(self):
        for node in self.nodes:
            in_background(self.probe, node)
        return self

    def __exit__(self, *error):
        self.is_over.set()

    def probe(self, node):
        with contextlib.closing(node.connect(PATIENCE)) as connection:
            while not self.is_over.wait(INTERVAL):
                try:
                    connection.request("GET", "/v1/status")
                    connection.getresponse().read()
                except BROKEN_CONNECTION:
                    connection.close()
                    self.waits_since.pop(node, None)
                else:
                    now = time.monotonic()
                    self.pauses.append((self.waits_since.get(node, now), now))
                    self.waits_since[node] = now

    def count_handovers(self):
        return sum(node.logged().count(HANDOVER) for node in self.nodes)

    def excuse(self, since=0):
        """Names a stall that has lasted beyond the time `since`, or returns None."""
        if self.count_handovers() > self.handovers:
            return "a leader has found its own disk or store slow"
        now = time.monotonic()
        pauses = [*((begun, now) for begun in self.waits_since.copy().values()), *self.pauses]
        return stall_of(max((end - begun for begun, end in pauses if end > since), default=0))
