#!/usr/bin/env -S python3 -B
"""Checks that `tests/run --dev` makes a tree in which each source is compiled alone."""
import json
import subprocess
import sys
import tempfile
from pathlib import Path

from project_files import ROOT, project_files

FOLDERS = ("libraft/src", "libraft/sim", "tests/simulation/raft-sim", "kvserver",
           "tests/libraft/core", "tests/libraft/replica")


def main() -> int:
    with tempfile.TemporaryDirectory() as tree:
        subprocess.run([ROOT / "tests/run", "--dev", tree], check=True)
        entries = json.loads(Path(tree, "compile_commands.json").read_text())
    compiled = {Path(entry["file"]).resolve() for entry in entries}
    sources = {ROOT / file for file in project_files()
               if file.suffix == ".cpp" and any(map(file.is_relative_to, FOLDERS))}
    findings = [f"{file} has no compile command of its own" for file in sorted(sources - compiled)]
    findings += [f"{file} joins several sources" for file in compiled if "Unity" in file.parts]
    print(*findings or [f"{len(compiled)} sources are compiled alone"], sep="\n")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
