"""Runs libraft/examples/rocksdb_node.cpp: a killed leader, a joining node, and a kill of all."""
import os
import select
import shutil
import subprocess
import sys
import tempfile
import time

PROGRAM = os.path.abspath(sys.argv[1])
PATIENCE = 90
# A loopback address of this process's own, so that fixed ports collide with no other test.
HOST = f"127.{64 + (os.getpid() >> 16)}.{os.getpid() >> 8 & 255}.{os.getpid() & 255}"
nodes = {}


def start(number, how):
    words = [PROGRAM, str(number), f"{HOST}:700{number}", how]
    pipe = subprocess.PIPE
    nodes[number] = subprocess.Popen(words, stdin=pipe, stdout=pipe, text=True)


def kill(number):
    node = nodes.pop(number)
    node.kill()
    node.communicate()


def send(number, line):
    nodes[number].stdin.write(line + "\n")
    nodes[number].stdin.flush()


def receive(number):
    ready, _, _ = select.select([nodes[number].stdout], [], [], PATIENCE)
    assert ready, f"node {number} does not answer"
    return nodes[number].stdout.readline().strip()


def ask(number, line):
    send(number, line)
    return receive(number)


def expect(number, line, wanted):
    got = ask(number, line)
    assert got == wanted, f"node {number} answers {line!r} with {got!r}, not {wanted!r}"


def status_when(number, holds):
    end = time.monotonic() + PATIENCE
    while True:
        words = ask(number, "status").split()
        status = dict(zip(words[::2], map(int, words[1::2])))
        if holds(status):
            return status
        assert time.monotonic() < end, f"node {number} stays at {status}"
        time.sleep(0.05)


def main():
    # A cluster on an existing database has no log of that data, so others need a checkpoint.
    start(1, "new")
    expect(1, "add old 5", "5")
    expect(1, "add old", "bad arguments")
    kill(1)
    shutil.rmtree("node-1/raft")
    start(1, "import")
    start(2, f"{HOST}:7001")
    start(3, f"{HOST}:7001")
    leader = status_when(1, lambda s: s["voters"] == 3 and s["leader"])["leader"]
    for number in nodes:
        expect(number, "list", "old=5")
        status_when(number, lambda s: s["voters"] == 3)

    # Each reply is the next number: no command is lost or executed twice.
    client = leader % 3 + 1
    for count in range(1, 101):
        send(client, "add n 1")
        if count == 50:
            kill(leader)
        assert receive(client) == str(count)
    expect(client, "del old", "5")

    start(4, f"{HOST}:700{client}")
    expect(4, "list", "n=100")
    status_when(4, lambda s: s["voters"] == 4 and s["snapshots"] > 0)
    start(leader, "import" if leader == 1 else f"{HOST}:700{client}")
    expect(leader, "add n 1", "101")

    for number in list(nodes):
        kill(number)
    for number in (1, 2, 3, 4):
        start(number, f"{HOST}:700{number % 4 + 1}")
    for number in nodes:
        expect(number, "list", "n=101")
    for number in list(nodes):
        nodes[number].communicate(timeout=PATIENCE)
        assert nodes.pop(number).returncode == 0


with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
    try:
        main()
    finally:
        for running in list(nodes):
            kill(running)
