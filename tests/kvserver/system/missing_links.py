#!/usr/bin/env -S python3 -B
"""KVSERVER KVCTL [CASE...]: transfers, joins and removals of the leader beside a missing link."""
import contextlib
import itertools
import json
import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from typing import Any

from rig.checks import PATIENCE, expect, run_cases, wait_for
from rig.cluster import Cluster
from rig.network import Network
from rig.node import Node, wait_voters
from rig.process import scratch

SERVER, KVCTL = sys.argv[1:3]
STEADY = "--election-timeout=5s", "--keep-slow-leader"
KEEPS_VOTE = "keeps its vote until one of the new voters"


@contextlib.contextmanager
def founded(size: int, *flags: str) -> Iterator[Cluster]:
    with scratch() as folder:
        with Cluster(SERVER, folder, [*STEADY, *flags], network=Network(), size=size) as cluster:
            cluster.found()
            yield cluster


def links(some: Sequence[Node], others: Sequence[Node]) -> list[tuple[int, int]]:
    pairs = [(a.number, b.number) for a, b in itertools.product(some, others) if a is not b]
    return pairs + [(b, a) for a, b in pairs]


def kvctl_status(nodes: Sequence[Node]) -> Any:
    urls = ",".join(node.http for node in nodes)
    done = subprocess.run([KVCTL, "status", "--json", f"--urls={urls}"], env={},
                          capture_output=True)
    return {**json.loads(done.stdout), "code": done.returncode}


def expect_warning(cluster: Cluster, *parts: str) -> None:
    cluster.wait(lambda: any(all(part in warning for part in parts)
                             for warning in kvctl_status(cluster.nodes)["warnings"]), str(parts))


def put(node: Node, key: str = "key", value: bytes = b"value") -> None:
    reply = node.ask("PUT", f"/v1/kv/{key}?timeout=60s", value, timeout=PATIENCE)
    expect(reply.status in (200, 201), f"a write on {node} gets {reply}")


def role(asked: Node, node: Node) -> str:
    members = asked.ask("GET", "/v1/cluster").json()["members"]
    return next((each["role"] for each in members if each["id"] == node.number), "")


def is_connected(node: Node, peer: Node) -> bool:
    return any(each["id"] == peer.number and each["connected"]
               for each in node.status()["connections"])


def expect_wait(cluster: Cluster, leader: Node) -> None:
    cluster.wait(lambda: KEEPS_VOTE in leader.status().get("change_waits_for", ""), "it waits")
    put(leader)


def expect_completion(leader: Node, voters: Sequence[Node]) -> None:
    expect(leader.process.wait(PATIENCE) == 78, leader.ending())
    wait_voters(voters, PATIENCE)
    put(voters[0])


def leader_stays_while_its_followers_are_apart(_: None) -> None:
    with founded(3) as cluster:
        leader = cluster.leader()
        one, two = followers = cluster.others(leader)
        # A held link keeps its connection open, and would also hold back the end of it.
        one.stop()
        cluster.wait(lambda: not is_connected(two, one), "the connection has ended")
        with cluster.network.holding(links(followers, followers)):
            one.start()
            cluster.wait(lambda: one.ask("GET", "/readyz").status == 200, "the follower is back")
            target = f"/v1/cluster/members/{leader.number}?timeout=2s"
            reply = leader.ask("DELETE", target)
            expect(reply.status == 504, f"the removal gets {reply}")
            for node in (leader, two):
                cluster.wait(lambda: KEEPS_VOTE in node.ask("DELETE", target).json()["detail"],
                             f"{node} gives the reason")
            expect_wait(cluster, leader)
            expect_warning(cluster, KEEPS_VOTE, f"node {one.number} does not hear node")
            cluster.wait(lambda: KEEPS_VOTE in leader.logged(), "the leader logs the reason")
            expect(leader.stop() == 0, "the waiting leader does not stop in order")
            leader.start()
            # A follower may be elected with this node's vote, and then completes the change.
        expect_completion(leader, followers)


def old_voters_stay_while_the_new_ones_are_apart(_: None) -> None:
    with founded(3) as cluster:
        leader = cluster.leader()
        new = [cluster.add() for _ in range(3)]
        with cluster.network.holding(links(new, new)):
            for node in new:
                node.start("--join=wait")
            wait_for(new, lambda: all(node.status() for node in new), "they listen", PATIENCE)
            voters = json.dumps([{"id": node.number, "http": node.http,
                                  "raft": node.flags[-1].partition("=")[2]} for node in new])

            def has_begun() -> bool:
                reply = leader.ask("PUT", "/v1/cluster/members?timeout=2s", voters)
                expect(reply.status in (409, 504), f"the replacement gets {reply}")
                return KEEPS_VOTE in reply.json()["detail"]

            cluster.wait(has_begun, "the change has begun")
            expect_wait(cluster, leader)
        expect_completion(leader, new)


def replacement_is_refused_while_the_new_voters_reach_only_the_leader(_: None) -> None:
    with founded(3) as cluster:
        leader = cluster.leader()
        old, followers = list(cluster.nodes), cluster.others(leader)
        new = [cluster.add() for _ in range(3)]
        voters = json.dumps([{"id": node.number, "http": node.http,
                              "raft": node.flags[-1].partition("=")[2]} for node in new])
        with cluster.network.holding(links(new, followers)):
            for node in new:
                node.start("--join=wait")
            wait_for(new, lambda: all(node.status() for node in new), "they listen", PATIENCE)

            def is_refused() -> bool:
                reply = leader.ask("PUT", "/v1/cluster/members?timeout=3s", voters)
                expect(reply.status in (409, 504), f"the replacement gets {reply}")
                return reply.status == 409 and "reaches no majority" in reply.json()["detail"]

            cluster.wait(is_refused, "the change is refused")
            expect(all(role(leader, node) in ("leader", "voter") for node in old),
                   "the voters have changed")
        reply = leader.ask("PUT", "/v1/cluster/members?timeout=60s", voters, timeout=PATIENCE)
        expect(reply.status == 204, f"with open links the replacement gets {reply}")
        expect_completion(leader, new)


