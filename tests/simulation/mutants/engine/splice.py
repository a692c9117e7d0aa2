"""Puts a run-time switch around each fragment that a mutant changes."""
import re
from collections import deque
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from .mutant import SOURCES, Change, Error, Mutant


class Place(NamedTuple):
    begin: int
    end: int
    mutant: Mutant
    change: Change


def locate(source: str, mutant: Mutant, change: Change) -> Place:
    """Any white space matches any other, since formatting moves line breaks."""
    pattern = re.compile(r"\s+".join(map(re.escape, change.original.split())))
    found = pattern.search(source)
    if not found or pattern.search(source, found.start() + 1):
        raise Error(f"is {'more than once' if found else 'not'} in {change.file}")
    return Place(found.start(), found.end(), mutant, change)


def alternative(place: Place) -> str:
    is_on, instead = f"mutant_is_on({place.mutant.number})", place.change.instead
    return {"expression": f"{is_on} ? ({instead}) : ",
            "statement": f"if ({is_on}) {{ {instead} }} else ",
            "declaration": f"{instead}\n"}[place.change.kind]


def render(source: str, begin: int, end: int, places: deque[Place], problems: list[str]) -> str:
    """Returns source[begin:end] with its switches, and takes their places from the queue."""
    text = ""
    while places and places[0].begin < end:
        first = places.popleft()
        if first.end > end:
            problems.append(f"{first.mutant.id}: its fragment overlaps another in "
                            f"{first.change.file}")
            continue
        head = alternative(first)
        while places and (places[0].begin, places[0].end) == (first.begin, first.end):
            other = places.popleft()
            if other.change.kind != first.change.kind:
                problems.append(f"{other.mutant.id}: {first.mutant.id} gives the same fragment of "
                                f"{first.change.file} another kind")
            head += alternative(other)
        original = render(source, first.begin, first.end, places, problems)
        text += source[begin:first.begin] + {"expression": f"({head}({original}))",
                                             "statement": f"{head}{{ {original} }}",
                                             "declaration": head + original}[first.change.kind]
        begin = first.end
    return text + source[begin:end]


def splice(mutants: Sequence[Mutant], sources: Path = SOURCES) -> dict[Path, str]:
    """Returns the new text of each changed file, or reports every fragment that does not fit."""
    texts: dict[Path, str] = {}
    places: dict[Path, list[Place]] = {}
    problems = []
    for mutant in mutants:
        for change in mutant.changes:
            try:
                if not (sources / change.file).is_file():
                    raise Error(f"belongs to {change.file}, which does not exist")
                source = texts.setdefault(change.file, (sources / change.file).read_text())
                places.setdefault(change.file, []).append(locate(source, mutant, change))
            except Error as error:
                problems.append(f"{mutant.id}: this fragment {error}:\n    "
                                + " ".join(change.original.split()))
    for file, found in places.items():
        # A fragment comes before the fragments that it contains.
        ordered = deque(sorted(found, key=lambda place: (place.begin, -place.end)))
        texts[file] = render(texts[file], 0, len(texts[file]), ordered, problems)
    if problems:
        raise Error("\n".join(problems))
    return texts
