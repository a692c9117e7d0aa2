#!/usr/bin/env -S python3 -B
"""KVSERVER SHARDS SHIM: under each limit on threads, a program starts or exits with an error."""
import itertools
import os
import subprocess
import sys

from rig.checks import PATIENCE, expect, run_cases
from rig.ports import HOST, take_ports
from rig.process import environment, scratch


def sweep(folder, shim, words, ready):
    """Raises the limit until the program prints `ready`. All starts use one data directory."""
    for limit in itertools.count(1):
        (folder / "threads").write_text(str(limit))
        with subprocess.Popen(["timeout", "--signal=KILL", str(PATIENCE), "env",
                               f"LD_PRELOAD={shim}", *words], cwd=folder, env=environment(),
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True) as process:
            os.write(process.stdin.fileno(), b"0\n")
            said = ""
            for line in process.stdout:
                said += line
                if ready in line:
                    process.terminate()
                    expect(limit > 1, "the limit has no effect")
                    return
            expect(process.wait() == 1 and "cannot start a thread" in said,
                   f"with {limit} threads it exits with {process.returncode}: {said}")
        expect("replace" not in said and "wrong:" not in said,
               f"with {limit} threads it blames the data: {said}")


def check_server(programs, store):
    kvserver, _, shim = programs
    http, raft = take_ports(2)
    words = [kvserver, "--node=1", "--bootstrap", "--data=node-1", f"--store={store}",
             f"--http={HOST}:{http}", f"--raft={HOST}:{raft}", "--io-threads=2"]
    with scratch() as folder:
        sweep(folder, shim, words, "created group")
        sweep(folder, shim, words, "node 1: http")
        sweep(folder, shim, [kvserver, "inspect", "node-1"], "nothing is wrong")
        sweep(folder, shim, [kvserver, "recover", "--data=node-1", "--keep=1", "--yes"],
              "created cluster")


def a_server_in_memory(programs):
    check_server(programs, "memory")


def a_server_on_disk(programs):
    check_server(programs, "rocksdb")


def a_program_on_the_library(programs):
    _, shards, shim = programs
    with scratch() as folder:
        for _ in ("an empty directory", "a member"):
            sweep(folder, shim, [shards, "node-1", "1"], "absent")


if __name__ == "__main__":
    sys.exit(run_cases([a_server_in_memory, a_server_on_disk, a_program_on_the_library],
                       [os.path.abspath(path) for path in sys.argv[1:4]], sys.argv[4:]))
