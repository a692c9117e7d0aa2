"""Runs programs in a folder, and kills them when that folder's test ends."""
import contextlib
import os
import pathlib
import select
import signal
import subprocess
import tempfile
import threading

from .checks import expect

LOG_BYTES_MAX = 8 << 20

guard = threading.Lock()  # For these two sets, and for `must_run` of each Process.
launched, ended_folders = set(), set()


def environment(**more):
    """This process's variables, without its settings for kvserver."""
    return {**{k: v for k, v in os.environ.items() if not k.startswith("KVSERVER_")}, **more}


def end_processes(folder):
    """Kills the processes in the folder and below it. No thread can start one there afterwards."""
    folder = pathlib.Path(folder).absolute()
    with guard:
        ended_folders.add(folder)
        ending = {each for each in launched if each.folder.is_relative_to(folder)}
        launched.difference_update(ending)
    for each in ending:
        each.stop(kill=True)


@contextlib.contextmanager
def scratch(parent=None):
    """A temporary folder whose processes end with the block, also on SIGTERM."""
    is_main = threading.current_thread() is threading.main_thread()
    if is_main and signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
        signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="rig-", dir=parent) as folder:
        try:
            yield pathlib.Path(folder).absolute()
        finally:
            end_processes(folder)


def last_lines(processes, count):
    for each in processes:
        if each.process:
            yield from (f"--- {each}\n", *each.logged().splitlines(keepends=True)[-count:])


class Process:
    """One process at a time in `folder`, with its output in NAME.log."""

    def __init__(self, folder, name):
        self.folder, self.name = pathlib.Path(folder).absolute(), name
        self.log = self.folder / f"{name}.log"
        self.process, self.must_run = None, False

    def __repr__(self):
        return self.name.replace("-", " ")

    def launch(self, words, must_run=True, **options):
        """`options` are those of Popen."""
        with guard:
            expect(not any(map(self.folder.is_relative_to, ended_folders)), "the run is over")
            if self.log.exists() and self.log.stat().st_size > LOG_BYTES_MAX:
                self.log.replace(f"{self.log}.old")
            with self.log.open("ab") as log:
                streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
                self.process = subprocess.Popen(words, cwd=self.folder, **streams | options)
            self.must_run = must_run
            launched.add(self)
        return self

    def stop(self, kill=False):
        """Returns the exit code. A process that ignores SIGTERM for a minute is killed."""
        with guard:
            self.must_run, process = False, self.process
        if process is None:
            return None
        if not kill:
            process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                return process.wait(60)
        process.kill()
        return process.wait()

    def has_crashed(self):
        with guard:
            return self.must_run and self.process.poll() is not None

    def logged(self):
        return self.log.read_text(errors="replace")

    def last_words(self):
        lines = self.logged().splitlines() or [""]
        return ([line.split(" ", 1)[1] for line in lines if " error " in line] or lines)[-1]

    def ending(self):
        return f"{self} exited with {self.process.returncode}: {self.last_words()}"


class Console(Process):
    """An example that answers each line of its input with one line, within `patience` seconds."""

    def __init__(self, folder, name, patience=None):
        super().__init__(folder, name)
        self.patience, self.turn = patience, threading.Lock()

    def start(self, *words):
        pipe = subprocess.PIPE
        return self.launch(words, stdin=pipe, stdout=pipe, stderr=None, bufsize=0)

    def ask(self, line, meanwhile=lambda: None):
        """Calls `meanwhile` once the line is sent. The answer of a dead process is empty."""
        with self.turn:
            process = self.process
            try:
                process.stdin.write(line.encode() + b"\n")
            except BrokenPipeError:
                return ""
            meanwhile()
            is_ready = select.select([process.stdout], [], [], self.patience)[0]
            expect(is_ready, f"{self} does not answer")
            return process.stdout.readline().decode().strip()
