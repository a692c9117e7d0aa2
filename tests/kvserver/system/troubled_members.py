#!/usr/bin/env -S python3 -B
"""KVSERVER KVCTL SHIM [CASE...]: members that run, but lack space or cannot be dialled."""
import contextlib
import json
import os
import shutil
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from rig.checks import PATIENCE, expect, run_cases, wait_for
from rig.cluster import Cluster
from rig.node import wait_ready, wait_voters
from rig.ports import HOST
from rig.process import scratch

MIB = 1 << 20
VALUE = os.urandom(1_000_000)
ON_DISK, SHORT_LOG = "--store=rocksdb", "--snapshot-log-bytes=1MiB"
STEADY = "--election-timeout=5s", "--keep-slow-leader"


class Programs:
    def __init__(self, server, kvctl, shim):
        self.server, self.kvctl, self.shim = server, kvctl, shim

    @contextlib.contextmanager
    def cluster(self, size, *flags):
        """Yields a cluster whose nodes have not been started."""
        with scratch() as folder:
            with Cluster(self.server, folder, flags, [self.shim], size=size) as cluster:
                yield cluster

    def status(self, nodes):
        urls = ",".join(f"http://{node.http}" for node in nodes)
        words = [self.kvctl, "status", "--json", f"--urls={urls}"]
        return json.loads(subprocess.run(words, env={}, capture_output=True).stdout)

    def replace(self, asked, old, new, seconds=PATIENCE):
        words = (f"members replace {old.number} {new.number} {new.raft} {new.http} "
                 f"--urls=http://{asked.http} --timeout={seconds}s")
        return subprocess.run([self.kvctl, *words.split()], env={}, capture_output=True, text=True)


def until_status(node, method, target, wanted, body=None, meanwhile=()):
    """Repeats a request. Beside an election's statuses, only those of `meanwhile` may come."""
    replies = []

    def is_answered():
        replies[:] = [node.ask(method, target, body)]
        expect(replies[0].status in (*wanted, *meanwhile, 503, 504), f"{target} gets {replies[0]}")
        return replies[0].status in wanted

    wait_for([node], is_answered, f"{method} {target} gets {wanted}", PATIENCE)
    return replies[0]


def put(node, key, value=VALUE, meanwhile=()):
    until_status(node, "PUT", f"/v1/kv/{key}", (200, 201), value, meanwhile)


def fill(node):
    """Writes until the node refuses, and returns the keys that it has accepted."""
    keys = []
    for key in range(200):
        if until_status(node, "PUT", f"/v1/kv/{key}", (200, 201, 507), VALUE).status == 507:
            return keys
        keys.append(key)
        time.sleep(0.03)  # A node looks at its disks once a second.
    expect(False, "no write is refused")


def set_free(node, mib):
    (node.switches / "free").write_text(str(mib))


def member(asked, node):
    """What one node knows of another. Empty if that is no member."""
    members = asked.ask("GET", "/v1/cluster").json()["members"]
    return next((each for each in members if each["id"] == node.number), {})


def write_past(cluster, writer, absent):
    """Stops a node, and writes 12 MB. The other nodes then compact the entries that it lacks."""
    absent.stop()
    last = writer.status()["last_index"]
    for key in range(12):
        put(writer, key)
    cluster.wait(lambda: all(node.status()["first_index"] > last + 1
                             for node in cluster.others(absent)), "the logs are compacted")


def expect_refused_removal(asked, removed, reason):
    def is_refused():
        reply = until_status(asked, "DELETE", f"/v1/cluster/members/{removed.number}", (409,))
        return reason in reply.json()["detail"]

    wait_for([asked], is_refused, f"the removal is refused with: {reason}", PATIENCE)


def remove(asked, node):
    until_status(asked, "DELETE", f"/v1/cluster/members/{node.number}", (204, 404), None, (409,))


def store_has_a_margin_on_its_own_disk(programs):
    with programs.cluster(1, ON_DISK) as cluster:
        cluster.found()
        [node] = cluster.nodes
        with node.disk("small-store"):
            keys = fill(node)
            expect(node.status()["disk"]["free_bytes"] < 256 * MIB, "the status hides the disk")
            expect(node.metric("kv_disk_free_bytes") < 256 * MIB, "the metrics hide the disk")
            cluster.wait(lambda: f"disk of {node.data.resolve()}/kv" in node.logged(),
                         "the log names the disk")
            until_status(node, "GET", "/v1/kv/0", (200,))
            for key in keys:
                until_status(node, "DELETE", f"/v1/kv/{key}", (204, 404))
            put(node, "again", meanwhile=(507,))


