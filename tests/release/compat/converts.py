#!/usr/bin/env -S python3 -B
"""converts.py PART PROGRAM [MORE]: does the conversion of aa8bf2e's data survive what may happen?

    crash KVSERVER SHIM        killed at every step of the first start
    full KVSERVER SHIM         the disk is full from every write on
    library LIBRARY_USER SHIM  both, for the library alone
    damage KVSERVER            damaged or missing files, and folders on other disks
    offline KVSERVER           inspect and recover

One node of a fixture runs alone, so that its log does not change. It must end up with what an
undisturbed conversion gives; opens.py checks that this is whole.
"""
import concurrent.futures
import hashlib
import itertools
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

from opens import check_keys
from releases import FIXTURES, library_port, unpack
from rig.checks import Wrong, expect, wait_for
from rig.node import Node, wait_ready
from rig.process import end_processes, environment, scratch

# Both stores with entries, and with only a snapshot.
SUBJECTS = [
    ("memory-compacted", 1),
    ("rocksdb-compacted", 1),
    ("memory-edges", 3),
    ("rocksdb-edges", 3),
]


class Subject:
    """A copy of one node's old directory, and what it holds after an undisturbed conversion."""

    def __init__(self, binary, top, name, number):
        self.name = f"{name}, node {number}"
        self.expected = json.loads((FIXTURES / "aa8bf2e" / f"{name}.json").read_text())
        folder = pathlib.Path(tempfile.mkdtemp(dir=top))
        unpack("aa8bf2e", name, folder / "stored")
        self.stored, self.data = folder / f"stored/node-{number}", folder / f"node-{number}"
        self.node = Node(binary, folder, number, self.expected["nodes"][number - 1]["http_port"])
        self.old_files = files_of(self.stored)
        self.reset()
        self.reference = self.content()
        self.reset()

    def reset(self):
        shutil.rmtree(self.data, ignore_errors=True)
        shutil.copytree(self.stored, self.data)

    def content(self):
        """Its term, its last index, and a backup, which has the keys and the sessions."""

        def is_applied():
            status = self.node.status()
            return status["applied"] >= status["commit"] > 0

        wait_for([self.node.start()], is_applied, "the log is applied", 120)
        status, backup = self.node.status(), self.node.ask("GET", "/v1/snapshot?consistency=stale")
        self.node.stop(kill=True)
        expect(backup.status == 200, f"{self.name}: the backup is {backup.status}")
        facts = [status[name] for name in ("cluster", "term", "last_index", "keys")]
        return *facts, hashlib.sha256(backup.body).hexdigest()

    def expect_whole(self, when):
        try:
            content = self.content()
            expect(content == self.reference, f"it holds {content}, not {self.reference}")
            expect_tidy(self.data)
            expect(not list(self.data.glob("kv/db-*")), "the old store is left")
        except Wrong as wrong:
            raise Wrong(f"{self.name}, {when}: {wrong}") from None

    def ending(self, **variables):
        """The exit code of a start. None: it serves, and so has opened the directory."""
        process = self.node.start(**variables).process
        wait_for(
            [], lambda: process.poll() is not None or self.node.ask("GET", "/livez"), "a start", 120
        )
        code = process.poll()
        self.node.stop(kill=True)
        return code

    def offline(self, *words):
        done = self.node.command(*words, f"--data={self.data}")
        return done.returncode, done.stdout + done.stderr

    def expect_old(self, when):
        """RocksDB rearranges the files of the log when it opens them; all others are as before."""
        expect_tidy(self.data)
        own, stored = [
            {path: held for path, held in files.items() if path.parts[0] not in ("log", "LOCK")}
            for files in (files_of(self.data), self.old_files)
        ]
        expect(own == stored, f"{self.name}, {when}: files have changed")


def files_of(folder):
    """The digest of each file. The space that the log reserves holds no data, and is not read."""
    return {
        path.relative_to(folder):
            None if path.name == "reserve" else hashlib.sha256(path.read_bytes()).digest()
        for path in folder.rglob("*")
        if path.is_file()
    }


