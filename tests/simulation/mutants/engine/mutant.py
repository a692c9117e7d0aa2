"""Reads the .mutant files and killers.txt. ../README.md has their format."""
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[4]
SOURCES = ROOT / "libraft/src"
SCRIPTS = ROOT / "tests/simulation/sim/seeds"
EXPLORER = "raft-explore"
RUN_SETTINGS = ("nodes", "operations", "faults", "run")


class Error(Exception):
    """A mistake in the input or a failed build, which is reported without a traceback."""


class Change(NamedTuple):
    file: Path  # Relative to SOURCES.
    kind: str
    original: str
    instead: str


class UnitTest(NamedTuple):
    program: str
    case: str


class Violation(NamedTuple):
    invariant: str
    what: str


class Kill(NamedTuple):
    seed: int
    by: Violation


@dataclass
class Mutant:
    id: str
    number: int  # Selects the mutant at run time. 0 selects none.
    name: str
    expects: list[str] = field(default_factory=list)  # If it is empty, any violation kills.
    settings: dict[str, str] = field(default_factory=dict)  # Those of RUN_SETTINGS.
    script: Path | None = None
    test: UnitTest | None = None
    changes: list[Change] = field(default_factory=list)
    scope: list[str] = field(default_factory=list)  # The arguments of EXPLORER.

    @property
    def program(self) -> str:
        return self.test.program if self.test else "raft-sim"


def read_changes(body: str) -> list[Change]:
    changes: list[Change] = []
    file = None
    parts = re.split(r"(?m)^(==|--) (.*)\n?", body)
    for mark, word, text in zip(parts[1::3], parts[2::3], parts[3::3]):
        if mark == "==":
            file = Path(word)
            # The checkers include the same headers, and must not be mutated.
            if file.suffix != ".cpp":
                raise Error(f"{file} is not a .cpp file")
        elif word == "instead" and changes:
            changes[-1] = changes[-1]._replace(instead=text.rstrip("\n"))
        elif word in ("expression", "statement", "declaration") and file and text.strip():
            changes.append(Change(file, word, text.strip(), ""))
        else:
            raise Error(f'"-- {word}" is no kind of change, or lacks its file or its fragment')
    if not changes:
        raise Error("it changes nothing")
    return changes


def read_mutant(file_name: str, text: str) -> Mutant:
    """The number of 04a_name.mutant is 41, and that of 04_name.mutant is 40."""
    named = re.match(r"(0*[1-9]\d*)([a-i]?)_", file_name)
    if not named:
        raise Error("its name does not begin like 04_ or 04a_")
    head = dict(re.findall(r"(?m)^(\w+): (.*\S)", re.split(r"(?m)^== ", text)[0]))
    if "name" not in head or ("expects" in head) == ("test" in head):
        raise Error("it needs name:, and either expects: or test:")
    number = 10 * int(named[1]) + (ord(named[2]) - ord("a") + 1 if named[2] else 0)
    mutant = Mutant(named[1] + named[2], number, head["name"], changes=read_changes(text),
                    expects=head.get("expects", "").replace(",", " ").split(),
                    settings={key: head[key] for key in RUN_SETTINGS if key in head},
                    scope=head.get("scope", "").split())
    if bool(mutant.settings) + ("script" in head) + ("test" in head) > 1:
        raise Error("script: and test: exclude each other, and the settings of a run")
    if "script" in head:
        mutant.script = SCRIPTS / head["script"]
        if not mutant.script.is_file():
            raise Error(f"there is no script {mutant.script}")
    if "test" in head:
        if not (test := re.fullmatch(r'([\w-]+) "(.+)"', head["test"])):
            raise Error('test: takes PROGRAM "name of a case"')
        mutant.test = UnitTest(test[1], test[2])
    return mutant


def read_mutants(folder: Path) -> list[Mutant]:
    """Returns the mutants in the order of their numbers, or reports every file that is wrong."""
    mutants: dict[int, Mutant] = {}
    problems = []
    for file in sorted(folder.glob("*.mutant")):
        try:
            mutant = read_mutant(file.name, file.read_text())
            if mutants.setdefault(mutant.number, mutant) is not mutant:
                raise Error("another mutant has the same number")
        except Error as error:
            problems.append(f"{file.name}: {error}")
    if problems or not mutants:
        raise Error("\n".join(problems) or f"{folder} has no mutants")
    return [mutants[number] for number in sorted(mutants)]


def seed_of(script: Path) -> int:
    if not (found := re.search(r"(?m)^seed (\d+)$", script.read_text())):
        raise Error(f"{script} has no seed")
    return int(found[1])


def with_seed(script: str, seed: int) -> str:
    return re.sub(r"(?m)^seed \d+$", f"seed {seed}", script)


def load_killers(file: Path) -> dict[str, Kill]:
    killers = {}
    for line in file.read_text().splitlines() if file.exists() else []:
        if found := re.fullmatch(r"(\w+) (\d+) (\S+) ?(.*)", line):
            killers[found[1]] = Kill(int(found[2]), Violation(found[3], found[4]))
        elif line and not line.startswith("#"):
            raise Error(f"{file}: not a killer: {line}")
    return killers


def save_killers(file: Path, killers: Mapping[str, Kill]) -> None:
    """Replaces the file in one step, so that an interruption cannot truncate it."""
    new = file.with_suffix(".new")
    new.write_text("# The first seed that kills each mutant, and what noticed it.\n"
                   "# Written by tests/simulation/mutants/run update; README.md says when.\n"
                   + "".join(
                       f"{name} {kill.seed} {kill.by.invariant} {kill.by.what}\n"
                       for name, kill in sorted(killers.items())))
    new.replace(file)
