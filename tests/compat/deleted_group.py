#!/usr/bin/env -S python3 -B
"""deleted_group.py PROGRAM EARLIER: does a group stay deleted across releases?

Both are builds of operated_program. Three nodes of the earlier release delete one of their three
groups. After an upgrade and a downgrade, the other two groups must serve, and the id must stay
refused.
"""
import os
import subprocess
import sys

from rig.checks import PATIENCE, expect, wait_for
from rig.ports import HOST, take_ports
from rig.process import Console, environment, scratch

PLACE = "place 9 1 2 3"


def run_all(nodes, program, members):
    for node in nodes.values():
        node.stop(kill=True)
    for id, node in nodes.items():
        node.launch([program, str(id), str(id), *members], bufsize=0, stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE, env=environment(SHARDED="1"))


def answers(node, line, wanted):
    answer = node.ask(line)
    expect(wanted in answer, f"{node} answers {line} with {answer!r}, and not with {wanted}")


def await_read(node, line, wanted):
    """A read fails until its group has a leader."""
    wait_for([], lambda: not node.ask(line).startswith("error"), f"{line} on {node}", PATIENCE)
    answers(node, line, wanted)


def write_to_both_groups(nodes, number):
    await_read(nodes[1], "get", str(number - 1))
    answers(nodes[1], "count", str(number))
    answers(nodes[1], "add", str(number))
    for node in nodes.values():
        await_read(node, "get", str(number))
        await_read(node, "list", f"n={number}")


def main(program, earlier):
    with scratch() as folder:
        nodes = {id: Console(folder, f"node-{id}", PATIENCE) for id in (1, 2, 3)}
        members = [f"{id}={HOST}:{port}" for id, port in zip(nodes, take_ports(3))]
        run_all(nodes, earlier, members)
        write_to_both_groups(nodes, 1)
        for node in nodes.values():
            answers(node, PLACE, "ok")
        await_read(nodes[1], "placed get", "0")
        answers(nodes[1], "placed count", "1")
        for node in nodes.values():
            answers(node, "delete", "ok")

        for number, release in enumerate((program, earlier), 2):
            run_all(nodes, release, members)
            write_to_both_groups(nodes, number)
            for node in nodes.values():
                answers(node, PLACE, "was deleted on this node")


if __name__ == "__main__":
    main(*map(os.path.abspath, sys.argv[1:])) if len(sys.argv) == 3 else sys.exit(__doc__)
