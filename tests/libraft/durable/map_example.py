"""Runs libraft/examples/map_node.cpp: bad input, a kill of all nodes, and a clean restart."""
import os
import sys

from rig.checks import PATIENCE, expect
from rig.ports import HOST, take_ports
from rig.process import Console, scratch

LONGEST = "k" * 65_535
UNKNOWN = 'error: the state machine does not know the command "{}"'
REQUESTS = [
    ("", UNKNOWN.format("")), ("mul n 2", UNKNOWN.format("mul n 2")),
    ("add\0 n 1", UNKNOWN.format("add\\x00 n 1")),
    ("add ", "bad name"), ("del ", "bad name"), ("get ", "0"),
    (f"add {LONGEST}k 1", "bad name"), (f"del {LONGEST}k", "0"),
    (f"get {LONGEST}k", "0"), ("add n", "bad amount"), ("add n " + "9" * 30, "bad amount"),
    ("del absent", "0"), ("get absent", "0"), ("add \0 1", "1"), ("del \0", "1"),
    (f"add {LONGEST} 7", "7"), (f"del {LONGEST}", "7"),
]


def answers(node, line, wanted):
    answer = node.ask(line)
    expect(answer == wanted, f"{node} answers {line[:30]!r} with {answer!r}, not {wanted!r}")


with scratch() as folder:
    addresses = [f"{HOST}:{port}" for port in take_ports(3)]
    for run, is_killed in enumerate((True, False, False)):
        nodes = [Console(folder, f"map-{id}", PATIENCE) for id in "123"]
        for id, node in zip("123", nodes):
            node.start(os.path.abspath(sys.argv[1]), id, *addresses)
        for node in nodes:
            answers(node, "get n", str(30 * run))
        for line, wanted in REQUESTS:
            answers(nodes[run], line, wanted)
        expect(nodes[run].ask("add " + "k" * (9 << 20)).startswith("error: "), "no refusal")
        for count in range(30 * run + 1, 30 * run + 31):
            answers(nodes[count % 3], "add n 1", str(count))
        for node in nodes:
            if not is_killed:
                node.process.stdin.close()
                expect(node.process.wait(PATIENCE) == 0, f"{node} does not end cleanly")
            node.stop(kill=True)
