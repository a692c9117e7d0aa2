#!/usr/bin/env -S python3 -B
"""The programs of the last release that this release breaks on purpose.

As a script, it checks that the release notes have the upgrade step of each. The tests that run the
programs fail if another one breaks, or if a listed one works or fails in another way.
"""
import collections
import re
import sys

from releases import ROOT

# `symptom` is a part of the program's failure, and `step` a part of its upgrade step.
Break = collections.namedtuple("Break", "test program symptom step")
BREAKS = [
    Break("raftctl", "backups and stopped nodes, with the last release's tool", "a newer version",
          "`raftctl` of 0.14.0"),
    Break("library", "coroutines", "a result has the reply", "its number 1 gets `session_expired`"),
]
TESTS = ("surface", "raftctl", "library", "clients")


class Trial:
    """Runs the programs of one test, and compares their failures with the list."""

    def __init__(self, test):
        self.listed = {each.program: each.symptom for each in BREAKS if each.test == test}
        self.count, self.faults, self.broken = 0, [], set()

    def check(self, program, function, *arguments, **more):
        self.count += 1
        try:
            function(*arguments, **more)
        except Exception as error:  # Whatever surprises this script would surprise a user.
            self.broken.add(program)
            is_intended = program in self.listed and self.listed[program] in str(error)
            if not is_intended:
                self.faults.append(f"broken: {program}: {type(error).__name__}: {error}")
                print(self.faults[-1], flush=True)

    def verdict(self):
        """The argument for `sys.exit`."""
        if needless := sorted(self.listed.keys() - self.broken):
            return f"breaks.py lists what works or does not exist: {needless}"
        if self.faults:
            return f"{len(self.faults)} of {self.count} fail, and breaks.py does not list that"
        print(f"{self.count - len(self.broken)} work, and {len(self.broken)} break on purpose")
        return 0


def upgrade_steps():
    """The list "Before you upgrade" of the newest release, in one line."""
    newest = (ROOT / "docs/releases.md").read_text().split("\n## Release ")[1]
    steps = re.search(r"^\*\*Before you upgrade\*\*$(.*?)(^\*\*[^*]*\*\*$|\Z)", newest, re.M | re.S)
    return " ".join(steps[1].split()) if steps else ""


def main():
    steps = upgrade_steps()
    faults = [f"no test is named {each.test}" for each in BREAKS if each.test not in TESTS]
    faults += [f'docs/releases.md has no step for {each.program} with the words "{each.step}"'
               for each in BREAKS if not each.step or each.step not in steps]
    return "\n".join(faults) or 0


if __name__ == "__main__":
    sys.exit(main())
