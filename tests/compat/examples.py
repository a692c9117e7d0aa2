#!/usr/bin/env -S python3 -B
"""examples.py FOLDER RELEASE: runs that release's examples, which were built into FOLDER."""
import os
import subprocess
import sys
import tempfile

from nodes import expect

MEMBERS = ["127.0.0.1:24677", "127.0.0.1:24678", "127.0.0.1:24679"]


def main(programs, release, folder):
    def start(name, *words):
        program = os.path.join(os.path.abspath(programs), f"{release}_{name}")
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        return subprocess.Popen([program, *words], cwd=folder, text=True, **pipes)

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
