"""Reads a trace of tests/release/compat/fault_shim.cpp, and finds the changes that a power cut
could undo.

A change is named like "content a/b", "name a/b" or "removal a/b". A sync of the file makes its
content durable. A sync of its folder makes the other two durable.
"""
import os
from collections.abc import Collection, Iterable, Iterator
from fnmatch import fnmatchcase
from pathlib import Path
from typing import NamedTuple


class Call(NamedTuple):
    who: str
    verb: str
    path: str
    new_path: str

    def __str__(self) -> str:
        return f"{self.verb} {self.path} {self.new_path}".strip()


def read_trace(trace: Path, folder: Path) -> list[Call]:
    """The paths are relative to `folder`."""
    def relative(path: str) -> str:
        return path and os.path.relpath(path, folder)

    lines = (line.split("\t") for line in trace.read_text().splitlines())
    return [Call(who, verb, relative(path), relative(new)) for who, verb, path, new in lines
            if path != str(trace)]


def matches(text: object, patterns: Iterable[str]) -> bool:
    return any(fnmatchcase(str(text), pattern) for pattern in patterns)


def folder_of(path: str) -> str:
    return os.path.dirname(path) or "."


class Unsynced:
    def __init__(self, changes: Iterable[str], excused: Collection[str]) -> None:
        """It begins with `changes`. Those that match a pattern in `excused` need no sync."""
        self.changes = {(kind, path) for kind, path in map(str.split, changes)}
        self.excused = excused

    def faults(self, calls: Iterable[Call], barriers: Collection[str]) -> Iterator[str]:
        """All changes must be durable before a promise, and before each of the `barriers`."""
        for call in calls:
            if call.who == "failed" or (call.who == "rocksdb" and call.verb != "sync"):
                continue
            due = self.within(call.path) if call.verb == "rename" else set()
            if call.verb == "promise" or matches(call, barriers):
                due = self.changes
            for kind, path in sorted(due):
                if not matches(f"{kind} {path}", self.excused):
                    yield f"{kind} {path} is not durable before: {call}"
            self.apply(call)

    def within(self, top: str) -> set[tuple[str, str]]:
        return {(kind, path) for kind, path in self.changes
                if (kind, path) == ("content", top) or path.startswith(top + "/")}

    def apply(self, call: Call) -> None:
        path = call.path
        if call.verb == "sync":
            self.changes = {(kind, other) for kind, other in self.changes
                            if path != (other if kind == "content" else folder_of(other))}
        if call.verb in ("create", "write"):
            self.changes.add(("content", path))
        if call.verb in ("create", "name"):
            self.changes.add(("name", path))
        if call.verb in ("remove", "rename"):
            self.changes -= self.within(path)
            if ("name", path) in self.changes:
                self.changes.remove(("name", path))
            else:
                self.changes.add(("removal", path))
        if call.verb == "rename":
            self.changes.add(("name", call.new_path))
