#!/usr/bin/env -S python3 -B
"""examples.py FOLDER RELEASE: runs that release's examples, which were built into FOLDER."""
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile

from rig.checks import PATIENCE, expect, wait_for
from rig.ports import HOST, take_ports
from rig.process import Console, Process, scratch
from rig.tls import tls_flags

MEMBERS = ["127.0.0.1:24677", "127.0.0.1:24678", "127.0.0.1:24679"]
# The requests of each start of the ledger, and a pattern for its answers.
DEPOSIT = 'as till-7 1 deposit {"account":"ann","cents":50}\n'
LEDGER_RUNS = [
    ('open {"account":"ann"}\n' + DEPOSIT + "backup saved\n",
     r'\d+ {"outcome":"done","receipt":1}\n\d+ {"outcome":"done","receipt":2}\nsaved up to \d+\n'),
    (DEPOSIT + "balance ann\nmetrics\n",
     r'\d+ {"outcome":"done","receipt":2}\n50\nledger_is_leader 1\nledger_version 2\n'),
]


def follow_tutorial(program, folder):
    """Three nodes count, and a fourth one replaces the first."""
    one, two, _, four = (Console(folder, f"node-{n}", 120).start(program, n) for n in "1234")
    for node, line, ending in (
        (one, "up", "1"),
        (two, "get", "1"),
        (two, "add 4", "members 1 2 3 4"),
        (two, "remove 1", "members 2 3 4"),
        (four, "down", "0"),
    ):
        answer = node.ask(line)
        expect(answer.endswith(ending), f"{node} answers {line!r} with {answer!r}")


def count_in_existing_server(program, folder):
    """One node answers pipelined requests, and keeps its count over a restart."""
    port, = take_ports(1)
    node = Process(folder, "counters")

    def ask(requests):
        with socket.create_connection((HOST, port), PATIENCE) as connection:
            connection.sendall(requests.encode())
            connection.shutdown(socket.SHUT_WR)
            return connection.makefile().read()

    for wanted in ("2\n5\n5\n", "7\n10\n10\n"):
        node.launch([program, str(port), "1", MEMBERS[0]])
        wait_for([node], lambda: ask("role\n") == "leader\n", "it leads", PATIENCE)
        replies = ask("add a 2 3600000\nadd a 3 3600000\nget a\n")
        expect(replies == wanted, f"{node} answers {replies!r}, not {wanted!r}")
        expect(node.stop() == 0, f"{node} does not end cleanly")


