"""Processes of operated_program, and raftctl as an operator runs it."""
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

from rig.checks import PATIENCE, expect, wait_for
from rig.ports import HOST, take_ports
from rig.process import Console, environment

RAFTCTL, PROGRAM = map(os.path.abspath, sys.argv[1:3])
PAGE = Path(__file__).resolve().parents[3] / "docs/library/operating.md"


def raftctl(*words, **options):
    return subprocess.run([RAFTCTL, *map(str, words)], capture_output=True, text=True,
                          timeout=PATIENCE, **options)


def exits(code, text, *words, **options):
    """Runs a command that must end with this code and print this text. Returns its output."""
    done = raftctl(*words, **options)
    expect(done.returncode == code and text in done.stdout + done.stderr, f"{done}")
    return done.stdout


def must(*words):
    return exits(0, "", *words)


def until(condition, what):
    wait_for([], condition, what, PATIENCE)


def advice_in(text, verb, **placeholders):
    """The words of the command that the text advises, with its placeholders filled in."""
    found = re.search(rf"^ +raftctl ({verb} .*)", text, re.M)
    expect(found, f"no command {verb} is advised in\n{text}")
    pattern = rf"\b({'|'.join(placeholders) or '$^'})$"
    return [re.sub(pattern, lambda name: str(placeholders[name[0]]), word)
            for word in shlex.split(found[1])]


class Node(Console):
    def __init__(self, folder, id, members, **variables):
        """`members` is the list of nodes that the next start names."""
        super().__init__(folder, f"node-{id}", PATIENCE)
        self.id, self.members, self.variables = id, members, variables
        self.directory = folder / f"node {id}'s data"
        self.directory.mkdir()
        self.move()

    def move(self):
        self.address = f"{HOST}:{take_ports(1)[0]}"

    def run(self, *wrapper):
        members = [f"{node.id}={node.address}" for node in self.members]
        self.launch([*wrapper, PROGRAM, str(self.id), self.directory, *members], bufsize=0,
                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=None,
                    env=environment(**self.variables))

    def lose_disk(self):
        self.stop(kill=True)
        shutil.rmtree(self.directory)
        self.directory.mkdir()

    def answers(self, line, wanted):
        answer = self.ask(line)
        expect(answer == wanted, f"{self} answers {line} with {answer!r}, and not with {wanted}")

    def shows(self, pattern, code=None):
        """Waits until the status matches, and returns it."""
        seen = []

        def matches():
            seen[:] = [raftctl("status", self.directory)]
            return re.search(pattern, seen[0].stdout, re.M) and code in (None, seen[0].returncode)
        try:
            until(matches, f"{self} shows {pattern}")
        except Exception:
            print(seen[0].stdout, seen[0].stderr)
            raise
        return seen[0].stdout

    def has_voters(self, count, groups=1):
        """Waits until each group has so many voters, all of which are there, and a leader."""
        group = rf"group \d+: .*\n(  \d+ .* voter(?!.*AWAY).*\n){{{count}}}(  Ask .*\n)?"
        expiry = r"(  ! the certificate .*\n.*\n.*\n)?"
        return self.shows(rf"\Anode .*\n{expiry}({group}){{{groups}}}\Z", 0)

    def cluster(self):
        return re.search(r"cluster ([0-9a-f]{32})", self.shows("cluster [0-9a-f]{32}"))[1]


def start_three(folder, groups=1, **variables):
    nodes = []
    nodes += [Node(folder, id, nodes, **variables) for id in (1, 2, 3)]
    for node in nodes:
        node.run()
    for node in nodes:
        node.has_voters(3, groups)
    return nodes