def store_that_meets_a_quota_gets_the_reserve(programs):
    with programs.cluster(1, ON_DISK) as cluster:
        cluster.found()
        [node] = cluster.nodes
        with node.disk("store-quota"):
            fill(node)
            cluster.wait(lambda: not (node.data / "log/reserve").exists(), "the reserve goes")
            until_status(node, "DELETE", "/v1/kv/0", (204, 404))
            until_status(node, "GET", "/v1/kv/1", (200,), meanwhile=(507,))
            until_status(node, "PUT", "/v1/kv/more", (507,), VALUE)
        put(node, "again", meanwhile=(507,))


def follower_without_room_is_named_and_needed(programs):
    with programs.cluster(3, ON_DISK, SHORT_LOG) as cluster:
        cluster.found()
        first, second, cramped = cluster.nodes
        write_past(cluster, first, cramped)
        set_free(cramped, 270)  # Enough for the log, but not for the snapshot.
        cramped.start()
        trouble = "node 3 needs a snapshot, but has no room for it"
        cluster.wait(lambda: trouble in programs.status(cluster.nodes)["problems"], trouble)
        cluster.wait(lambda: trouble in first.logged() + second.logged(), "the leader logs that")
        expect_refused_removal(first, second, "node 3")
        put(first, "more", b"")
        set_free(cramped, 1000)
        cluster.wait(lambda: programs.status(cluster.nodes)["healthy"], "the follower catches up")


def last_sound_member_stays(programs):
    with programs.cluster(2, ON_DISK, SHORT_LOG) as cluster:
        cluster.found()
        sound, damaged = cluster.nodes
        for key in range(12):
            put(sound, key)
        cluster.wait(lambda: damaged.status()["first_index"] > 10, "the log is compacted")
        damaged.stop()
        shutil.rmtree(damaged.data / "kv")
        (damaged.data / "kv").mkdir()
        set_free(damaged, 270)
        damaged.start()
        cluster.wait(lambda: member(sound, damaged).get("health") == "healing", "the node heals")
        expect_refused_removal(sound, sound, "node 2 is healing")
        set_free(damaged, 1000)
        expect(until_status(damaged, "GET", "/v1/kv/0", (200,)).body == VALUE, "a value is wrong")


def stopped_voter_counts_as_down_at_once(programs):
    # The leader would take this long to notice a silence.
    with programs.cluster(3, "--election-timeout=5s") as cluster:
        cluster.found()
        leader = cluster.leader()
        stopped, other = cluster.others(leader)
        stopped.stop()
        cluster.wait(lambda: member(leader, stopped).get("health") == "silent", "it is missed")
        reply = leader.ask("DELETE", f"/v1/cluster/members/{other.number}")
        expect(reply.status == 409, f"the removal gets {reply}")
        voters = [{key: member(leader, node)[key] for key in ("id", "raft", "http")}
                  for node in (leader, stopped)]
        reply = leader.ask("PUT", "/v1/cluster/members", json.dumps(voters))
        expect(reply.status == 409, f"the new list of voters gets {reply}")
        put(leader, "more", b"")


def newcomer_without_room_gets_no_vote(programs):
    with programs.cluster(1) as cluster:
        cluster.found()
        first, small = cluster.nodes[0], cluster.add()
        set_free(small, 200)
        small.start(*cluster.join_flags(small))
        cluster.wait(lambda: member(first, small).get("health") == "storage_full", "it has joined")
        for key in range(10):
            put(first, key, b"")
            cluster.wait(lambda: member(first, small)["lag"] == 0, "it has caught up")
        expect(member(first, small)["role"] == "learner", "it was promoted")
        remove(first, small)


def start_waiting(node):
    node.start("--join=wait")
    wait_for([node], lambda: node.ask("GET", "/livez").status == 200, "it listens", PATIENCE)


def voter_stays_until_its_successor_has_caught_up(programs):
    with programs.cluster(3, ON_DISK, SHORT_LOG, *STEADY) as cluster:
        cluster.found()
        leader = cluster.leader()
        follower, old = cluster.others(leader)
        for key in range(12):
            put(leader, key)
        cluster.wait(lambda: leader.status()["first_index"] > 10, "the log is compacted")
        new = cluster.add()
        set_free(new, 270)  # Enough for the log, but not for the snapshot.
        start_waiting(new)
        for asked in (leader, follower):
            done = programs.replace(asked, old, new, seconds=5)
            expect(done.returncode == 7 and "node 4 " in done.stderr, done)
            expect([member(leader, node)["role"] for node in (old, new)] == ["voter", "learner"],
                   "the voters have changed")
        committed = leader.status()["commit"]
        set_free(new, 1000)
        done = programs.replace(follower, old, new)
        expect(done.returncode == 0, done)
        expect(new.status()["applied"] >= committed, "the successor lacks data")