def main(programs, release, folder):
    def start(name, *words, cwd=folder):
        program = os.path.join(os.path.abspath(programs), f"{release}_{name}")
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        return subprocess.Popen([program, *words], cwd=cwd, text=True, **pipes)

    def output(process, text=""):
        try:
            printed = process.communicate(text, timeout=300)[0]
        finally:
            process.kill()
        expect(process.returncode == 0, f"{process.args} ended with {process.returncode}")
        return printed

    def check(process, wanted, text=""):
        printed = output(process, text)
        expect(printed == wanted, f"{process.args} printed {printed!r}, not {wanted!r}")

    def check_ledger(*flags):
        for requests, answers in LEDGER_RUNS:
            ledger = start("ledger", "--id=1", "--data=node-1", f"--members={MEMBERS[0]}",
                           "--feed=feed", "--priority=2", *flags)
            printed = output(ledger, requests)
            expect(re.match(answers, printed), f"the ledger answers {requests!r} with {printed!r}")

    def check_change_feed():
        test = os.path.join(os.path.dirname(__file__), "../node/change_feed_example.py")
        subprocess.run([test, os.path.join(programs, f"{release}_change_feed")], check=True)

    def check_rocksdb_node():
        counters = tempfile.mkdtemp(dir=folder)
        for run in (1, 2):
            node = start("rocksdb_node", "1", "127.0.0.1:0", "new", cwd=counters)
            check(node, f"{5 * run}\n1\n1\n", "add kept 5\nadd brief 1\ndel brief\n")

    def check_shards():
        shards = tempfile.mkdtemp(dir=folder)
        for wanted, commands in (
            ("ok\nok\n1\n", "place users 1\nput users ada 36\ngroups\n"),
            ("= 36\nok\nno such shard\n", "get users ada\ndrop users\nget users ada\n"),
        ):
            check(start("shards", "1", MEMBERS[0], cwd=shards), wanted, commands)

    if release == "78ad507":
        check_shards()
        return
    if release == "9ecf749":
        check_ledger()
        counters = tempfile.mkdtemp(dir=folder)
        for run in (1, 2):
            node = start("map_node", "1", MEMBERS[0], cwd=counters)
            check(node, f"{5 * run}\n1\n1\n0\n", "add kept 5\nadd brief 1\ndel brief\nget brief\n")
        expect(output(start("simulate_map", "1..2")), "the simulation printed nothing")
        return
    if release == "9a52b7e":
        check_change_feed()
        check_rocksdb_node()
        check_shards()
        with scratch(folder) as own:
            tutorial = os.path.abspath(f"{programs}/{release}_tutorial_main")
            one, two, _ = (Console(own, f"node-{n}", 120).start(tutorial, n) for n in "123")
            expect((one.ask("up"), two.ask("get")) == ("1", "1"), "the tutorial does not count")
    if release in ("42ea69a", "9a52b7e"):
        tls_flags(folder)
        shutil.copy(f"{folder}/node.pem", f"{folder}/ca.pem")
        check_ledger("--tls=.")
        check(start("test_counters"), "")
        count_in_existing_server(os.path.abspath(f"{programs}/{release}_counters"),
                                 tempfile.mkdtemp(dir=folder))
        return
    if release == "8d9fa19":
        check(start("drive_the_core"), "1: ab\n2: ab\n3: ab\n")
    if release in ("8d9fa19", "c28e5aa"):
        check(start("partition"), "minority: unknown_outcome\nmajority: 1\n")
        check(start("readme"), "")
        check(start("test_ledger"), "")
        return
    if release == "c03c8b7":
        check_ledger()
        quiet, counters, replay, packets = (
            output(start("simulate_ledger", *words.split()))
            for words in ("1..2", "1..2 --counters", "1", "1 --packets"))
        expect("receipt 1" in replay, "the replay does not describe the replies")
        expect(0 < len(quiet) < len(counters), "--counters adds nothing")
        expect(len(replay) < len(packets), "--packets adds nothing")
        return
    if release == "8814f5e":
        check_change_feed()
        check(start("drive_the_core"), "1: ab\n2: ab\n3: ab\n")
        expect(output(start("tutorial_simulate", "1..3")), "the simulation printed nothing")
        follow_tutorial(os.path.abspath(f"{programs}/{release}_tutorial_main"), folder)
        return
    if release == "9ee54bd":
        check(start("change_feed", "first"), "first\n")
        check(start("change_feed", "second"), "first\nsecond\n")
        expect(output(start("simulate_rocksdb", "1..2")), "the simulation printed nothing")
        return
    if release == "b8cf9d4":
        for run in (1, 2):
            check(start("readme"), f"{run}\n")
        check_rocksdb_node()
        check_shards()
        for name, seeds in (("simulate_an_upgrade", "1..3"), ("simulate_rocksdb", "1..2")):
            expect(output(start(name, seeds)), f"{name} printed nothing")
        return
    for run in (1, 2):
        check(start("counter"), f"{run}\n")
        # That of c412ef1 repeats its session.
        check(start("readme"), f"{run} {run}\n" if release == "aa8bf2e" else "1 1\n")
    expect(output(start("simulate_my_machine", "1..3")), "the simulation printed nothing")
    if release == "aa8bf2e":
        return
    one, two, three = [start("three_nodes", number, *MEMBERS) for number in "123"]
    try:
        check(two, "job 1\njob 2\n", "sweep\ncook\n")
        check(three, "sweep\ncook\n", "list\n")
        check(one, "")
    finally:
        for process in (one, two, three):
            process.kill()


if __name__ == "__main__":
    with scratch() as top:
        main(*sys.argv[1:], top) if len(sys.argv) == 3 else sys.exit(__doc__)