def expect_tidy(data):
    left = [*data.glob("*/converted.*"), *data.glob("log/CURRENT.*")]
    expect(not left, f"left behind: {left}")


def expect_refusal_without_a_disk(subject):
    """The switch is decided, and the folder with the state is an empty mount point."""
    folder = subject.data / ("kv" if "rocksdb" in subject.name else "snapshots")
    aside = folder.rename(subject.data.with_name("aside"))
    folder.mkdir(mode=0o700)
    code = subject.ending()
    expect(code == 66, f"{subject.name}, without {folder.name}: exit code {code}")
    aside.replace(folder)


def crash(subject, shim):
    switching = 0
    for step in itertools.count(1):
        subject.reset()
        code = subject.ending(LD_PRELOAD=shim, KILL_AT=str(step))
        if code is None:
            break
        expect(code == -signal.SIGKILL, f"{subject.name}, step {step}: exit code {code}")
        if not (subject.data / "log/CURRENT").exists():
            switching += 1
            said = subject.offline("inspect")[1]
            if switching == 1:
                expect_refusal_without_a_disk(subject)
            expect("interrupted" in said and said.count("wrong:") == 1, f"inspect says: {said}")
        subject.expect_whole(f"killed at step {step}")
    expect(switching > 10, f"{subject.name}: only {switching} steps were within the switch")
    print(f"{subject.name}: whole after each of {step - 1} steps, {switching} within the switch")


def full(subject, shim):
    refusals = 0
    for step in itertools.count(1):
        subject.reset()
        if subject.ending(LD_PRELOAD=shim, FULL_AT=str(step)) is None:
            break
        said = subject.node.last_words()
        expect("No space left" in said, f"{subject.name}, write {step}: {said}")
        if "cannot convert" in said:
            refusals += 1
            subject.expect_old(f"full at write {step}")
        subject.expect_whole(f"full at write {step}")
    expect(refusals > 3, f"{subject.name}: only {refusals} writes were within the conversion")
    print(
        f"{subject.name}: whole after each of {step - 1} writes, {refusals} within the conversion"
    )


def library(top, program, shim):
    folder = top / "library"

    def show(**variables):
        words = [program, "show", folder, str(library_port("aa8bf2e"))]
        return subprocess.run(
            words, env=environment(**variables), capture_output=True, text=True, timeout=300
        )

    def reset():
        shutil.rmtree(folder, ignore_errors=True)
        unpack("aa8bf2e", "library", folder)

    reset()
    reference = show().stdout
    expect(reference.count(":14;") == 3, f"node 2 holds {reference}")
    for fault in ("KILL_AT", "FULL_AT"):
        for step in itertools.count(1):
            reset()
            first = show(LD_PRELOAD=shim, **{fault: str(step)})
            is_met = first.returncode == -signal.SIGKILL or "No space left" in first.stderr
            expect(is_met, f"{fault}={step}: exit code {first.returncode}: {first.stderr}")
            second = show()
            expect(second.stdout == reference, f"{fault}={step}: {second.stdout}{second.stderr}")
            expect_tidy(folder / "node-2")
            if "converted " in first.stderr:
                break
        expect(step > 10, f"{fault}: only {step} steps")
        print(f"the library: whole after each of {step} steps of {fault}")


def overwritten(at, new):
    return lambda old: old[:at] + new + old[at + len(new):]


def with_long_record(wal):
    """The first record that begins in the last block claims to go on beyond the end of the file."""
    at = len(wal) // 32768 * 32768
    at += 7 + int.from_bytes(wal[at + 4:at + 6], "little")
    return overwritten(at + 4, (32768 - at % 32768 - 7).to_bytes(2, "little"))(wal)


