#!/usr/bin/env -S python3 -B
"""change_feed_example.py PROGRAM: lets the example's feed fall behind the compacted log.

Catches a feed that skips or repeats a command, or that does not start over from the state.
"""
import os
import sys

from rig.checks import PATIENCE, expect, wait_for
from rig.process import Console, scratch

CROWD = 1000  # Far more commands than the example's log keeps.


class Feed:
    def __init__(self, console):
        self.console, self.drawn = console, 0

    def misses(self, *names):
        """Sends one line, and checks the report of each name until the feed starts over."""
        first, self.drawn = self.drawn + 1, self.drawn + len(names)
        for ticket, name in enumerate(names, first):
            line = (self.console.ask(" ".join(names)) if ticket == first
                    else self.console.process.stdout.readline().decode().strip())
            if len(names) == CROWD and line == f"missed some; {self.drawn} tickets are drawn":
                return True
            expect(line == f"{name} has ticket {ticket}", f"ticket {ticket} is reported as {line}")
        return False


def main(program):
    with scratch() as folder:
        console = Console(folder, "feed", PATIENCE).start(os.path.abspath(program))
        feed = Feed(console)
        feed.misses("ann", "bob")
        # The log is compacted only after a snapshot, which is written in the background.
        wait_for([console], lambda: feed.misses(*["crowd"] * CROWD), "it starts over", PATIENCE)
        feed.misses("eve")
        rest = console.process.communicate(timeout=PATIENCE)[0]
        expect(console.process.returncode == 0 and not rest, f"the example ends with {rest!r}")


main(*sys.argv[1:])
