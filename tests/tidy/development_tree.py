#!/usr/bin/env -S python3 -B
"""Checks that `tests/run --dev` makes a tree in which each source is compiled alone."""
import json
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FOLDERS = ("libraft/src", "libraft/raft-sim", "kvserver", "tests/core", "tests/replica")


def main() -> int:
    with tempfile.TemporaryDirectory() as tree:
        subprocess.run([ROOT / "tests/run", "--dev", tree], check=True)
        entries = json.loads(Path(tree, "compile_commands.json").read_text())
    compiled = {Path(entry["file"]).resolve() for entry in entries}
    sources = {file for folder in FOLDERS for file in (ROOT / folder).rglob("*.cpp")}
    findings = [f"{file} has no compile command of its own" for file in sorted(sources - compiled)]
    findings += [f"{file} joins several sources" for file in compiled if "Unity" in file.parts]
    print(*findings or [f"{len(compiled)} sources are compiled alone"], sep="\n")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
