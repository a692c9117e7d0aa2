"""Catches a node that writes to a disk which is mounted after its start, or stops without cause."""
import contextlib
import os
import pathlib
import shutil
import signal
from typing import Iterator

from cases import expect_in, run, wait_logged, write
from rig.checks import PATIENCE, expect
from rig.mounts import enter_mount_namespace, mount, unmount
from rig.node import Node, wait_ready


def serve(node: Node, *flags: str) -> None:
    wait_ready([node.start("--bootstrap", *flags)], PATIENCE)


def fill_disk(node: Node, *flags: str) -> pathlib.Path:
    serve(node, *flags)
    expect(node.ask("PUT", "/v1/kv/name", "ann").status == 201, "the write fails")
    expect(node.stop() == 0, node.last_words())
    return node.data.rename(node.folder / "disk")


def files_of(disk: pathlib.Path) -> dict[pathlib.Path, int]:
    return {path: path.stat().st_ctime_ns for path in disk.rglob("*")}


@contextlib.contextmanager
def mounted_late(node: Node, disk: pathlib.Path) -> Iterator[None]:
    """After the block, the node must exit by itself, and then serve the disk's data."""
    before = files_of(disk)
    mount(disk, node.data)
    try:
        yield
        expect(node.process.wait(PATIENCE) == 1, node.ending())
        expect_in(node.last_words(), "identity now belongs to another data directory")
        expect(files_of(disk) == before, "the node has written to the disk")
        serve(node)
        expect(node.ask("GET", "/v1/kv/name").body == b"ann", "the data is lost")
    finally:
        node.stop(kill=True)
        unmount(node.data)


def test_a_late_disk_ends_the_node(node: Node) -> None:
    for store in ("--store=memory", "--store=rocksdb"):
        disk = fill_disk(node, store)
        serve(node, store)
        expect(node.ask("PUT", "/v1/kv/name", "bob").status == 201, "the disk was not hidden")
        with mounted_late(node, disk):
            pass
        shutil.rmtree(disk)
        shutil.rmtree(node.data)


def test_a_stop_just_after_the_mount_closes_no_store(node: Node) -> None:
    disk = fill_disk(node, "--store=rocksdb")
    serve(node, "--store=rocksdb")
    node.ask("PUT", "/v1/kv/name", "bob")
    node.process.send_signal(signal.SIGSTOP)
    with mounted_late(node, disk):
        node.process.terminate()
        node.process.send_signal(signal.SIGCONT)


def test_a_late_disk_ends_a_node_that_runs_on_an_old_copy(node: Node) -> None:
    serve(node)
    node.stop()
    shutil.copytree(node.data, node.folder / "copy")
    serve(node)
    node.stop()
    disk = fill_disk(node)
    (node.folder / "copy").rename(node.data)
    serve(node)
    with mounted_late(node, disk):
        pass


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
