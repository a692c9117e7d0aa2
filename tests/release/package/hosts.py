#!/usr/bin/env -S python3 -B
"""hosts.py SOURCE PREFIX COMPILER [WORD...]: tries libraft in a project with each habit of a table.

PREFIX holds the installed library. With WORDs, only the habits that have one in their names run.
No row builds libraft: most only configure the project in host/, and read its build commands.
"""
import functools
import re
import subprocess
import sys
from pathlib import Path

from habits import HABITS, Habit
from rig.checks import Wrong, expect
from rig.process import scratch

PROJECT = Path(__file__).resolve().with_name("host")


def run(folder: Path, *command: str | Path, fails: bool = False,
        typed: str = "") -> subprocess.CompletedProcess[str]:
    done = subprocess.run(command, cwd=folder, text=True, input=typed, capture_output=True,
                          timeout=600)
    expect((done.returncode != 0) == fails,
           f"{command[0]} exits with {done.returncode}\n{done.stderr}{done.stdout}")
    return done


@functools.cache
def blank_tree(generator: str, compiler: str) -> dict[str, str]:
    """The files in which CMake keeps what it knows of the compiler. They save each row time."""
    with scratch() as folder:
        run(folder, "cmake", "-G", generator, "-S", PROJECT, "-B", "build",
            f"-DCMAKE_CXX_COMPILER={compiler}")
        files = [folder / "build/CMakeCache.txt", *folder.glob("build/CMakeFiles/*/CMake*.cmake")]
        own_path = re.compile(r"CMAKE_CACHEFILE_DIR:.*\n")
        return {str(file.relative_to(folder)): own_path.sub("", file.read_text())
                for file in files}


def check(habit: Habit, folder: Path, compiler: str, arguments: list[str]) -> None:
    files = {"before.cmake": habit.before, "after.cmake": habit.after, **habit.files,
             **blank_tree(habit.generator, compiler)}
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    done = run(folder, "cmake", "-G", habit.generator, "-S", PROJECT, "-B", "build",
               "--no-warn-unused-cli", f"-DHABIT={folder}", *arguments, fails=bool(habit.refusal))
    said = " ".join((done.stdout + done.stderr).split())
    for pattern in habit.says:
        expect(len(re.findall(pattern, said)) == 1, f"CMake does not say {pattern} once\n{said}")
    for pattern in habit.omits:
        expect(not re.search(pattern, said), f"CMake says {pattern}\n{said}")
    if habit.refusal:
        expect(habit.refusal in " ".join(done.stderr.split()), f"CMake says\n{said}")
        return
    if habit.configures_twice:
        run(folder, "cmake", "build")
    commands = run(folder, "ninja", "-C", "build", "-t", "commands", "all").stdout
    for pattern in habit.has:
        expect(re.search(pattern, commands), f"no command matches {pattern}")
    for pattern in habit.lacks:
        expect(not re.search(pattern, commands), f"a command matches {pattern}")
    if habit.parses:
        [command] = [line for line in commands.splitlines() if re.search(habit.parses, line)]
        run(folder / "build", "sh", "-c", f"{command} -fsyntax-only")
    if habit.installs:
        run(folder, "cmake", "--install", "build", "--prefix", "installed")
        installed = [file.name for file in (folder / "installed").iterdir()]
        expect(installed == [habit.installs], f"the project installs {installed}")
    if habit.runs:
        run(folder, "ninja", "-C", "build", "-j1", habit.runs[0])
        printed = run(folder, f"build/{habit.runs[0]}", *habit.runs[1:], typed=habit.typed).stdout
        expect(re.fullmatch(habit.prints, printed), f"the program prints\n{printed}")


def main(source: str, prefix: str, compiler: str, *words: str) -> int:
    arguments = [f"-DSOURCE={source}", f"-DCMAKE_PREFIX_PATH={prefix}"]
    chosen = [habit for habit in HABITS if any(word in habit.name for word in words or [""])]
    status = 0 if chosen else 1
    for habit in chosen:
        for way in habit.ways:
            try:
                with scratch() as folder:
                    check(habit, folder / "with spaces", compiler, [*arguments, f"-DWAY={way}"])
                print(f"ok: {habit.name}, by {way}", flush=True)
            except (Wrong, subprocess.TimeoutExpired) as wrong:
                print(f"FAILS: {habit.name}, by {way}: {wrong}", flush=True)
                status = 1
    return status


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
