"""Catches a cluster that begins on a disk which is not mounted, and a harmless start that is
refused for a line of /etc/fstab."""
import contextlib
import subprocess
import sys
from pathlib import Path
from typing import Iterator

from cases import expect_in, run
from rig.checks import PATIENCE, expect, skip
from rig.cluster import Cluster
from rig.mounts import enter_mount_namespace, mount, unmount
from rig.node import Node, wait_ready
from rig.ports import HOST, take_ports

FSTAB = Path("/etc/fstab")
USUAL = "# a comment\nUUID=1 / ext4 defaults 0 1\n/swap none swap sw 0 0\n\n"


@contextlib.contextmanager
def listed(node: Node, *points: Path | str) -> Iterator[None]:
    """The first of the points is in line 5."""
    lines = [f"/dev/x {str(point).replace(' ', chr(92) + '040')} ext4 nofail\n" for point in points]
    (node.folder / "fstab").write_text(USUAL + "".join(lines))
    subprocess.run(["mount", "--bind", node.folder / "fstab", FSTAB], check=True)
    try:
        yield
    finally:
        unmount(FSTAB)


@contextlib.contextmanager
def mounted(node: Node, point: Path) -> Iterator[None]:
    (node.folder / "disk").mkdir(0o700)
    mount(node.folder / "disk", point)
    try:
        yield
    finally:
        node.stop(kill=True)
        unmount(point)


def expect_start(node: Node) -> None:
    wait_ready([node.start("--bootstrap")], PATIENCE)
    expect(node.stop() == 0, node.ending())


def expect_refusal(node: Node, flag: str = "--bootstrap") -> None:
    expect(node.exit_code_of_start(flag) == 1, node.ending())
    expect_in(node.last_words(), "line 5 of /etc/fstab, which is not mounted")
    expect(not (node.data / "identity").exists(), "the node has written to the bare mount point")


def test_no_cluster_is_created_or_joined_before_the_mount(node: Node) -> None:
    with listed(node, f"{node.data}/"):
        expect_refusal(node)
        expect(not node.data.exists(), "the node has made the mount point")
        node.data.mkdir(0o700)
        expect_refusal(node)
        expect_refusal(node, f"--members=1={node.raft},2={HOST}:{take_ports(1)[0]}")
        with mounted(node, node.data):
            expect_start(node)


def test_each_folder_may_have_its_own_disk(node: Node) -> None:
    for name in ("log", "snapshots", "kv"):
        with listed(node, node.data / name):
            expect_refusal(node)


def test_a_link_may_lead_to_the_disk(node: Node) -> None:
    point = node.folder / "big disk"
    (point / "node").mkdir(0o700, parents=True)
    node.data.symlink_to("big disk/node")
    with listed(node, point):
        expect_refusal(node)


def test_a_replacement_removes_no_member_before_the_mount(node: Node) -> None:
    with Cluster(node.binary, node.folder) as cluster:
        cluster.found()
        first, _, third = cluster.nodes
        third.stop()
        third.data.rename(node.folder / "disk")
        with listed(node, third.data):
            done = third.command("replace", *third.all_flags(), f"--join={first.http}")
        expect_in(done.stderr, "is not replaced", "line 5 of /etc/fstab")
        expect(len(first.ask("GET", "/v1/cluster").json()["members"]) == 3, "it was removed")


def test_other_lines_do_not_matter(node: Node) -> None:
    with listed(node, f"{node.data}0", node.folder / "node", node.data / "other"):
        expect_start(node)


def test_nor_does_a_line_above_a_mounted_disk(node: Node) -> None:
    with listed(node, node.folder), mounted(node, node.data):
        expect_start(node)


def test_a_member_starts_whatever_is_listed(node: Node) -> None:
    expect_start(node)
    with listed(node, node.data):
        expect_start(node)


if not FSTAB.exists():
    sys.exit(skip("this system has no /etc/fstab to stand in for"))
enter_mount_namespace()
run(globals())
