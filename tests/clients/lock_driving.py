"""How a test talks to the driver of a lock: see README.md."""
from __future__ import annotations

import collections
import os
import pathlib
import queue
import sys
import threading
from typing import Any, NamedTuple

from common import plain_environment
from rig.checks import PATIENCE, Wrong
from rig.process import Process

HERE = pathlib.Path(__file__).resolve().parent


class Error(NamedTuple):
    kind: str
    text: str


def drivers(words: list[str]) -> dict[str, list[Any]]:
    """The command of each form. Python's two are built in, and each word is NAME=PROGRAM."""
    python = [sys.executable, "-B", HERE / "lock_driver.py"]
    runners = {".mjs": ["node", "--expose-gc"], ".py": python[:2]}
    further = {name: [*runners.get(pathlib.Path(program).suffix, []), os.path.abspath(program)]
               for name, program in (word.split("=", 1) for word in words)}
    return {"python": python, "asyncio": [*python, "--asyncio"], **further}


class Driver(Process):
    """One run of a driver. After a new `start`, the actors of the earlier run get no answers."""

    def __init__(self, folder: pathlib.Path, name: str, command: list[Any]) -> None:
        super().__init__(folder, name)
        self.command = command

    def start(self) -> None:
        self.launch(self.command, stdin=-1, stdout=-1, stderr=None, text=True,
                    env=plain_environment(self.folder))
        self.answers = collections.defaultdict(queue.Queue)
        threading.Thread(target=self.read, args=(self.process, self.answers), daemon=True).start()

    @staticmethod
    def read(process: Any, answers: dict[str, queue.Queue]) -> None:
        for line in process.stdout:
            actor, status, *words = line.split()
            answers[actor].put(Error(words[0], " ".join(words[1:])) if status == "error"
                               else int(words[0]) if words else "ok")
        for waiting in list(answers.values()):
            waiting.put(Error("exit", "the driver has ended"))

    def actor(self, name: str) -> Actor:
        return Actor(name, self.process, self.answers[name])


class Actor:
    """A thread or a task of the driver. An answer is "ok", a number or an Error."""

    def __init__(self, name: str, process: Any, answers: queue.Queue) -> None:
        self.name, self.process, self.answers = name, process, answers

    def __call__(self, *words: object) -> Any:
        self.begin(*words)
        return self.answer()

    def begin(self, *words: object) -> None:
        self.call = " ".join("-" if word is None else str(word) for word in words)
        self.process.stdin.write(f"{self.name} {self.call}\n")
        self.process.stdin.flush()

    def answer(self) -> Any:
        """It gives up long before a client's patience ends, and so notices a call that waits."""
        try:
            return self.answers.get(timeout=PATIENCE / 4)
        except queue.Empty:
            raise Wrong(f"{self.name} gets no answer to `{self.call}`") from None

    def is_waiting(self) -> bool:
        return self.answers.empty()
