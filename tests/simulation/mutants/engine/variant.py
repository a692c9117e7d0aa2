"""Builds variants of a Ninja build's programs, in which some sources are replaced.

The commands come from that build, which must be up to date and is only read. The variant has a
build.ninja of its own, so Ninja decides what to compile and link again.
"""
import re
import shlex
import subprocess
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import NamedTuple

from .mutant import SOURCES, Error

# MUTANT selects a mutant. The file that MUTANTS_REACHED names gets a 1 at the number of each switch
# that is evaluated; it is mapped, so a crash loses nothing. The limits end a mutant that loops or
# allocates for ever. The first call sets them, because raft-sim sets its own when it starts a run.
SWITCH = """
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>
#include <cstdlib>

static char* prepare(const char* path) {
  const rlimit seconds{60, 65}, bytes{6ULL << 30, 6ULL << 30}, no_core{0, 0};
  setrlimit(RLIMIT_CPU, &seconds);
  setrlimit(RLIMIT_AS, &bytes);
  setrlimit(RLIMIT_CORE, &no_core);
  if (path == nullptr) return nullptr;
  const int file = open(path, O_RDWR);
  void* marks = mmap(nullptr, lseek(file, 0, SEEK_END), PROT_WRITE, MAP_SHARED, file, 0);
  if (marks == MAP_FAILED) std::abort();
  return static_cast<char*>(marks);
}

bool mutant_is_on(int number) {
  static const int chosen = std::getenv("MUTANT") ? std::atoi(std::getenv("MUTANT")) : 0;
  static char* const reached = prepare(std::getenv("MUTANTS_REACHED"));
  if (reached != nullptr) reached[number] = 1;
  return number == chosen;
}
"""


class Unit(NamedTuple):
    """One call of the compiler."""
    compiler: list[str]  # With its launcher and flags, without input and outputs.
    files: list[Path]  # Relative to SOURCES.
    output: str


class Program(NamedTuple):
    units: list[Unit]  # Only those of SOURCES.
    link: list[str]


def read_program(build: Path, name: str) -> Program:
    listed = subprocess.run(["ninja", "-C", build, "-t", "commands", name], text=True,
                            capture_output=True)
    if listed.returncode != 0:
        raise Error(f"{build} is not a build of Ninja with the target {name}")
    commands = listed.stdout.splitlines()
    units = []
    for words in (shlex.split(line) for line in commands if " -MD " in line):
        source = build / words[-1]
        is_batch = source.parent.name == "Unity"
        names = re.findall(r'#include "(.*)"', source.read_text()) if is_batch else [source]
        files = [Path(file).resolve() for file in names]
        if all(file.is_relative_to(SOURCES) for file in files):
            units.append(Unit(words[:words.index("-MD")],
                              [file.relative_to(SOURCES) for file in files],
                              words[words.index("-o") + 1]))
    link = next(part for part in commands[-1].split(" && ") if " -o " in part)
    return Program(units, shlex.split(link))


def write_if_changed(file: Path, text: str) -> None:
    if not file.exists() or file.read_text() != text:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)


class Variant:
    def __init__(self, build: Path, programs: Collection[str]) -> None:
        self.build = build.resolve()
        self.work = self.build / "variants/mutants"
        self.programs = {program: read_program(self.build, program) for program in sorted(programs)}

    def files_of(self, program: str) -> list[Path]:
        return [file for unit in self.programs[program].units for file in unit.files]

    def make(self, texts: Mapping[Path, str], jobs: int) -> None:
        """Compiles the units that contain a file of `texts`, and links the programs into `work`."""
        paths = {file: SOURCES / file for name in self.programs for file in self.files_of(name)}
        for file, text in texts.items():
            paths[file] = self.work / "src" / file
            write_if_changed(paths[file], f'bool mutant_is_on(int);\n#line 1 "{file}"\n{text}')
        steps = {}
        for name, program in self.programs.items():
            link = list(program.link)
            objects = ["switch.o"]
            steps["switch.o"] = self.compile_step("switch.o", [link[0], "-fPIC"], SWITCH)
            for unit in program.units:
                if any(file in texts for file in unit.files):
                    target = f"objects/{unit.files[0]}.o"
                    includes = "".join(f'#include "{paths[file]}"\n' for file in unit.files)
                    steps[target] = self.compile_step(target, unit.compiler, includes)
                    objects.append(target)
                    link = [word for word in link if word != unit.output]
            # The new objects come first, so the linker takes only the rest from the archives.
            link[link.index("-o") + 1] = str(self.work / name)
            link[1:1] = [str(self.work / each) for each in objects]
            inputs = [str(self.build / word) for word in program.link if word[-2:] in (".o", ".a")]
            steps[name] = self.step(name, objects + inputs, link)
        write_if_changed(self.work / "build.ninja", "rule run\n  command = $line\n"
                         "  description = $out\n" + "".join(steps.values()))
        built = subprocess.run(["ninja", "--quiet", f"-j{jobs}"], cwd=self.work, text=True,
                               errors="replace", stdout=subprocess.PIPE)
        if built.returncode != 0:
            raise Error(f"{built.stdout}the build in {self.work} failed")

    def compile_step(self, target: str, compiler: list[str], text: str) -> str:
        """Compiles at -O1, because -O2 takes longer than it saves in one check."""
        source = Path(target).with_suffix(".cxx")
        write_if_changed(self.work / source, text)
        output = f"{self.work}/{target}"
        command = [*compiler, "-O1", "-w", "-MD", "-MT", target, "-MF", f"{output}.d", "-o", output,
                   "-c", str(self.work / source)]
        dependencies = f"  depfile = {target}.d\n  deps = gcc\n"
        return self.step(target, [str(source)], command) + dependencies

    def step(self, target: str, inputs: list[str], command: list[str]) -> str:
        line = f"cd {shlex.quote(str(self.build))} && {shlex.join(command)}".replace("$", "$$")
        escaped = " ".join(re.sub(r"([$ :])", r"$\1", path) for path in inputs)
        return f"build {target}: run {escaped}\n  line = {line}\n"
