#!/usr/bin/env -S python3 -B
"""Measures the share of mechanically drawn mutants of core and replica that raft-sim kills.

The last line is the percentage killed. README.md beside this file has the method.
"""
import os
import random
import re
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from relink import SOURCES, Unit, Variant, parser_for, positive
from sites import KINDS, Mutant, conditions_of, mutated, statements_of

LAYERS = ["core", "replica"]
SPARED = {"describe", "invariants"}
# A mutant may loop or allocate for ever. These are seconds of processor time, and KiB.
LIMITS = "ulimit -t 30; ulimit -v 4194304; ulimit -c 0"

# The control run notes in a shared file which mutants it reaches, however its processes end.
SWITCH = r"""
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>
#include <cstdlib>

static char* map_reached(const char* path) {
  if (path == nullptr) return nullptr;
  const int file = open(path, O_RDWR);
  void* bytes = mmap(nullptr, lseek(file, 0, SEEK_END), PROT_WRITE, MAP_SHARED, file, 0);
  if (bytes == MAP_FAILED) std::abort();
  return static_cast<char*>(bytes);
}

bool mutant_is_on(int number) {
  static const int chosen = std::getenv("MUTANT") ? std::atoi(std::getenv("MUTANT")) : -1;
  static char* const reached = map_reached(std::getenv("MUTANTS_REACHED"));
  if (reached != nullptr) reached[number] = 1;
  return number == chosen;
}
"""


def draw(texts: Mapping[Path, str], seed: int, each: int) -> list[Mutant]:
    """A smaller `each` gives the beginning of the same list."""
    files = [file for file in sorted(texts) if file.stem not in SPARED]
    conditions = [site for file in files for site in conditions_of(file, texts[file])]
    statements = [site for file in files for site in statements_of(file, texts[file])]
    print(f"{len(conditions)} conditions and {len(statements)} statements to draw from")
    if each > min(len(conditions) // 2, len(statements)):
        raise SystemExit(f"there are not {each} mutants of each kind")
    dice = random.Random(seed)
    dice.shuffle(conditions)
    dice.shuffle(statements)
    return [Mutant(kind, site) for at in range(each)
            for kind, site in zip(KINDS, (*conditions[2 * at:2 * at + 2], statements[at]))]


def describe(number: int, mutant: Mutant, texts: Mapping[Path, str]) -> str:
    site, text = mutant.site, texts[mutant.site.file]
    line = text.count("\n", 0, site.begin) + 1
    fragment = " ".join(text[site.begin:site.end].split())
    return f"{number} {mutant.kind} {site.file}:{line} `{fragment[:110]}`"


def build(variant: Variant, units: list[Unit], texts: Mapping[Path, str],
          mutants: list[Mutant]) -> Path:
    copies = variant.work / "src"
    for file, text in texts.items():
        own = {number: one for number, one in enumerate(mutants) if one.site.file == file}
        (copies / file).parent.mkdir(parents=True, exist_ok=True)
        (copies / file).write_text(mutated(text, own))
    (copies / "switch.cpp").write_text(SWITCH)
    return variant.make([[copies / file for file in unit]
                         for unit in [*units, [Path("switch.cpp")]]])


def violation_in(binary: Path, seed: int, **environment: str) -> str | None:
    result = subprocess.run(["sh", "-c", f'{LIMITS}; exec "$@"', "sh", binary, "--seed", str(seed)],
                            env={**os.environ, **environment}, text=True, errors="replace",
                            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    if result.returncode == 0:
        return None
    named = re.search(rf"^seed {seed} violates (\S+):", result.stdout, re.MULTILINE)
    return named[1] if named else "crash"


def control_run(binary: Path, seed: int, count: int) -> bytes:
    """A byte for each mutant, which is 1 if the mutant would make a difference in this seed."""
    with tempfile.NamedTemporaryFile() as reached:
        reached.truncate(count)
        if violation := violation_in(binary, seed, MUTANTS_REACHED=reached.name):
            raise SystemExit(f"seed {seed} violates {violation} without a mutant")
        return reached.read()


def hunt(binary: Path, number: int, seeds: list[int]) -> tuple[bool, str]:
    """Whether the mutant is killed, and the same in words."""
    for runs, seed in enumerate(seeds, 1):
        if violation := violation_in(binary, seed, MUTANT=str(number)):
            return True, f"killed by {violation} in seed {seed}, run {runs}"
    return False, f"SURVIVED {len(seeds)} runs" if seeds else "UNREACHED"


def main() -> int:
    parser = parser_for(__doc__, "c++")
    parser.add_argument("draw", type=int, help="the seed from which the mutants are drawn")
    parser.add_argument("--each", type=positive, default=50, help="mutants of each of three kinds")
    parser.add_argument("--pool", type=positive, default=120, help="seeds of the control run")
    parser.add_argument("--runs", type=positive, default=120, help="seeds for a mutant, at most")
    parser.add_argument("--list", action="store_true", help="only print the mutants")
    given = parser.parse_args()
    variant = Variant(given, "mutants")
    units = variant.units_of(LAYERS)
    texts = {file: (SOURCES / file).read_text() for unit in units for file in unit}
    mutants = draw(texts, given.draw, given.each)
    names = [describe(number, mutant, texts) for number, mutant in enumerate(mutants)]
    if given.list:
        print("\n".join(names))
        return 0

    binary = build(variant, units, texts, mutants)
    seeds = range(1, given.pool + 1)
    killed: Counter[str] = Counter()
    with ThreadPoolExecutor(given.jobs) as pool:
        reached = list(pool.map(lambda seed: control_run(binary, seed, len(mutants)), seeds))

        def judge(number: int) -> tuple[bool, str]:
            matters = [seed for seed, marks in zip(seeds, reached) if marks[number]]
            return hunt(binary, number, matters[:given.runs])

        for number, (is_killed, verdict) in enumerate(pool.map(judge, range(len(mutants)))):
            killed[mutants[number].kind] += is_killed
            print(f"{names[number]}: {verdict}", flush=True)
    for kind in KINDS:
        print(f"{kind}: {killed[kind]} of {given.each} killed")
    print(f"{100 * sum(killed.values()) / len(mutants):.1f}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
