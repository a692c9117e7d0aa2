"""Runs kvctl with pipes or on a terminal, and fakes a node for it."""
from __future__ import annotations

import contextlib
import json
import os
import pathlib
import pty
import socket
import subprocess
import threading
import tty
from typing import Any, Iterator

from rig.checks import PATIENCE, expect
from rig.ports import HOST
from rig.process import Process

VERSION = b"HTTP/1.0 200 OK\r\n\r\nkvserver 0.1.0\n"
# The answer to the write that opens a session, whose `cas` never holds.
OPENED = b"HTTP/1.0 412 Precondition Failed\r\nX-Raft-Node: 1\r\n\r\n"


def same(actual: object, expected: object) -> None:
    expect(actual == expected, f"{actual!r:.900} instead of {expected!r:.900}")


class Kvctl:
    """A command is a line of words, and further words that may have any bytes."""

    def __init__(self, program: str, folder: pathlib.Path) -> None:
        self.program, self.folder = os.path.abspath(program), folder
        self.variables = {name: value for name, value in os.environ.items()
                          if not name.startswith("KV_")}
        self.lines: set[str] = set()
        self.codes: set[int] = set()

    def start(self, line: str, *more: str | bytes, launcher: str = "",
              **options: Any) -> subprocess.Popen[bytes]:
        self.lines.add(line)
        patience = [] if "--patience" in line else [f"--patience={PATIENCE}"]
        streams = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        words = [*launcher.split(), self.program, *line.split(), *patience, *more]
        options = {**streams, "env": self.variables, **options}
        return Process(self.folder, "kvctl").launch(words, must_run=False, **options).process

    def run(self, line: str, *more: str | bytes, data: bytes = b"",
            **options: Any) -> tuple[int, bytes, bytes]:
        process = self.start(line, *more, **options)
        output, errors = process.communicate(data, 2 * PATIENCE)
        self.codes.add(process.returncode)
        return process.returncode, output, errors

    def __call__(self, line: str, *more: str | bytes, **options: Any) -> bytes:
        code, output, errors = self.run(line, *more, **options)
        expect(code == 0 and not errors, f"{line}: {code}, {output!r:.900} and {errors!r:.900}")
        return output

    def json(self, line: str, *more: str | bytes) -> list[Any]:
        return [json.loads(each) for each in self(line + " --json", *more).splitlines()]

    def fails(self, code: int, words: str, line: str, *more: str | bytes, **options: Any) -> None:
        """An error is one line on the standard error, and nothing on the standard output."""
        ended, output, errors = self.run(line, *more, **options)
        expect(ended == code and not output and errors.startswith(b"kvctl: ")
               and errors.count(b"\n") == 1 and words.encode() in errors,
               f"{line}: {ended}, {output!r} and {errors!r} instead of {code} and {words!r}")

    def on_terminal(self, line: str, *more: str | bytes) -> bytes:
        master, slave = pty.openpty()
        tty.setraw(slave)
        process = self.start(line, *more, stdout=slave, stderr=slave)
        os.close(slave)
        shown = b""
        with open(master, "rb", 0) as screen, contextlib.suppress(OSError):
            while part := screen.read(4096):
                shown += part
        process.communicate(timeout=PATIENCE)
        return shown


@contextlib.contextmanager
def fake_node(answer: bytes, stalls: bool = False) -> Iterator[str]:
    """Sends these bytes, and hangs up unless it stalls. Yields kvctl's flags."""
    has_ended = threading.Event()

    def serve() -> None:
        with contextlib.suppress(OSError):
            while True:
                with listener.accept()[0] as connection:
                    request = connection.recv(65536)
                    if b"9007199254740991" in request:
                        connection.sendall(OPENED)
                        continue
                    is_version = request.startswith(b"GET /version")
                    connection.sendall(VERSION if is_version else answer)
                    if stalls and not is_version:
                        has_ended.wait()

    with socket.create_server((HOST, 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        try:
            yield f"--urls=http://{HOST}:{listener.getsockname()[1]} --patience=0 --timeout=4m"
        finally:
            has_ended.set()
            listener.shutdown(socket.SHUT_RDWR)