def dead_voter_is_replaced_through_a_follower_under_load(programs):
    with programs.cluster(3, *STEADY) as cluster, ThreadPoolExecutor(4) as pool:
        cluster.found()
        leader, is_over = cluster.leader(), threading.Event()
        follower, dead = cluster.others(leader)
        dead.stop(kill=True)
        start_waiting(new := cluster.add())

        def keep_writing():
            while not is_over.is_set():
                put(leader, "key", b"value")

        writers = [pool.submit(keep_writing) for _ in range(4)]
        done = programs.replace(follower, dead, new)
        is_over.set()
        expect(done.returncode == 0, done)
        expect(not any(writer.exception() for writer in writers), "a write fails")
        wait_voters([leader, follower, new], PATIENCE)


def replace_short_disks(programs, store):
    """The steps of "Moving to larger disks" in docs/server/troubleshooting.md."""
    with programs.cluster(3, store, SHORT_LOG) as cluster:
        cluster.found()
        old = list(cluster.nodes)
        for key in range(12):
            put(old[0], key, VALUE[key:])
        cluster.wait(lambda: all(node.status()["first_index"] > 10 for node in old), "compaction")
        for node in old:
            set_free(node, 100)
        until_status(old[0], "PUT", "/v1/kv/probe", (507,), b"", (200, 201))
        new = [cluster.add() for _ in old]
        for node in new:
            node.start(*cluster.join_flags(node))
            if store == ON_DISK and node is new[0]:
                cluster.wait(lambda: "node 4 needs a snapshot" in str(programs.status(old)),
                             "the leader has no room for a snapshot")
                for each in old:
                    set_free(each, 200)  # Stands for the deletion of keys.
            cluster.wait(lambda: member(old[0], node).get("role") in ("voter", "leader"),
                         f"{node} votes")
        for node in old:
            remove(new[0], node)
        wait_voters(new, PATIENCE)
        put(new[0], "more", b"")
        for node in new:
            for key in range(12):
                reply = until_status(node, "GET", f"/v1/kv/{key}", (200,))
                expect(reply.body == VALUE[key:], f"{node} has a wrong value")


def larger_disks_replace_short_ones(programs):
    for store in ("--store=memory", ON_DISK):
        replace_short_disks(programs, store)


def member_that_cannot_be_dialled_is_named(programs):
    with programs.cluster(2) as cluster, socket.socket() as closed:
        hidden, other = cluster.nodes
        closed.bind((HOST, 0))
        listed = f"{HOST}:{closed.getsockname()[1]}"
        hidden.flags.append(f"--advertise-raft={listed}")
        for node in cluster.nodes:
            node.start(f"--members=1={listed},2={other.raft}")
        wait_ready(cluster.nodes, PATIENCE)
        warning = f"node 2 cannot dial node 1 at {listed}"
        cluster.wait(lambda: warning in str(programs.status(cluster.nodes)["warnings"]), warning)
        hidden.stop()
        hidden.flags.pop()
        hidden.start()
        cluster.wait(lambda: member(other, hidden)["raft"] == hidden.raft, "the address changes")
        cluster.wait(lambda: not programs.status(cluster.nodes)["warnings"], "the warning ends")


def failed_join_blames_no_address(programs):
    with programs.cluster(2) as cluster:
        cluster.found()
        first, second = cluster.nodes
        second.stop(kill=True)
        cluster.wait(lambda: first.status()["leader"] == 0, "the majority is lost")
        late = cluster.add()
        code = late.exit_code_of_start(f"--join={first.http}", "--join-timeout=1s")
        expect(code == 69 and "--advertise-raft" not in late.last_words(), late.ending())


CASES = [store_has_a_margin_on_its_own_disk, store_that_meets_a_quota_gets_the_reserve,
         follower_without_room_is_named_and_needed, last_sound_member_stays,
         stopped_voter_counts_as_down_at_once, newcomer_without_room_gets_no_vote,
         voter_stays_until_its_successor_has_caught_up,
         dead_voter_is_replaced_through_a_follower_under_load,
         larger_disks_replace_short_ones, member_that_cannot_be_dialled_is_named,
         failed_join_blames_no_address]

if __name__ == "__main__":
    sys.exit(run_cases(CASES, Programs(*sys.argv[1:4]), sys.argv[4:]))
