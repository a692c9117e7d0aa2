"""Catches a node that writes to a disk which is mounted after its start, or stops without cause."""
import contextlib
import os
import pathlib
import shutil
import signal
import threading
from typing import Iterator

from cases import expect_in, run, wait_logged, write
from rig.checks import BROKEN_CONNECTION, PATIENCE, expect, wait_for
from rig.mounts import enter_mount_namespace, mount, unmount
from rig.node import Node, wait_ready
from rig.ports import HOST, take_ports


def serve(node: Node, *flags: str) -> None:
    wait_ready([node.start("--bootstrap", *flags)], PATIENCE)


def fill_disk(node: Node, *flags: str, part: str = "") -> pathlib.Path:
    serve(node, *flags)
    expect(node.ask("PUT", "/v1/kv/name", "ann").status == 201, "the write fails")
    expect(node.stop() == 0, node.last_words())
    return (node.data / part).rename(node.folder / "disk")


def files_of(disk: pathlib.Path) -> dict[pathlib.Path, int]:
    return {path: path.stat().st_ctime_ns for path in disk.rglob("*")}


@contextlib.contextmanager
def mounted_late(node: Node, disk: pathlib.Path, part: str = "") -> Iterator[None]:
    """After the block, the node must exit by itself, and then serve the disk's data."""
    before = files_of(disk)
    point = node.data / part
    mount(disk, point)
    try:
        yield
        expect(node.process.wait(PATIENCE) == 1, node.ending())
        expect_in(node.last_words(), str(point), "is now another directory")
        expect(files_of(disk) == before, "the node has written to the disk")
        serve(node)
        expect(node.ask("GET", "/v1/kv/name").body == b"ann", "the data is lost")
    finally:
        node.stop(kill=True)
        unmount(point)


def test_a_late_disk_ends_the_node(node: Node) -> None:
    for store in ("--store=memory", "--store=rocksdb"):
        disk = fill_disk(node, store)
        serve(node, store)
        expect(node.ask("PUT", "/v1/kv/name", "bob").status == 201, "the disk was not hidden")
        with mounted_late(node, disk):
            pass
        shutil.rmtree(disk)
        shutil.rmtree(node.data)


def test_a_late_disk_for_a_subfolder_ends_the_node(node: Node) -> None:
    for part, store in (("kv", "--store=rocksdb"), ("snapshots", "--store=memory")):
        disk = fill_disk(node, store, part=part)
        (node.data / part).mkdir()
        serve(node)
        with mounted_late(node, disk, part):
            pass
        shutil.rmtree(disk)
        shutil.rmtree(node.data)


def test_a_late_disk_gets_none_of_the_writes_under_way(node: Node) -> None:
    def write_until_the_exit() -> None:
        with contextlib.suppress(*BROKEN_CONNECTION):
            while node.ask("PUT", "/v1/kv/page", os.urandom(1_000_000)).status < 300:
                is_loaded.set()

    disk = fill_disk(node, "--store=rocksdb")
    serve(node, "--store=rocksdb", "--snapshot-log-bytes=1MiB")
    is_loaded = threading.Event()
    writers = [threading.Thread(target=write_until_the_exit, daemon=True) for _ in range(4)]
    for writer in writers:
        writer.start()
    expect(is_loaded.wait(PATIENCE), "no write succeeds")
    with mounted_late(node, disk):
        for writer in writers:
            writer.join(PATIENCE)


def test_a_late_disk_behind_a_link_ends_the_node(node: Node) -> None:
    disk, point = node.folder / "volume", node.folder / "mnt"
    disk.mkdir()
    fill_disk(node).rename(disk / "data")
    (point / "data").mkdir(parents=True)
    node.data.symlink_to(point / "data")
    serve(node)
    before = files_of(disk)
    mount(disk, point)
    try:
        expect(node.process.wait(PATIENCE) == 1, node.ending())
        expect(files_of(disk) == before, "the node has written to the disk")
    finally:
        unmount(point)