def damage(memory, rocksdb):
    for subject, pattern, change, code, words in [
        (memory, "snapshots/*.snap", overwritten(100_000, b"rot"), 74, "checksum mismatch"),
        (memory, "snapshots/*.snap", None, 66, "no snapshot"),
        (memory, "log/*.log", overwritten(100_000, b"rot"), 74, "rotted"),
        # These three look like a torn end if later records, which have no mark, are not seen.
        (memory, "log/*.log", overwritten(512 * 700, bytes(512)), 74, "rotted"),
        (memory, "log/*.log", overwritten(0, bytes(512)), 74, "rotted"),
        (memory, "log/*.log", with_long_record, 74, "rotted"),
        (memory, "identity", overwritten(20, b"rot"), 74, "checksum mismatch"),
        (rocksdb, "kv/db-*/000011.sst", overwritten(50_000, b"rot"), 74, "checksum mismatch"),
        (rocksdb, "kv/db-*/000011.sst", None, 66, "000011."),
        (rocksdb, "kv/ACTIVE", None, 66, "ACTIVE is missing"),
        (rocksdb, "kv/ACTIVE", overwritten(0, b"rot"), 74, "ACTIVE is not as"),
    ]:
        subject.reset()
        path = next(subject.data.glob(pattern))
        sound = path.read_bytes()
        path.write_bytes(change(sound)) if change else path.unlink()
        ending, said = subject.ending(), subject.node.last_words()
        expect(ending == code and words in said, f"{pattern}: exit code {ending}: {said}")
        expect(not change or path.read_bytes() == change(sound), f"{pattern} was changed")
        path.write_bytes(sound)
        subject.expect_old(f"{pattern} damaged")
        subject.expect_whole(f"{pattern} repaired")

    rocksdb.reset()
    for name in ("log", "snapshots", "kv"):
        disk = (rocksdb.data / name).rename(rocksdb.data.with_name(f"disk-of-{name}"))
        (disk / "lost+found").mkdir()
        (rocksdb.data / name).symlink_to(disk)
    rocksdb.expect_whole("with folders on other disks")
    for name in ("log", "snapshots", "kv"):
        folder = rocksdb.data / name
        expect(
            folder.is_symlink() and (folder / "lost+found").is_dir(), f"{name} has left its disk"
        )

    memory.reset()
    shutil.rmtree(memory.data)
    unpack("aa8bf2e", "library", memory.data.parent)
    ending, said = memory.ending(), memory.node.last_words()
    expect(ending == 74 and "not as kvserver wrote it" in said, f"another program's data: {said}")


def offline(subject):
    number, (_, _, last, keys, _) = subject.node.number, subject.reference
    first = subject.expected["nodes"][number - 1].get("first_index")
    code, said = subject.offline("inspect")
    expect(code == 0 and "nothing is wrong" in said, said)
    if first:
        expect(f"entries {first} to {last}" in said and "written by release aa8bf2e" in said, said)
    expect(subject.offline("recover", f"--keep={number}")[0] == 2, "recover did not ask")
    expect(files_of(subject.data) == subject.old_files, "inspect has changed files")
    for lost in ([], ["identity"]):
        subject.reset()
        for name in lost:
            (subject.data / name).unlink()
        code, said = subject.offline("recover", f"--keep={number}", "--yes")
        expect(code == 0, said)
        wait_ready([subject.node.start()], 120)
        if first:
            check_keys(subject.node, subject.expected)
        else:  # It has missed the last writes.
            expect(subject.node.status()["keys"] == keys, f"{subject.name} has lost keys")
        subject.node.stop()
        code, said = subject.offline("inspect")
        expect(code == 0 and "aa8bf2e" not in said, said)


def main(top, part, program, *more):
    if part == "library":
        return library(top, program, *more)
    chosen = SUBJECTS[:2] if part in ("damage", "full") else SUBJECTS
    subjects = [Subject(program, top, *subject) for subject in chosen]
    if part == "damage":
        return damage(*subjects)
    check = {"crash": crash, "full": full, "offline": offline}[part]
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        try:
            list(pool.map(lambda subject: check(subject, *more), subjects))
        finally:
            end_processes(top)


def folder_in_memory():
    """A kill keeps what the kernel has cached, so waiting for a disk's syncs would show nothing."""
    has_room = os.access("/dev/shm", os.W_OK) and shutil.disk_usage("/dev/shm").free > 2 << 30
    return "/dev/shm" if has_room else None


if __name__ == "__main__":
    with scratch(folder_in_memory()) as temporary:
        sys.exit(main(temporary, *sys.argv[1:]) if len(sys.argv) > 2 else __doc__)
