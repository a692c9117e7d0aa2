#!/usr/bin/env python3
"""concurrency.py KVSERVER DRIVER: shares one Cache between threads and processes."""
import os
import sys

from rig.checks import PATIENCE, expect
from rig.cluster import Cluster
from rig.process import Console, scratch


def main(server: str, program: str) -> None:
    with scratch() as folder, Cluster(server, folder, size=1) as cluster:
        cluster.found()
        driver = Console(folder, "driver", PATIENCE).start(os.path.abspath(program))

        def answers(call: str, expected: str) -> None:
            answer = driver.ask(call)
            expect(answer == expected, f"{call} answers {answer!r} instead of {expected!r}")

        answers(f"open {PATIENCE} :http://{cluster.nodes[0].http} - - - - -", "ok")
        kind, *sums = driver.ask("threads :n 50").split()
        expect(kind == "ok" and sorted(map(int, sums)) == list(range(1, 401)), f"sums: {sums}")
        # With its parent's name, the child would use up the parent's next Idempotency-Key.
        answers("fork :n", "ok 0 402")
        answers("fork :n", "ok 0 404")
        kind, count = driver.ask("herd :busy").split()
        expect(kind == "ok" and int(count) <= 10, f"20 threads make {count} computations")
        index = driver.ask("cas :watched :value 0").split()[1]
        answers(f"stop :watched {index}", "ok :value")
        answers("incr :n 1 -", "ok 405")
        answers("pinned :batched", "ok :kept 1 1 1")


if __name__ == "__main__":
    main(*sys.argv[1:])
