"""Runs a variant with a mutant switched on, and decides whether the mutant is killed."""
import os
import re
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Hashable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from .mutant import EXPLORER, Error, Kill, Mutant, UnitTest, Violation, with_seed
from .variant import Variant


class Outcome(NamedTuple):
    violation: Violation | None
    reached: bytes  # 1 at the number of each mutant whose switch the run has evaluated.


def run_of(mutant: Mutant, seed: int) -> Hashable:
    """Is equal for mutants that can share a control run."""
    return mutant.test, mutant.script, tuple(mutant.settings.items()), seed


def arguments_for(mutant: Mutant, seed: int, folder: Path) -> list[str]:
    """Returns the arguments of the mutant's program. A script is written into `folder`."""
    if mutant.test:
        return [re.sub(r'([\\,\[*~"])', r"\\\1", mutant.test.case)]  # Catch2's patterns.
    if mutant.script:
        (folder / "script").write_text(with_seed(mutant.script.read_text(), seed))
        return ["--replay", str(folder / "script")]
    arguments = ["--seed", str(seed), "--nodes", mutant.settings.get("nodes", "5")]
    if "run" in mutant.settings:
        arguments.append("--" + mutant.settings["run"])
    if "operations" in mutant.settings:
        arguments += ["--steps", mutant.settings["operations"]]
    if "faults" in mutant.settings:
        arguments += ["--only", ",".join(mutant.settings["faults"].split())]
    return arguments


def violation_in(text: str) -> Violation | None:
    """Reads raft-sim's report or record. It drops source lines, which would churn killers.txt."""
    found = re.search(r"(?m)^(?:violation \d+ (\S+)|seed \d+ violates (\S+):) ?(.*)", text)
    if not found:
        return None
    what = re.sub(r"^asserted: !violation at \S+ \S+", "(asserted)", found[3])
    return Violation(found[1] or found[2], re.sub(r" at \S+:\d+", ":", what, count=1))


def failure_of(test: UnitTest, result: subprocess.CompletedProcess[str]) -> Violation | None:
    if re.search("No tests ran|No test cases matched", result.stdout):
        raise Error(f'{test.program} has no case "{test.case}"')
    return Violation(test.program, f'"{test.case}"') if result.returncode != 0 else None


class Trials:
    """Runs the programs of one variant, and remembers the control runs. Threads may share it."""

    def __init__(self, variant: Variant, mutants: Sequence[Mutant]) -> None:
        """`mutants` are all that the variant contains."""
        self.work = variant.work
        self.switches = max(mutant.number for mutant in mutants) + 1
        self.controls: dict[Hashable, Outcome] = {}
        self.locks: dict[Hashable, threading.Lock] = {}

    def run(self, mutant: Mutant, seed: int, number: int) -> Outcome:
        """Performs the run that `mutant` needs, with the switch `number` on."""
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            reached, record = folder / "reached", folder / "record"
            reached.write_bytes(bytes(self.switches))
            command = [str(self.work / mutant.program), *arguments_for(mutant, seed, folder)]
            environment = {**os.environ, "MUTANT": str(number)}
            if not mutant.test:
                environment["MUTANTS_REACHED"] = str(reached)
            if "--seed" in command:
                # The report repeats a failed run to print its last events; the record does not.
                command += ["--hashes", "--resume", str(record)]
            result = subprocess.run(command, cwd=folder, env=environment, text=True,
                                    errors="replace", capture_output=True)
            if mutant.test:
                return Outcome(failure_of(mutant.test, result), b"\1" * self.switches)
            violation = violation_in(record.read_text(errors="replace") if record.exists()
                                     else result.stdout)
            if result.returncode != (1 if violation else 0):
                raise Error(f"{mutant.id}: exit code {result.returncode}: {result.stderr}")
            return Outcome(violation, reached.read_bytes())

    def control(self, mutant: Mutant, seed: int) -> Outcome:
        run = run_of(mutant, seed)
        with self.locks.setdefault(run, threading.Lock()):
            if run not in self.controls:
                self.controls[run] = self.run(mutant, seed, 0)
            return self.controls[run]

    def attempt(self, mutant: Mutant, seed: int) -> Kill | None:
        """Returns a kill if the run fails as the mutant expects, and passes without the mutant."""
        known = self.controls.get(run_of(mutant, seed))
        if known and not known.reached[mutant.number]:
            return None
        outcome = self.run(mutant, seed, mutant.number)
        if not outcome.reached[mutant.number]:
            # The mutant had no effect, so this was a control run. It spares the other mutants
            # that the seed does not reach their runs.
            self.controls[run_of(mutant, seed)] = outcome
        if not outcome.violation:
            return None
        if mutant.expects and outcome.violation.invariant not in mutant.expects:
            note = f"breaks {outcome.violation.invariant}, which the mutant does not expect"
        elif anyway := self.control(mutant, seed).violation:
            note = f"fails without the mutant too: {anyway.invariant} {anyway.what}"
        else:
            return Kill(seed, outcome.violation)
        sys.stderr.write(f"{mutant.id}: {'its test' if mutant.test else f'seed {seed}'} {note}\n")
        return None

    def explore(self, mutant: Mutant) -> str | None:
        """Returns the rule that the mutant breaks in its scope. Without it, the scope must pass."""
        mutated, control = (
            subprocess.run([str(self.work / EXPLORER), *mutant.scope], text=True,
                           env={**os.environ, "MUTANT": str(number)}, stdout=subprocess.PIPE)
            for number in (mutant.number, 0))
        if control.returncode != 0:
            raise Error(f"{mutant.id}: its scope ends with {control.returncode} without the mutant")
        found = re.search(r"(?m)^([^|\n]*).*\nagain: ", mutated.stdout)
        return found[1].strip() if found else None

    def hunt(self, mutants: Sequence[Mutant], seeds: int, jobs: int,
             on_kill: Callable[[Mutant, Kill], None]) -> dict[str, Kill]:
        """Finds for each mutant the first of the seeds 1 to `seeds` that kills it.

        It calls `on_kill` at once, from one thread at a time, and again if a lower seed kills too.
        """
        kills: dict[str, Kill] = {}
        lock = threading.Lock()

        def is_open(mutant: Mutant, seed: int) -> bool:
            return mutant.id not in kills or seed < kills[mutant.id].seed

        def try_seed(seed: int) -> None:
            for mutant in mutants:
                if is_open(mutant, seed) and (kill := self.attempt(mutant, seed)):
                    with lock:
                        if is_open(mutant, seed):
                            kills[mutant.id] = kill
                            on_kill(mutant, kill)

        with ThreadPoolExecutor(jobs) as pool:
            list(pool.map(try_seed, range(1, seeds + 1)))
        return kills
