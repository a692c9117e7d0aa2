#!/usr/bin/env -S python3 -B
"""hosts.py SOURCE PREFIX COMPILER [WORD...]: tries libraft in a project with each habit of a table.

PREFIX holds the installed library. With WORDs, only the habits that have one in their names run.
No row compiles libraft: most only configure the project in host/, and read its build commands.
"""
import re
import subprocess
import sys
from pathlib import Path

from habits import HABITS, Habit
from rig.checks import Wrong, expect
from rig.process import scratch

PROJECT = Path(__file__).resolve().with_name("host")


def run(folder: Path, *command: str | Path, fails: bool = False, typed: str = "") -> str:
    """Returns the command's output, or its errors if it is meant to fail."""
    done = subprocess.run(command, cwd=folder, text=True, input=typed, capture_output=True,
                          timeout=600)
    expect((done.returncode != 0) == fails,
           f"{command[0]} exits with {done.returncode}\n{done.stderr}{done.stdout}")
    return done.stderr if fails else done.stdout


def check(habit: Habit, folder: Path, arguments: list[str]) -> None:
    files = {"before.cmake": habit.before, "after.cmake": habit.after, **habit.files}
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    said = run(folder, "cmake", "-G", habit.generator, "-S", PROJECT, "-B", "build",
               f"-DHABIT={folder}", *arguments, fails=bool(habit.refusal))
    if habit.refusal:
        expect(habit.refusal in " ".join(said.split()), f"CMake says\n{said}")
        return
    if habit.configures_twice:
        run(folder, "cmake", "build")
    commands = run(folder, "ninja", "-C", "build", "-t", "commands", "all")
    for pattern in habit.has:
        expect(re.search(pattern, commands), f"no command matches {pattern}")
    for pattern in habit.lacks:
        expect(not re.search(pattern, commands), f"a command matches {pattern}")
    if habit.installs:
        run(folder, "cmake", "--install", "build", "--prefix", "installed")
        installed = [file.name for file in (folder / "installed").iterdir()]
        expect(installed == [habit.installs], f"the project installs {installed}")
    if habit.runs:
        run(folder, "ninja", "-C", "build", "-j1", habit.runs[0])
        printed = run(folder, f"build/{habit.runs[0]}", *habit.runs[1:], typed=habit.typed)
        expect(re.fullmatch(habit.prints, printed), f"the program prints\n{printed}")


def main(source: str, prefix: str, compiler: str, *words: str) -> int:
    arguments = [f"-DSOURCE={source}", f"-DCMAKE_PREFIX_PATH={prefix}",
                 f"-DCMAKE_CXX_COMPILER={compiler}"]
    chosen = [habit for habit in HABITS if any(word in habit.name for word in words or [""])]
    status = 0 if chosen else 1
    for habit in chosen:
        for way in habit.ways:
            try:
                with scratch() as folder:
                    check(habit, folder / "with spaces", [*arguments, f"-DWAY={way}"])
                print(f"ok: {habit.name}, by {way}", flush=True)
            except (Wrong, subprocess.TimeoutExpired) as wrong:
                print(f"FAILS: {habit.name}, by {way}: {wrong}", flush=True)
                status = 1
    return status


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
