"""Builds a variant of raft-sim: some layers are compiled anew, and the rest comes from a build.

The build is one of Ninja in which raft-sim is up to date. It is only read.
"""
import argparse
import hashlib
import re
import shlex
import subprocess
from collections.abc import Sequence
from pathlib import Path

LIBRAFT = Path(__file__).resolve().parents[2] / "libraft"
SOURCES = LIBRAFT / "src"
FLAGS = ["-std=c++20", "-O1", "-D_GLIBCXX_ASSERTIONS", "-fPIE", "-w",
         f"-I{LIBRAFT / 'include'}", f"-I{SOURCES}"]

# Files that are compiled together, relative to SOURCES.
Unit = list[Path]


def parser_for(description: str | None, compiler: str) -> argparse.ArgumentParser:
    """With the arguments that make a Variant."""
    parser = argparse.ArgumentParser(description=description,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=Path, help="a release build with raft-sim")
    parser.add_argument("--work", type=Path, help="for the results; BUILD/strength by default")
    parser.add_argument("--compiler", type=shlex.split, default=compiler,
                        help="with any flags; %(default)s by default")
    parser.add_argument("--jobs", type=positive, default=1, help="simulations at a time")
    return parser


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


class Variant:
    def __init__(self, given: argparse.Namespace, name: str, flags: Sequence[str] = ()) -> None:
        self.build: Path = given.build.resolve()
        self.work: Path = (given.work or self.build / "strength").resolve() / name
        self.compiler: list[str] = [given.compiler[0], *FLAGS, *flags, *given.compiler[1:]]
        listed = subprocess.run(["ninja", "-C", self.build, "-t", "commands", "raft-sim"],
                                text=True, stdout=subprocess.PIPE)
        if listed.returncode != 0:
            raise SystemExit(f"{self.build} is no build of Ninja with the target raft-sim")
        self.commands = [shlex.split(line) for line in listed.stdout.splitlines()]
        self.work.mkdir(parents=True, exist_ok=True)

    def units_of(self, layers: Sequence[str]) -> list[Unit]:
        """In the unity batches of the build, within which file-local names are known to differ."""
        folders = [f"/raft_{layer}.dir/" for layer in layers]
        units = []
        for words in self.commands:
            if "-c" not in words or not words[-1].endswith((".cpp", ".cxx")):
                continue
            target, source = words[words.index("-o") + 1], self.build / words[-1]
            if "cmake_pch" in target or not any(folder in target for folder in folders):
                continue
            is_batch = source.parent.name == "Unity"
            files = re.findall(r'#include "(.*)"', source.read_text()) if is_batch else [source]
            units.append([Path(file).resolve().relative_to(SOURCES) for file in files])
        return units

    def make(self, units: Sequence[Sequence[Path]]) -> Path:
        """The new objects come first, so the linker takes only the rest from the archives."""
        objects = [self.compile(files, self.work / f"unit{number}.o")
                   for number, files in enumerate(units)]
        rest = [str(self.build / word) if word[0] != "-" else word for word in self.commands[-1]
                if re.fullmatch(r"-l.+|[^-].*\.(o|a|so[.0-9]*)", word)]
        binary = self.work / "raft-sim"
        subprocess.run([*self.compiler, *objects, *rest, "-o", binary], check=True)
        return binary

    def compile(self, files: Sequence[Path], target: Path) -> Path:
        """Does nothing if the target was made from the same text."""
        unit, stamp = target.with_suffix(".cpp"), target.with_suffix(".stamp")
        inputs = [*files, *sorted(LIBRAFT.rglob("*.hpp"))]
        text = " ".join(self.compiler) + "".join(file.read_text() for file in inputs)
        digest = hashlib.sha256(text.encode()).hexdigest()
        if not (target.exists() and stamp.exists() and stamp.read_text() == digest):
            unit.write_text("".join(f'#include "{file}"\n' for file in files))
            subprocess.run([*self.compiler, "-c", unit, "-o", target], check=True)
            stamp.write_text(digest)
        return target
