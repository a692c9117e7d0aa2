#!/usr/bin/env -S python3 -B
"""TYPED-BENCH: what a command of a typed machine costs, and what idle consumers add to it.

Valgrind counts the instructions of the whole process. Two runs of different lengths leave out its
start and end.
"""
import re
import statistics
import subprocess
import sys
import tempfile

JOBS = 1000


def run(*words: str, wrapper: tuple[str, ...] = ()) -> subprocess.CompletedProcess[str]:
    with tempfile.TemporaryDirectory() as folder:
        return subprocess.run([*wrapper, sys.argv[1], folder, *words], check=True, text=True,
                              capture_output=True)


def instructions(*words: str) -> int:
    counter = ("valgrind", "--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null")
    report = run(*words, wrapper=counter).stderr
    return int(re.findall(r"I +refs: +([\d,]+)", report)[0].replace(",", ""))


def instructions_per_job(*words: str) -> float:
    return (instructions(*words, str(2 * JOBS)) - instructions(*words, str(JOBS))) / JOBS


def show(name: str, one: float, base: float) -> None:
    print(f"{name}: {one:,.0f} against {base:,.0f}, {one / base:.2f} times", flush=True)


def main() -> None:
    for path in ("server", "alone"):
        for store in ("memory", "disk"):
            show(f"instructions of a command, {store}, {path}, typed against bytes",
                 *(instructions_per_job(kind, store, path) / 3 for kind in ("typed", "bytes")))
    idle = ("200", "0")
    show("instructions of an enqueue, 200 idle consumers against none",
         *(instructions_per_job("idle", count) for count in idle))
    rounds = [[float(run("idle", count, str(3 * JOBS)).stdout) for count in idle] for _ in range(5)]
    show("the same in microseconds of processor time", *map(statistics.median, zip(*rounds)))


if __name__ == "__main__":
    main()
