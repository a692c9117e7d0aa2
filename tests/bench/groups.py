#!/usr/bin/env python3
"""1,000 groups with one command in flight each, against one group with 1,000.

    tests/bench/groups.py build/bench/tests/bench/raft-bench

The last line is the ratio of the median rates. The ratio of processor times above it depends less
on other load. With less than about one core for the three nodes, many groups may answer nothing.
"""
import argparse
import subprocess
from statistics import median
from typing import NamedTuple

COMMANDS = 1000


class Figures(NamedTuple):
    rate: float
    cpu_us: float


def run(bench: str, groups: int) -> Figures:
    command = [bench, "--seconds=2", f"--in-flight={COMMANDS}", f"--groups={groups}"]
    ended = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    if ended.returncode != 0:
        raise SystemExit(f"raft-bench has failed with {groups} groups")
    line = ended.stdout.splitlines()[-1]
    print(line, flush=True)
    return Figures(float(line.split()[2]), float(line.split()[5]))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("raft_bench")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    one, many = zip(*((run(options.raft_bench, 1), run(options.raft_bench, COMMANDS))
                      for _ in range(options.rounds)))
    cost = median(each.cpu_us for each in many) / median(each.cpu_us for each in one)
    print(f"a command of many groups costs {cost:.1f} times as much")
    print(f"{median(each.rate for each in many) / median(each.rate for each in one):.3f}")


if __name__ == "__main__":
    main()