def test_a_late_disk_ends_a_node_that_looks_for_its_cluster(node: Node) -> None:
    disk = fill_disk(node)
    node.start(f"--join={HOST}:{take_ports(1)[0]}", f"--join-timeout={2 * PATIENCE}s")
    wait_for([node], lambda: node.ask("GET", "/readyz").status == 503, "it answers", PATIENCE)
    with mounted_late(node, disk):
        pass


def test_a_stop_just_after_the_mount_writes_nothing_to_the_disk(node: Node) -> None:
    disk = fill_disk(node, "--store=rocksdb")
    serve(node, "--store=rocksdb")
    node.ask("PUT", "/v1/kv/name", "bob")
    before = files_of(disk)
    node.process.send_signal(signal.SIGSTOP)
    mount(disk, node.data)
    try:
        node.process.terminate()
        node.process.send_signal(signal.SIGCONT)
        expect(node.process.wait(PATIENCE) == 1, node.ending())
        expect(files_of(disk) == before, "the node has written to the disk")
    finally:
        unmount(node.data)


def test_a_late_disk_ends_a_node_that_runs_on_an_old_copy(node: Node) -> None:
    serve(node)
    node.stop()
    # The node then has the same identity and boot number as the disk.
    shutil.copytree(node.data, node.folder / "copy")
    disk = fill_disk(node)
    (node.folder / "copy").rename(node.data)
    serve(node)
    with mounted_late(node, disk):
        pass


def test_files_that_are_copied_into_the_directory_end_the_node(node: Node) -> None:
    for store in ("--store=memory", "--store=rocksdb"):
        disk = fill_disk(node, store)
        serve(node, store, "--max-data=1GiB")
        # A new leader soon writes that limit to its log. After the copy, this would damage the log.
        wait_for([node], lambda: node.status()["bytes_max"] != 0, "the limit is set", PATIENCE)
        node.ask("PUT", "/v1/kv/name", "bob")
        node.process.send_signal(signal.SIGSTOP)
        shutil.copytree(disk, node.data, dirs_exist_ok=True)
        node.process.send_signal(signal.SIGCONT)
        expect(node.process.wait(PATIENCE) == 1, node.ending())
        expect_in(node.last_words(), "has the files of another data directory")
        serve(node)
        expect(node.ask("GET", "/v1/kv/name").body == b"ann", "the copy is lost")
        node.stop()
        shutil.rmtree(disk)
        shutil.rmtree(node.data)


def test_a_mount_of_the_same_directory_ends_no_node(node: Node) -> None:
    write(node, "conf", "")
    serve(node, "--store=rocksdb", "--config=conf")
    mount(node.data, node.data)
    try:
        write(node, "conf", "unknown = 1\n")
        wait_logged(node, "would fail")  # That watch is slower than the one of the folders.
        expect(node.ask("PUT", "/v1/kv/name", "ann").status == 201, "the write fails")
        expect(node.stop() == 0, node.last_words())
    finally:
        unmount(node.data)


def test_a_lost_or_damaged_identity_ends_no_node(node: Node) -> None:
    foreign = (fill_disk(node) / "identity").read_bytes()
    identity, draft = node.data / "identity", node.folder / "draft"
    serve(node)
    node.stop()
    saved = identity.read_bytes()
    write(node, "conf", "")
    serve(node, "--config=conf")
    own = identity.read_bytes()
    flipped = own[:20] + bytes([own[20] ^ 1]) + own[21:]
    changes = [lambda content=content: draft.write_bytes(content)
               for content in (own, saved, flipped, foreign[:-1], b"")]
    for count, change in enumerate([*changes, lambda: os.mkfifo(draft)], 1):
        change()
        draft.replace(identity)
        # A bad setting is reported by a slower watch, so the node has seen the identity by then.
        write(node, "conf", f"unknown-{count} = 1\n")
        wait_logged(node, f"unknown-{count}")
    write(node, "conf", "")
    identity.unlink()
    wait_logged(node, "identity is missing")
    expect(node.ask("PUT", "/v1/kv/name", "ann").status == 201, "the write fails")
    expect(node.stop() == 0, node.last_words())


enter_mount_namespace()
run(globals())
