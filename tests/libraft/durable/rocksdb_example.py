"""Runs libraft/examples/rocksdb_node.cpp: a killed leader, a join, a kill of all, a lost disk."""
import os
import shutil
import sys

from rig.checks import wait_for
from rig.ports import HOST, take_ports
from rig.process import Console, scratch

PROGRAM = os.path.abspath(sys.argv[1])
PATIENCE = 90
ADDRESS = {number: f"{HOST}:{port}" for number, port in enumerate(take_ports(4), 1)}
nodes = {}


def start(number, how):
    nodes[number] = Console(".", f"example-{number}", PATIENCE)
    nodes[number].start(PROGRAM, str(number), ADDRESS[number], how)


def kill(number):
    nodes.pop(number).stop(kill=True)


def expect(number, line, wanted, **options):
    got = nodes[number].ask(line, **options)
    assert got == wanted, f"node {number} answers {line!r} with {got!r}, not {wanted!r}"


def status_when(number, holds):
    status = {}

    def is_reached():
        words = nodes[number].ask("status").split()
        status.clear()
        status.update(zip(words[::2], map(int, words[1::2])))
        return holds(status)

    wait_for([], is_reached, f"node {number} reaches a status", PATIENCE)
    return status


def main():
    # A cluster on an existing database has no log of that data, so others need a checkpoint.
    start(1, "new")
    expect(1, "add old 5", "5")
    expect(1, "add old", "bad arguments")
    kill(1)
    shutil.rmtree("node-1/raft")
    start(1, "import")
    start(2, ADDRESS[1])
    start(3, ADDRESS[1])
    leader = status_when(1, lambda s: s["voters"] == 3 and s["leader"])["leader"]
    for number in nodes:
        expect(number, "list", "old=5")
        status_when(number, lambda s: s["voters"] == 3)

    # Each reply is the next number: no command is lost or executed twice.
    client = leader % 3 + 1
    for count in range(1, 101):
        expect(client, "add n 1", str(count), meanwhile=lambda: count == 50 and kill(leader))
    expect(client, "del old", "5")

    start(4, ADDRESS[client])
    expect(4, "list", "n=100")
    status_when(4, lambda s: s["voters"] == 4 and s["snapshots"] > 0)
    start(leader, "import" if leader == 1 else ADDRESS[client])
    expect(leader, "add n 1", "101")

    for number in list(nodes):
        kill(number)
    for number in (1, 2, 3, 4):
        start(number, ADDRESS[number % 4 + 1])
    for number in nodes:
        expect(number, "list", "n=101")

    kill(4)
    shutil.rmtree("node-4")
    start(4, ADDRESS[1])
    assert nodes.pop(4).process.wait(PATIENCE) == 1, "a failed replica does not end its process"
    for node in nodes.values():
        node.process.communicate(timeout=PATIENCE)
        assert node.process.returncode == 0


with scratch() as folder:
    os.chdir(folder)
    main()
