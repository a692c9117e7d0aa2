"""What the tests of this folder share."""
from __future__ import annotations

import multiprocessing
import os
import pathlib
import shutil
import subprocess
import time

from rig.checks import PATIENCE, Wrong, expect

FORK = multiprocessing.get_context("fork")


def same(actual: object, expected: object) -> None:
    expect(actual == expected, f"{actual!r:.600} instead of {expected!r:.600}")


def in_child(work):
    """Starts a forked process, and returns a function that waits for its result."""
    ours, theirs = FORK.Pipe()
    child = FORK.Process(target=lambda: theirs.send(work()), daemon=True)
    child.start()
    theirs.close()

    def result():
        expect(ours.poll(PATIENCE), "the child hangs")
        return ours.recv()
    return result


def eventually(condition):
    deadline = time.monotonic() + 30
    while not (holds := condition()) and time.monotonic() < deadline:
        time.sleep(0.01)
    return holds


def raised(kind, function, *arguments):
    try:
        result = function(*arguments)
    except kind as error:
        return error
    raise Wrong(f"{result!r:.600} instead of {kind.__name__} for {arguments!r:.200}")


def copy_package(clients: pathlib.Path, folder: pathlib.Path) -> None:
    """Lays the clients out in `folder`/kvserver_client as pip installs them."""
    package = shutil.copytree(clients, folder / "kvserver_client")
    (package / "django_backend").rename(package / "django")


def plain_environment(home: pathlib.Path, **variables: str) -> dict[str, str]:
    """Leaves out the caller's settings for the clients, their tools and proxies."""
    kept = {name: value for name, value in os.environ.items()
            if not name.upper().startswith(("KV_", "PIP_", "NPM_", "GIT_", "PYTHON"))
            and not name.lower().endswith("_proxy")}
    return {**kept, "HOME": str(home), "CURL_HOME": str(home), **variables}


def run(folder: pathlib.Path, *words: object, **variables: str) -> str:
    """Runs a program in the folder, which is also its home, and returns its output."""
    done = subprocess.run(list(map(str, words)), cwd=folder, capture_output=True, text=True,
                          timeout=PATIENCE, env=plain_environment(folder, **variables))
    expect(done.returncode == 0, f"{words[0]} exits with {done.returncode}:\n"
                                 f"{done.stdout}{done.stderr}")
    return done.stdout
