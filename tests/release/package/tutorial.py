#!/usr/bin/env -S python3 -B
"""tutorial.py SOURCE COMPILER: follows docs/library/tutorial.md as a reader would.

PKG_CONFIG_PATH and PATH lead to the installation. A `cpp` block is the file that its first line
names, and a `diff` block changes that file. In a `console` block, `$` runs a command, `2$` starts
a program in terminal 2, and `2>` types a line there; the other lines are what must be printed,
up to a line `...`.
"""
import re
import shlex
import subprocess
import sys
from pathlib import Path

from rig.checks import Wrong, expect
from rig.ports import take_ports
from rig.process import Console, scratch

PATIENCE = 300
CLUSTER = re.compile(r"\b[0-9a-f]{32}\b")


def blocks_of(document: Path) -> list[tuple[str, str]]:
    """Returns the language and the text of each block."""
    return re.findall(r"^```(\w*)\n(.*?)^```$", document.read_text(), re.M | re.S)


def without_chance(text: str) -> str:
    """Masks the ports, the cluster's id, and what a release of the simulator may change."""
    if " violates " in text:
        return " ".join(re.sub(r"group \d+: |\b\d+\b", "", text).split())
    if " seeds passed" in text:
        return re.sub(r"\d+(?! seeds)\b", "N", text)
    return re.sub(r":\d+", ":PORT", CLUSTER.sub("CLUSTER", text))


class Reader:
    def __init__(self, folder: Path, compiler: str) -> None:
        self.folder, self.compiler = folder, compiler
        self.port = take_ports(5)[0]
        self.cluster = ""
        self.files: dict[str, str] = {}
        self.terminals: dict[str, Console] = {}

    def write(self, name: str, text: str) -> None:
        self.files[name] = text
        (self.folder / name).write_text(text.replace("7000", str(self.port)))

    def change(self, diff: str) -> None:
        head, *hunks = re.split(r"^@@.*\n", diff, flags=re.M)
        name = head.split()[-1]
        for hunk in hunks:
            lines = hunk.splitlines(keepends=True)
            old, new = ("".join(line[1:] or "\n" for line in lines if line[0] != left_out)
                        for left_out in "+-")
            expect(self.files[name].count(old) == 1, f"{name} does not have exactly one\n{old}")
            self.write(name, self.files[name].replace(old, new))

    def run(self, command: str) -> str:
        command = re.sub(r"^g\+\+", f"{self.compiler} -Wall -Wextra -Werror", command)
        command = CLUSTER.sub(self.cluster, command.replace(":7002", f":{self.port + 2}"))
        if command.startswith(("raftctl status", "raftctl transfer", "raftctl remove")):
            # A busy host can delay a node or cause an election, and raftctl then refuses.
            command = f'until out=$({command}); do sleep 0.2; done; echo "$out"'
        done = subprocess.run(["bash", "-c", command], cwd=self.folder, text=True,
                              stdout=subprocess.PIPE, timeout=PATIENCE)
        code = 1 if " violates " in done.stdout else 0
        expect(done.returncode == code, f"{command} exits with {done.returncode}")
        return done.stdout

    def act(self, terminal: str, prompt: str, line: str) -> str:
        """Returns what is printed."""
        if not terminal:
            return self.run(line)
        if prompt == "$":
            self.terminals[terminal] = Console(self.folder, f"terminal-{terminal}", PATIENCE)
            self.terminals[terminal].start(*shlex.split(line))
            return ""
        if line == "^C":
            self.terminals[terminal].stop(kill=True)
            return ""
        return f"{self.terminals[terminal].ask(line)}\n"

    def follow(self, session: str) -> None:
        steps = re.split(r"^(\d?)([$>]) (.*)\n", session, flags=re.M)[1:]
        for terminal, prompt, line, wanted in zip(*[iter(steps)] * 4):
            printed = self.act(terminal, prompt, line)
            if line.startswith("raftctl status"):
                self.cluster = CLUSTER.findall(printed)[0]
            if wanted.endswith("\n...\n"):
                printed = "".join(printed.splitlines(True)[:wanted.count("\n") - 1]) + "...\n"
            expect(without_chance(printed) == without_chance(wanted),
                   f"{terminal}{prompt} {line} prints\n{printed}and not\n{wanted}")


def run_test_of_readme(source: Path, reader: Reader) -> None:
    """The README's second program uses the state machine of its first."""
    first, second = (text for language, text in blocks_of(source / "README.md")
                     if language == "cpp")
    (reader.folder / "readme.cpp").write_text(first.partition("int main")[0] + second)
    reader.run("g++ -std=c++20 readme.cpp $(pkg-config --cflags --libs libraft-cpp-sim) -o readme")
    reader.run("./readme")


def main(source: Path, compiler: str) -> None:
    blocks = blocks_of(source / "docs/library/tutorial.md")
    with scratch() as folder:
        reader = Reader(folder, compiler)
        for language, text in blocks:
            if language == "cpp":
                reader.write(text.split()[1], text)
            elif language == "diff":
                reader.change(text)
            else:
                expect(language == "console", f"no step is written in {language!r}")
                reader.follow(text)
        expect(reader.terminals["1"].process.wait(PATIENCE) == 1, "the removed node exits with 0")
        run_test_of_readme(source, reader)
    examples = {file.name: file.read_text()
                for file in (source / "libraft/examples/tutorial").iterdir()}
    expect(examples == reader.files, "libraft/examples/tutorial is not where the tutorial ends")


if __name__ == "__main__":
    try:
        main(Path(sys.argv[1]), sys.argv[2])
    except Wrong as wrong:
        sys.exit(str(wrong))
