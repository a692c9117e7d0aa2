"""Catches a copied data directory that outvotes an acknowledged write, and a harmless move or
restart that stops an election."""
import os
import shutil
import subprocess
from pathlib import Path

from cases import expect_in, run, wait_logged
from rig.checks import PATIENCE, expect
from rig.cluster import Cluster
from rig.node import Node

IS_COPY = "the data directory is a copy"
WAITS = "the election waits for all voters, because the data directory of node 2 is a copy"


def copy(source: Path | str, target: Path) -> Path:
    subprocess.run(["cp", "-a", "--sparse=always", source, target], check=True)
    return target


def move_to_new_disk(node: Node) -> None:
    moved = copy(node.data, node.folder / "moved")
    shutil.rmtree(node.data)
    moved.rename(node.data)


def put(cluster: Cluster, node: Node, key: str) -> None:
    cluster.wait(lambda: node.ask("PUT", f"/v1/kv/{key}", "1").status in (200, 201), "a write")


def wait_caught_up(cluster: Cluster, *nodes: Node) -> None:
    cluster.wait(lambda: not any((node.data / "copied").exists() for node in nodes), "no marks")


def expect_election_without(cluster: Cluster, absent: Node) -> None:
    for node in cluster.nodes:
        node.stop()
    others = [node.start() for node in cluster.others(absent)]
    put(cluster, others[0], "later")


def test_nodes_move_one_by_one_or_all_at_once(one: Node) -> None:
    with Cluster(one.binary, one.folder) as cluster:
        cluster.found()
        put(cluster, cluster.nodes[0], "first")
        for movers in [[node] for node in cluster.nodes] + [cluster.nodes]:
            for node in movers:
                node.stop()
                move_to_new_disk(node)
            for node in movers:
                node.start()
            cluster.wait_ready()
            wait_caught_up(cluster, *movers)
        for node in cluster.nodes:
            expect(node.logged().count(IS_COPY) == 2, f"{node} has not noticed both moves")
        expect_election_without(cluster, cluster.nodes[0])
        expect(cluster.nodes[1].ask("GET", "/v1/kv/first").body == b"1", "the first key is lost")


def test_only_another_birth_time_makes_a_copy(one: Node) -> None:
    with Cluster(one.binary, one.folder) as cluster:
        cluster.found()
        first, second, third = cluster.nodes
        for node in cluster.nodes:
            node.stop()
        # Kubernetes does this for fsGroup. And a renamed directory is still the same.
        for path in [second.data, *second.data.rglob("*")]:
            os.chown(path, os.getuid(), os.getgid())
            path.chmod(path.stat().st_mode | 0o060)
        second.data.rename(one.folder / "renamed").rename(second.data)
        # An earlier release has recorded no birth time.
        (third.data / "log" / "birth").unlink()
        move_to_new_disk(third)
        expect_election_without(cluster, first)
        expect(IS_COPY not in second.logged() + third.logged(), "a node takes itself for a copy")


def expect_older_copy_to_lose_nothing(one: Node, overwrites: bool) -> None:
    with Cluster(one.binary, one.folder) as cluster:
        cluster.found()
        first, second, third = cluster.nodes
        second.stop()
        older = copy(second.data, one.folder / "older")
        second.start()
        cluster.wait_ready()
        third.stop()
        put(cluster, first, "paid")
        for node in (first, second):
            node.stop(kill=True)
        # A tool such as rsync deletes only what the copy lacks, and may write files in place.
        for path in sorted(second.data.rglob("*"), reverse=True):
            stays = overwrites and (older / path.relative_to(second.data)).exists()
            if not path.is_dir() and not stays:
                path.unlink()
        copy(f"{older}/.", second.data)
        for _ in range(2):
            for node in (second, third):
                node.stop(kill=True)
                node.start()
            for node in (second, third):
                wait_logged(node, WAITS, node.logged().count(WAITS) + 1)
        reply = third.ask("GET", "/v1/kv/paid?timeout=100ms")
        expect(reply.status == 503, reply)
        first.start()
        cluster.wait_ready()
        wait_caught_up(cluster, second)
        for node in cluster.nodes:
            expect(node.ask("GET", "/v1/kv/paid").body == b"1", f"{node} has lost the write")


def test_an_older_copy_loses_no_write(one: Node) -> None:
    expect_older_copy_to_lose_nothing(one, overwrites=False)


def test_nor_does_one_that_is_written_over_the_original(one: Node) -> None:
    expect_older_copy_to_lose_nothing(one, overwrites=True)


def test_the_advised_command_ends_the_wait(one: Node) -> None:
    with Cluster(one.binary, one.folder) as cluster:
        cluster.found()
        _, second, third = cluster.nodes
        for node in cluster.nodes:
            node.stop()
        move_to_new_disk(second)
        for node in (second, third):
            node.start()
        for node in (second, third):
            cluster.wait(lambda: WAITS in node.ask("GET", "/v1/status").body.decode(), "the status")
        wait_logged(third, WAITS)
        advice = third.logged().split(WAITS)[1].splitlines()[0]
        expect_in(advice, "run this in its directory: ")
        command = advice.split("directory: ")[1]
        subprocess.run(command, shell=True, cwd=second.data, check=True, timeout=PATIENCE)
        put(cluster, second, "later")
        expect_election_without(cluster, cluster.nodes[0])


run(globals())
