#!/usr/bin/env -S python3 -B
"""Prints the project's text files, which the checks of tidiness and the linters judge.

It reads the disk and not git, so it finds uncommitted files, and works in any copy of the sources.
"""
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
# All other names at the top belong to the user.
TOP = (".ci", ".clang-format", ".clang-tidy", ".flake8", ".gitignore", "CMakeLists.txt",
       "README.md", "docs", "kvserver", "libraft", "tests")
# Tools and programs leave these files and folders wherever they run.
LEFT_BEHIND = (".*", "*.log", "*.egg-info", "__pycache__", "build", "commonjs", "node_modules")
# One of these files marks a build tree, a virtual environment, or a node's data directory.
MARKS = ("CMakeCache.txt", "pyvenv.cfg", "identity")


def is_text(file: Path) -> bool:
    with file.open("rb") as stream:
        return b"\0" not in stream.read(4096)


def text_files_in(path: Path) -> list[Path]:
    if path.is_file():
        return [path] if is_text(path) else []
    if path.is_symlink() or not path.is_dir() or any((path / mark).is_file() for mark in MARKS):
        return []
    return [file for entry in path.iterdir() if not any(map(entry.match, LEFT_BEHIND))
            for file in text_files_in(entry)]


def project_files(root: Path = ROOT) -> list[Path]:
    """Returns their paths from the root, sorted."""
    return sorted(file.relative_to(root) for name in TOP for file in text_files_in(root / name))


if __name__ == "__main__":
    sys.stdout.buffer.writelines(bytes(file) + b"\n" for file in project_files())
