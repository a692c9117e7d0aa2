"""Runs the clients, each on its own thread, and pauses them between two of their steps."""
import contextlib
import threading
import time

import promises
from counters import Counter, Tally
from leases import Lessee
from model import Timeline
from observers import Reader, Watcher
from owner import Owner
from pipelines import Pipeliner
from rig.checks import PATIENCE


class Load:
    def __init__(self, make_api):
        """`make_api` makes the Api of the client with a given name."""
        timelines, tally = [Timeline(f"owner-{number}/") for number in range(3)], Tally()
        self.owners = [Owner(make_api(line.prefix), line) for line in timelines]
        self.clients = [
            *self.owners,
            *(Watcher(make_api(f"watcher of {line.prefix}"), line) for line in timelines[:2]),
            *(Reader(make_api(f"reader {number}"), timelines) for number in range(2)),
            *(Counter(make_api(f"counter {number}"), tally) for number in range(2)),
            Lessee(make_api("lessee")),
            *(Pipeliner(make_api(f"pipeliner {number}")) for number in range(2)),
        ]
        self.changed = threading.Condition()
        self.is_paused, self.busy, self.steps = False, set(), 0

    def drive(self, client):
        while True:
            with self.changed:
                self.changed.wait_for(lambda: not self.is_paused)
                self.busy.add(client)
            client.step()
            with self.changed:
                self.busy.remove(client)
                self.steps += 1
                if self.is_paused:
                    self.changed.notify_all()
            time.sleep(client.pause)

    @contextlib.contextmanager
    def paused(self):
        with self.changed:
            self.is_paused = True
            is_idle = self.changed.wait_for(lambda: not self.busy, PATIENCE)
            promises.AVAILABLE.check(is_idle, f"in a sound cluster {self.busy} make no progress")
        try:
            yield
        finally:
            with self.changed:
                self.is_paused = False
                self.changed.notify_all()
