"""Clients that increment one counter together, each write under an Idempotency-Key of its own."""
import threading

import promises
from api import new_key, on_key


class Tally:
    def __init__(self):
        self.guard = threading.Lock()
        self.begun = self.answered = self.highest = 0


class Counter:
    pause = 0.15

    def __init__(self, api, tally):
        self.api, self.tally = api, tally

    def step(self):
        tally = self.tally
        with tally.guard:
            tally.begun += 1
            floor = max(tally.answered, tally.highest)
        write = on_key("POST", "counter", op="incr", once=new_key(), timeout=0.3)
        total = int(self.api.must(write).body)
        with tally.guard:
            tally.answered += 1
            tally.highest = max(tally.highest, total)
            promises.LINEARIZABLE.check(total > floor, f"an increment of {floor} made {total}")
            promises.ONCE.check(total <= tally.begun, f"{tally.begun} increments made {total}")
