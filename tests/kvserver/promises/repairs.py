#!/usr/bin/env -S python3 -B
"""What a split, a replacement and a restart must not lose: the right data, a hold, freshness."""
import json
import sys

from cases import put, run, wait_compacted
from rig.checks import PATIENCE, expect
from rig.node import wait_voters

RIGHT, WRONG = b"the right value", b"the wrong value"


def value_at(node):
    return node.ask("GET", "/v1/kv/key").body


def compare(cluster, node):
    """The first result for which every running node has given a digest."""
    down = [other.number for other in cluster.nodes if not other.must_run]
    result = {}

    def is_complete():
        result.clear()
        result.update(node.ask("POST", "/v1/cluster/compare").json())
        return result.get("absent") == down

    cluster.wait(is_complete, "all running nodes are compared")
    return result


def trust(asked, node):
    return asked.ask("POST", "/v1/cluster/trust?timeout=50s", json.dumps({"id": node.number}))


def copied_mistake(cluster):
    """The leader has a wrong value, and a node that was away gets its snapshot."""
    wrong, right, away = cluster.nodes
    # Only a store in memory has snapshots to edit. An empty store on disk then restores one.
    store, wrong.flags[0] = wrong.flags[0], "--store=memory"
    cluster.found()
    cluster.wait(lambda: right.status()["cluster_version"] >= 3, "the version is raised")
    expect(trust(right, right).status == 409, "a node is trusted without a split")
    away.stop()
    put(right, "key", RIGHT)
    wait_compacted(cluster, wrong, right.status()["last_index"] + 1)
    wrong.stop()
    wrong.falsify_snapshots(RIGHT, WRONG)
    if store != wrong.flags[0]:
        (wrong.data / "kv").mkdir()
        wrong.flags[0] = store
    wrong.start()
    cluster.hand_over(wrong)
    expect(compare(cluster, right)["verdict"] == "split", "two nodes that differ are no split")
    refused = trust(right, away)
    expect(refused.status == 409, f"trust in a node that is down gets {refused}")

    away.start()
    cluster.wait_ready()
    result = compare(cluster, right)
    expect(result["verdict"] == "split" and result.get("copies") == [3], f"with a copy: {result}")
    right.stop(kill=True)
    right.start()
    cluster.wait_ready()
    expect(right.status()["comparison"]["verdict"] == "split", "a restart ends the split")
    expect((value_at(right), value_at(wrong)) == (RIGHT, WRONG), "a state was overwritten")

    settled = trust(right, right)
    expect(settled.status == 200 and wrong.number in settled.json()["differing"], f"{settled}")
    cluster.wait(lambda: all(value_at(node) == RIGHT for node in cluster.nodes), "the others heal")
    expect(compare(cluster, right)["verdict"] == "equal", "the split lasts")
    expect(right.metric("raft_healings_total") == 0, "the trusted node was overwritten")
    expect(any(wrong.data.rglob("*.damaged")), "the replaced state is not kept")


def replaced_holder(cluster):
    """While the only node that holds the version is replaced, it is no member for a moment."""
    holder, other, _ = cluster.nodes
    holder.flags.append("--hold-version=4")
    cluster.found()
    for _ in range(2):
        # Only a leader that has heard of the hold keeps it for a removed member.
        cluster.hand_over(other)
        cluster.wait(lambda: "node 1 holds" in other.status().get("version_waits_for", ""),
                     "the leader knows the hold")
        holder.stop()
        (holder.data / "identity").write_text("damage\n")
        ended = holder.command("replace", "--then-exit", *holder.all_flags(),
                               *cluster.join_flags(holder), seconds=PATIENCE)
        expect(ended.returncode == 0, f"replace fails: {ended.stderr}")
        holder.start()
        wait_voters(cluster.nodes, PATIENCE)
        expect(other.status()["cluster_version"] == 4, "the replacement has raised the version")


def stale_after_restart(cluster):
    """A node without peers learns nothing new, so its first answer must also be its last."""
    cluster.found()
    node = cluster.leader()
    filler = [{"op": "put", "key": f"filler/{number}", "value": "x"} for number in range(127)]
    for number in range(200):
        batch = [*filler, {"op": "put", "key": "key", "value": str(number)}]
        node.ask("POST", "/v1/batch", json.dumps(batch))
    for each in cluster.nodes:
        each.stop(kill=True)
    answers = []

    def read():
        reply = node.ask("GET", "/v1/kv/key?consistency=stale")
        if reply.status < 500:
            answers.append((reply.status, reply.body))
        return reply.status < 500

    node.start()
    cluster.wait(read, "it answers")
    cluster.wait(lambda: node.status()["applied"] == node.status()["commit"], "it has replayed")
    cluster.wait(read, "it answers again")
    expect(answers[0] == answers[1] and answers[1][0] == 200, f"it has answered {answers}")


CASES = {
    copied_mistake: ["--snapshot-log-bytes=64KiB"],
    replaced_holder: [],
    stale_after_restart: [],
}

if __name__ == "__main__":
    sys.exit(run(__doc__, CASES))
