"""Measures the line and branch coverage of core, replica, wire and storage under raft-sim."""
import argparse
import json
import os
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from .mutant import SOURCES
from .variant import Variant

LAYERS = ["core", "replica", "wire", "storage"]
# Text for people, and the maps and files that only users' state machines call.
LEFT_OUT = {"describe", "memory_map", "map_snapshot", "file_snapshot", "posix",
            "page", "reading", "rebuild", "tree"}
RARE = 10  # A branch is rare if all seeds together take it less often.


class Line(NamedTuple):
    file: Path
    line: int


class Branch(NamedTuple):
    file: Path
    line: int
    column: int
    end_line: int
    end_column: int
    outcome: bool

    def condition(self) -> str:
        text = (SOURCES / self.file).read_text().splitlines()[self.line - 1]
        return text[self.column - 1:self.end_column - 1 if self.end_line == self.line else None]


def tool(name: str) -> str:
    return shutil.which(f"{name}-14") or shutil.which(name) or sys.exit(f"{name} is missing")


def export(binary: Path, profile: Path, kind: str) -> str:
    return subprocess.check_output(
        [tool("llvm-cov"), "export", binary, f"-instr-profile={profile}", f"-format={kind}",
         "-skip-functions", "-skip-expansions", "-num-threads=1",
         *(SOURCES / layer for layer in LAYERS)], text=True)


def count_lines(binary: Path, profile: Path) -> dict[Line, int]:
    counts = {}
    file = Path()
    for row in export(binary, profile, "lcov").splitlines():
        if row.startswith("SF:"):
            file = Path(row[3:]).relative_to(SOURCES)
        elif row.startswith("DA:") and file.stem not in LEFT_OUT:
            line, count = row[3:].split(",")
            counts[Line(file, int(line))] = int(count)
    return counts


def count_branches(binary: Path, profile: Path) -> Counter[Branch]:
    """Adds up the instantiations of a template."""
    counts: Counter[Branch] = Counter()
    for found in json.loads(export(binary, profile, "text"))["data"][0]["files"]:
        file = Path(found["filename"]).relative_to(SOURCES)
        if file.stem in LEFT_OUT:
            continue
        for line, column, end_line, end_column, taken, not_taken, *_ in found["branches"]:
            counts[Branch(file, line, column, end_line, end_column, True)] += taken
            counts[Branch(file, line, column, end_line, end_column, False)] += not_taken
    return counts


def percentage(counts: list[int]) -> float:
    return 100 * sum(count > 0 for count in counts) / max(len(counts), 1)


def share(counts: Mapping[Line, int] | Mapping[Branch, int], layer: str) -> str:
    chosen = [count for key, count in counts.items() if layer in ("all", key.file.parts[0])]
    return f"{percentage(chosen):5.1f} % of {len(chosen):5}"


def write_branches(path: Path, counts: Mapping[Branch, int], wanted: range) -> None:
    path.write_text("".join(
        f"{branch.file}:{branch.line}: {str(branch.outcome).lower()} {count} times: "
        f"{branch.condition()}\n" for branch, count in sorted(counts.items()) if count in wanted))


def main(given: argparse.Namespace) -> int:
    variant = Variant(given.build, "coverage",
                      compiler=[*given.compiler, "-fprofile-instr-generate", "-fcoverage-mapping"])
    variant.make({file: None for file in variant.files_of("raft-sim") if file.parts[0] in LAYERS},
                 given.jobs)
    binary = variant.work / "raft-sim"

    for old in variant.work.glob("*.profraw"):
        old.unlink()
    campaign = subprocess.run([binary, "--seeds", f"1..{given.seeds}", "--jobs", str(given.jobs)],
                              env={**os.environ, "LLVM_PROFILE_FILE": f"{variant.work}/%m.profraw"})
    if campaign.returncode != 0:
        print("the campaign has failed, so its coverage says nothing", file=sys.stderr)
        return 1
    profile = variant.work / "merged.profdata"
    subprocess.run([tool("llvm-profdata"), "merge", "-sparse", *variant.work.glob("*.profraw"),
                    "-o", profile], check=True)

    lines, branches = count_lines(binary, profile), count_branches(binary, profile)
    write_branches(variant.work / "unreached.txt", branches, range(1))
    write_branches(variant.work / "rare.txt", branches, range(1, RARE))
    print(f"unreached.txt and rare.txt are in {variant.work}")
    for layer in [*LAYERS, "all"]:
        print(f"{layer:8} {share(lines, layer)} lines, {share(branches, layer)} branches")
    return 0