def learner_that_reaches_only_the_leader_gets_no_vote(_: None) -> None:
    with founded(3) as cluster:
        leader = cluster.leader()
        followers, new = cluster.others(leader), cluster.add()
        with cluster.network.holding(links([new], followers)):
            new.start(f"--join={leader.http}", f"--join-timeout={PATIENCE}s")
            expect_warning(cluster, "node 4 stays a learner",
                           f"node 4 does not hear node {followers[0].number}")
            expect(role(leader, new) == "learner", "it was promoted")
        wait_voters(cluster.nodes, PATIENCE)


def transfer_succeeds_while_commits_stand_still(_: None) -> None:
    with founded(5, "--store=rocksdb", "--snapshot-log-bytes=1MiB") as cluster:
        leader = cluster.leader()
        sound, lagging, *others = cluster.others(leader)
        lagging.stop()
        last = leader.status()["last_index"]
        for key in range(12):
            put(leader, str(key), os.urandom(1_000_000))
        cluster.wait(lambda: leader.status()["first_index"] > last + 1, "the log is compacted")
        with cluster.network.refusing_dials_to(leader.number):
            lagging.start()
            cluster.wait(lambda: lagging.status()["leader"] == leader.number, "it follows")
            for node in others:
                node.stop(kill=True)
            reply = leader.ask("PUT", "/v1/kv/stuck?timeout=1s", b"")
            expect(reply.status == 504, f"a write without a majority gets {reply}")
            reply = leader.ask("POST", "/v1/cluster/leader?timeout=60s",
                               json.dumps({"to": sound.number}))
            expect(reply.status == 204, f"the transfer gets {reply}")
            put(sound)


def transfer_succeeds_at_a_leader_that_has_never_committed(_: None) -> None:
    with founded(5, "--snapshot-log-bytes=1MiB") as cluster:
        former = cluster.leader()
        lagging, other, leader, target = cluster.others(former)
        lagging.stop()
        last = former.status()["last_index"]
        while leader.status()["first_index"] <= last + 1:
            put(former, "filler", os.urandom(200_000))
        cluster.wait(lambda: leader.status()["last_index"] == former.status()["last_index"],
                     "the next leader has the whole log")
        with cluster.network.refusing_dials_to(leader.number):
            with cluster.network.holding(links([target], [lagging])):  # Only `leader` can win.
                for node in (other, former):
                    node.stop(kill=True)
                lagging.start()
                cluster.leadership([lagging, leader, target])
            reply = leader.ask("GET", "/v1/kv/filler?timeout=1s")
            expect(reply.status == 504, f"a read at the new leader gets {reply.status}")
            reply = leader.ask("POST", "/v1/cluster/leader?timeout=60s",
                               json.dumps({"to": target.number}))
            expect(reply.status == 204, f"the transfer gets {reply}")
            put(target)


def voter_with_a_small_limit_is_named(_: None) -> None:
    with founded(3, "--max-data=64MiB") as cluster:
        leader = cluster.leader()
        small = cluster.others(leader)[0]
        for key in range(3):
            put(leader, str(key), os.urandom(1_000_000))
        for limit, warning in (("32MiB", ""), ("0", ""), ("31MiB", "less than half of the leader"),
                               ("2MiB", "below the data size")):
            small.stop()
            small.flags = [flag for flag in small.flags if not flag.startswith("--max-data")]
            small.start(f"--max-data={limit}")
            cluster.wait(lambda: kvctl_status(cluster.nodes)["healthy"], "all are healthy")
            status = kvctl_status(cluster.nodes)
            found = [each for each in status["warnings"] if "--max-data" in each]
            expect(len(found) == bool(warning) and status["code"] == 0, f"{limit}: {status}")
            for each in found:
                expect(warning in each and each.startswith(f"node {small.number} "), each)


def full_cache_with_similar_limits_gets_no_such_warning(_: None) -> None:
    with founded(2, "--max-data=1MiB") as cluster:
        leader = cluster.leader()
        put(leader, "first", bytes(1_048_000))
        put(leader, "second", bytes(1_000))
        cluster.wait(lambda: all(node.status()["bytes"] > 1 << 20 for node in cluster.nodes),
                     "the data exceeds the limit")
        follower = cluster.others(leader)[0]
        follower.stop()
        follower.flags.remove("--max-data=1MiB")
        follower.start("--max-data=1000KiB")
        cluster.wait(lambda: all(node.status()["bytes"] > 1 << 20 for node in cluster.nodes),
                     "the follower is back")
        for asked in (cluster.nodes, [leader], [follower]):
            warnings = kvctl_status(asked)["warnings"]
            expect(not any("has a --max-data" in each for each in warnings), f"{warnings}")


CASES = [leader_stays_while_its_followers_are_apart, old_voters_stay_while_the_new_ones_are_apart,
         replacement_is_refused_while_the_new_voters_reach_only_the_leader,
         learner_that_reaches_only_the_leader_gets_no_vote,
         transfer_succeeds_while_commits_stand_still,
         transfer_succeeds_at_a_leader_that_has_never_committed, voter_with_a_small_limit_is_named,
         full_cache_with_similar_limits_gets_no_such_warning]

if __name__ == "__main__":
    sys.exit(run_cases(CASES, None, sys.argv[3:]))
