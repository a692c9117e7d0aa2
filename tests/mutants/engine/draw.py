"""Draws mechanical mutants of core and replica, and lists those that raft-sim does not kill."""
import argparse
import random
from collections.abc import Mapping
from pathlib import Path

from .mutant import SOURCES, Error, Mutant
from .sites import KINDS, Edit, conditions_of, mutated, statements_of
from .trial import Trials
from .variant import Variant

LAYERS = ["core", "replica"]
SPARED = {"describe", "invariants"}


def draw(texts: Mapping[Path, str], seed: int, each: int) -> list[Edit]:
    """A smaller `each` gives the beginning of the same list."""
    files = [file for file in sorted(texts) if file.stem not in SPARED]
    conditions = [site for file in files for site in conditions_of(file, texts[file])]
    statements = [site for file in files for site in statements_of(file, texts[file])]
    print(f"{len(conditions)} conditions and {len(statements)} statements to draw from")
    if each > min(len(conditions) // 2, len(statements)):
        raise Error(f"there are not {each} mutants of each kind")
    dice = random.Random(seed)
    dice.shuffle(conditions)
    dice.shuffle(statements)
    return [Edit(kind, site) for at in range(each)
            for kind, site in zip(KINDS, (*conditions[2 * at:2 * at + 2], statements[at]))]


def describe(edit: Edit, texts: Mapping[Path, str]) -> str:
    site, text = edit.site, texts[edit.site.file]
    line = text.count("\n", 0, site.begin) + 1
    fragment = " ".join(text[site.begin:site.end].split())
    return f"{edit.kind} {site.file}:{line} `{fragment[:110]}`"


def main(given: argparse.Namespace) -> int:
    variant = Variant(given.build, "draw")
    texts = {file: (SOURCES / file).read_text() for file in variant.files_of("raft-sim")
             if file.parts[0] in LAYERS}
    edits = dict(enumerate(draw(texts, given.draw, given.each), 1))
    mutants = [Mutant(str(number), number, describe(edit, texts)) for number, edit in edits.items()]
    if given.list:
        print("\n".join(f"{mutant.id} {mutant.name}" for mutant in mutants))
        return 0
    variant.make({file: mutated(text, {n: one for n, one in edits.items() if one.site.file == file})
                  for file, text in texts.items()}, given.jobs)
    kills = Trials(variant, mutants).hunt(mutants, given.seeds, given.jobs, lambda one, kill: print(
        f"{one.id} {one.name}: killed by seed {kill.seed}: {kill.by.invariant}", flush=True))
    for mutant in mutants:
        if mutant.id not in kills:
            print(f"{mutant.id} {mutant.name}: SURVIVES")
    print(f"{len(kills)} of {len(mutants)} mutants are killed")
    return 0
