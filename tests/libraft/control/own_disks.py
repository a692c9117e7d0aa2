"""own_disks.py RAFTCTL PROGRAM KVSERVER [CASE...]: runs each procedure on a node with many disks.

Catches two parts that disagree on whether a disk is empty. Each procedure must end with a node
that serves the data, and that still uses its disks.
"""
import contextlib
import os
import shutil
import sys

import operated_nodes
from operated_nodes import advice_in, must, until
from rig.checks import PATIENCE, expect, run_cases
from rig.cluster import Cluster
from rig.mounts import enter_mount_namespace, mount, unmount
from rig.node import wait_ready, wait_voters
from rig.process import scratch

FILES, FOLDERS = (".keep", "aquota.user", "aquota.group"), ("lost+found", ".snapshot")


class Disks:
    """Gives these folders of a data directory a disk each, with what a new volume holds."""

    def __init__(self, directory, names, are_mounted):
        self.directory, self.are_mounted = directory, are_mounted
        self.disks = {name: directory.with_name(f"{directory.name}-{name}") for name in names}
        directory.mkdir(0o700, exist_ok=True)
        for disk in (directory, *self.disks.values()):
            for name in FOLDERS:
                (disk / name).mkdir(parents=True)
            for name in FILES:
                (disk / name).touch()

    def __enter__(self):
        for name, disk in self.disks.items():
            point = self.directory / name
            mount(disk, point) if self.are_mounted else point.symlink_to(disk)
        return self

    def __exit__(self, *error):
        for name in self.disks:
            (unmount if self.are_mounted else os.unlink)(self.directory / name)

    def empty(self):
        """Leaves on each disk what the manual allows there."""
        kept = (*FILES, *FOLDERS, *self.disks, "reserve")
        for disk in (self.directory, *self.disks.values()):
            for path in list(disk.iterdir()):
                is_set_aside = disk != self.directory and path.name.startswith("replaced-")
                if not is_set_aside and path.name not in kept:
                    shutil.rmtree(path) if path.is_dir() else path.unlink()

    def check(self):
        for name, disk in self.disks.items():
            expect(disk.samefile(self.directory / name), f"{name} has left its disk")
            expect(all((disk / kept).exists() for kept in FILES + FOLDERS), f"{disk} lacks a file")


@contextlib.contextmanager
def kvservers(store, are_mounted):
    """Yields a cluster that has a key, its last node, and that node's disks."""
    names = ["log", "snapshots", *["kv"] * (store == "rocksdb")]
    with scratch() as folder, Cluster(sys.argv[3], folder, [f"--store={store}"]) as cluster:
        node = cluster.nodes[2]
        with Disks(node.data, names, are_mounted) as disks:
            cluster.found()
            cluster.wait(lambda: node.ask("PUT", "/v1/kv/name", "ann").status < 300, "a write")
            yield cluster, node, disks


def serves(node, disks):
    wait_ready([node], PATIENCE)
    until(lambda: node.ask("GET", "/v1/kv/name").body == b"ann", f"{node} has the key")
    disks.check()


def succeeds(node, *words):
    done = node.command(*words, seconds=PATIENCE)
    expect(done.returncode == 0, f"{done}")


def replace(cluster, node, disks):
    succeeds(node, "replace", "--then-exit", *node.all_flags(), *cluster.join_flags(node))
    node.start()
    wait_voters(cluster.nodes, PATIENCE)
    serves(node, disks)


def kvserver_replaces_recovers_and_restores(_):
    for store, are_mounted in (("memory", False), ("rocksdb", True), ("rocksdb", False)):
        with kvservers(store, are_mounted) as (cluster, node, disks):
            node.stop()
            replace(cluster, node, disks)
            (node.folder / "backup").write_bytes(node.ask("GET", "/v1/snapshot").body)
            for each in cluster.nodes:
                each.stop(kill=True)
            succeeds(node, "recover", f"--data={node.data}", "--keep=3", "--yes")
            serves(node.start(), disks)
            node.stop()
            disks.empty()
            serves(node.start("--bootstrap", "--restore=backup"), disks)


def kvserver_refuses_a_part_of_its_data_and_replaces_it(_):
    with kvservers("memory", True) as (cluster, node, disks):
        def is_refused(why):
            code = node.exit_code_of_start(*cluster.join_flags(node))
            expect(code == 66 and why in node.last_words(), node.ending())

        node.stop()
        unmount(node.data / "log")
        is_refused("is its disk mounted?")
        mount(disks.disks["log"], node.data / "log")
        (node.data / "identity").unlink()
        is_refused("identity is missing beside a log")
        replace(cluster, node, disks)

        node.stop()
        disks.empty()
        (node.data / "log/notes.txt").touch()
        is_refused("identity is missing beside a log")
        replace(cluster, node, disks)
        expect(list(node.data.glob("log/replaced-*/notes.txt")), "the file is not set aside")

        node.stop()
        disks.empty()
        replace(cluster, node, disks)


def raftctl_joins_recovers_and_restores(_):
    for are_mounted in (True, False):
        with scratch() as folder:
            nodes = []
            nodes += [operated_nodes.Node(folder, id, nodes) for id in (1, 2, 3)]
            with Disks(nodes[2].directory, ("log", "snapshots", "store"), are_mounted) as disks:
                follow_recipes(nodes, disks, folder / "backup")


def follow_recipes(nodes, disks, backup):
    one, _, three = nodes

    def counts_on(voters, count):
        three.run()
        three.has_voters(voters)
        three.answers("count", str(count))
        disks.check()

    for node in nodes[:2]:
        node.run()
    counts_on(3, 1)
    must("backup", three.directory, backup)
    three.stop(kill=True)
    disks.empty()
    one.answers("count", "2")
    must(*advice_in(must("remove", one.directory, 3), "join", DIRECTORY=three.directory))
    counts_on(3, 3)

    for node in nodes:
        node.stop(kill=True)
    must("recover", three.directory, "--id=3", "--yes")
    counts_on(1, 4)

    three.stop(kill=True)
    disks.empty()
    three.members = [three]
    must("restore", three.directory, backup)
    counts_on(1, 2)


if __name__ == "__main__":
    enter_mount_namespace()
    sys.exit(run_cases([kvserver_replaces_recovers_and_restores,
                        kvserver_refuses_a_part_of_its_data_and_replaces_it,
                        raftctl_joins_recovers_and_restores], None, sys.argv[4:]))
