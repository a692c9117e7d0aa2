"""Catches a lag that the leader only guesses: after an election, a restore or a restart."""
import re

from cases import run
from rig.checks import PATIENCE, expect, wait_for
from rig.cluster import Cluster
from rig.node import Node

WRITES = 100


def lags_at(node: Node) -> dict[int, list[float]]:
    """Each lag that the node presents as known, in its two documents and its metrics, by peer."""
    lags: dict[int, list[float]] = {}
    for row in node.status()["peers"] + node.ask("GET", "/v1/cluster").json()["members"]:
        if "lag" in row and row.get("answered", True):
            lags.setdefault(row["id"], []).append(row["lag"])
    page = node.ask("GET", "/metrics").body.decode()
    for peer, lag in re.findall(r'^raft_peer_lag_entries{peer="(\d+)"} (\S+)', page, re.M):
        lags.setdefault(int(peer), []).append(float(lag))
    return lags


def fill(cluster: Cluster) -> None:
    for number in range(WRITES):
        cluster.wait(lambda: cluster.nodes[0].ask("PUT", f"/v1/kv/{number}", "x").status < 300,
                     "a write")


def test_a_new_leader_shows_no_lag_of_a_dead_member(node: Node) -> None:
    with Cluster(node.binary, node.folder, ["--election-timeout=1s"]) as cluster:
        cluster.found()
        fill(cluster)
        dead = cluster.leader()
        dead.stop(kill=True)
        living = cluster.others(dead)

        def is_reported() -> bool:
            leader = cluster.leadership(living)[0]
            lags = lags_at(leader)
            expect(dead.number not in lags, f"the dead member has the lags {lags}")
            page = leader.ask("GET", "/metrics").body.decode()
            peer = f'{{peer="{dead.number}"'
            for name in ("raft_peer_contact_seconds", "raft_peer_round_trip_seconds"):
                expect(name + peer not in page, f"the dead member has {name}")
            rows = [row for row in leader.status()["peers"] if row["id"] == dead.number]
            return (len(lags) == 2 and f'raft_member_health{peer},state="silent"}} 1' in page
                    and f"raft_peer_answered{peer}}} 0" in page
                    and any(row["lag"] >= 0 and row["last_contact_ms"] >= 0 for row in rows))

        wait_for(living, is_reported, "the leader reports a silent member", PATIENCE)
        dead.start()
        cluster.wait(lambda: lags_at(cluster.leader()).get(dead.number) == [0, 0, 0],
                     "the member has caught up")


def test_no_member_lags_by_the_indexes_that_a_restore_skips(node: Node) -> None:
    (node.folder / "old").mkdir()
    with Cluster(node.binary, node.folder / "old", size=1) as old:
        old.found()
        fill(old)
        (node.folder / "backup").write_bytes(old.nodes[0].ask("GET", "/v1/snapshot").body)
    with Cluster(node.binary, node.folder, ["--restore=backup"]) as cluster:
        members = "--members=" + ",".join(f"{each.number}={each.raft}" for each in cluster.nodes)
        for each in cluster.nodes:
            each.start(members)

        def has_all_lags() -> bool:
            views = [lags_at(each) for each in living]
            expect(all(max(lags) < WRITES for view in views for lags in view.values()), views)
            known = ([len(lags) for lags in view.values()].count(3) for view in views)
            return len(living) - 1 in known

        living = cluster.nodes
        wait_for(living, has_all_lags, "a leader knows the lag of both peers", PATIENCE)
        leader = cluster.leader()
        leader.stop(kill=True)
        living = cluster.others(leader)
        wait_for(living, has_all_lags, "the next leader knows the lag of its peer", PATIENCE)


run(globals())
