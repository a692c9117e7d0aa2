#!/usr/bin/env -S python3 -B
"""examples.py FOLDER RELEASE: runs that release's examples, which were built into FOLDER."""
import os
import subprocess
import sys
import tempfile

from rig.checks import expect

MEMBERS = ["127.0.0.1:24677", "127.0.0.1:24678", "127.0.0.1:24679"]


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

    if release == "9ee54bd":
        check(start("change_feed", "first"), "first\n")
        check(start("change_feed", "second"), "first\nsecond\n")
        expect(output(start("simulate_rocksdb", "1..2")), "the simulation printed nothing")
        return
    if release == "b8cf9d4":
        counters, shards = (tempfile.mkdtemp(dir=folder) for _ in range(2))
        for run in (1, 2):
            check(start("readme"), f"{run}\n")
            node = start("rocksdb_node", "1", "127.0.0.1:0", "new", cwd=counters)
            check(node, f"{5 * run}\n1\n1\n", "add kept 5\nadd brief 1\ndel brief\n")
        for wanted, commands in (
            ("ok\nok\n1\n", "place users 1\nput users ada 36\ngroups\n"),
            ("= 36\nok\nno such shard\n", "get users ada\ndrop users\nget users ada\n"),
        ):
            check(start("shards", "1", MEMBERS[0], cwd=shards), wanted, commands)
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
    with tempfile.TemporaryDirectory() as top:
        main(*sys.argv[1:], top) if len(sys.argv) == 3 else sys.exit(__doc__)
