#!/usr/bin/env -S python3 -B
"""KVSERVER SHIM: a node starts on a torn or rotten manifest, or its sync finds no space."""
import contextlib
import pathlib
import struct
import sys
from typing import Iterator

from rig.checks import PATIENCE, expect, run_cases
from rig.cluster import Cluster
from rig.node import Node, wait_ready
from rig.process import scratch

SECTOR = 512
VALUES = {f"key{number}": b"%d" % number * 20_000 for number in range(10)}
SHORT_LOG = "--snapshot-log-bytes=150KiB"


@contextlib.contextmanager
def founded(binary: str, *flags: str, size: int = 1) -> Iterator[Cluster]:
    flags = ("--store=rocksdb", *flags)
    with scratch() as folder, Cluster(binary, folder, flags, [sys.argv[2]], size=size) as cluster:
        cluster.found()
        yield cluster


def fill(cluster: Cluster, node: Node) -> None:
    for key, value in VALUES.items():
        cluster.wait(lambda: node.ask("PUT", f"/v1/kv/{key}", value).status < 300, f"PUT {key}")


def expect_values(cluster: Cluster, node: Node) -> None:
    wait_ready([node], PATIENCE)
    for key, value in VALUES.items():
        cluster.wait(lambda: node.ask("GET", f"/v1/kv/{key}").status != 503, f"GET {key}")
        expect(node.ask("GET", f"/v1/kv/{key}?consistency=stale").body == value, f"{key} is lost")


def expect_verdict(node: Node, verdict: str) -> None:
    before = files_of(node.data / "kv"), files_of(node.data / "log")
    output = node.command("inspect", str(node.data)).stdout
    expect(verdict in output, output)
    expect(before == (files_of(node.data / "kv"), files_of(node.data / "log")), "inspect writes")


def files_of(folder: pathlib.Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir() if path.name != "reserve"}


def manifest_of(folder: pathlib.Path) -> pathlib.Path:
    return folder / (folder / "CURRENT").read_text().strip()


def append_torn_record(manifest: pathlib.Path) -> None:
    """The record has reached the disk up to the end of a sector, and then reads as zeros."""
    kept = -(manifest.stat().st_size + 7) % SECTOR
    with manifest.open("ab") as file:
        file.write(struct.pack("<IHB", 1, kept + 128, 1) + b"x" * kept + bytes(128))


def fill_and_rot(cluster: Cluster, node: Node) -> bytes:
    """Zeroes the records of flushes whose entries have left the log. Returns the sound manifest."""
    manifest = manifest_of(node.data / "kv")
    listed = manifest.stat().st_size
    applied = node.status()["applied"]
    for _ in range(2):
        fill(cluster, node)
    cluster.wait(lambda: node.status()["first_index"] > applied + 1, "the log is compacted")
    node.stop()
    sound = manifest.read_bytes()
    manifest.write_bytes(sound[:listed].ljust(len(sound), b"\0"))
    return sound


def both_manifests_are_torn(binary: str) -> None:
    with founded(binary) as cluster:
        node = cluster.nodes[0]
        fill(cluster, node)
        node.stop(kill=True)
        for database in ("log", "kv"):
            append_torn_record(manifest_of(node.data / database))
        expect_verdict(node, "nothing is wrong")
        expect_values(cluster, node.start())
        expect(node.logged().count("the last record of") == 2, node.logged())


def the_only_copy_survives_a_rotten_record(binary: str) -> None:
    with founded(binary, SHORT_LOG) as cluster:
        node = cluster.nodes[0]
        sound = fill_and_rot(cluster, node)
        before = files_of(node.data / "kv")
        expect_verdict(node, "but the log begins at")
        expect(node.exit_code_of_start() == 66, node.ending())
        expect(files_of(node.data / "kv") == before, "a refused start has changed the store")
        manifest_of(node.data / "kv").write_bytes(sound)
        expect_values(cluster, node.start())


def a_member_heals_after_a_rotten_record(binary: str) -> None:
    with founded(binary, SHORT_LOG, size=3) as cluster:
        node = cluster.nodes[2]
        fill(cluster, node)
        expect_values(cluster, node)
        node.stop()  # This flush stays, so there is a state to keep.
        wait_ready([node.start()], PATIENCE)
        fill_and_rot(cluster, node)
        before = files_of(node.data / "kv")
        expect_values(cluster, node.start())
        expect(files_of(node.data / "kv.damaged") == before, "the store was not kept as it was")


def a_sync_finds_no_space(binary: str) -> None:
    with founded(binary) as cluster:
        node = cluster.nodes[0]
        fill(cluster, node)
        node.must_run = False
        with node.disk("thin"):
            with contextlib.suppress(OSError):
                expect(node.ask("PUT", "/v1/kv/late", "x").status >= 500, "a write succeeds")
            codes = [node.process.wait(PATIENCE), node.exit_code_of_start()]
        expect(codes == [74, 74], node.ending())
        expect(node.logged().count("add space") == 2, node.logged())
        expect(" replace " not in node.logged(), node.logged())
        expect_values(cluster, node.start())


if __name__ == "__main__":
    sys.exit(run_cases([both_manifests_are_torn, the_only_copy_survives_a_rotten_record,
                        a_member_heals_after_a_rotten_record, a_sync_finds_no_space],
                       sys.argv[1], only=sys.argv[3:]))
