#!/usr/bin/env -S python3 -B
"""mixed.py KVSERVER LAST_KVSERVER STORE: changes the members of a cluster of two releases.

The clients of rolling.py work, and none may fail, while a node's disk is replaced, that node moves
to other ports, and a dead node is removed and gets a successor. The leader has the other release
than the nodes that join or move: the earlier one with the store memory, and today's with rocksdb.
"""
import shutil
import sys

from rig.checks import expect, wait_for
from rig.node import Node, wait_ready, wait_voters
from rig.ports import take_ports
from rolling import PATIENCE, Load, Rolling, main


def members_of(node):
    members = node.ask("GET", "/v1/cluster").json()["members"]
    return {member["id"]: (member["http"], member["raft"]) for member in members}


class Mixed(Rolling):
    def replace_disk(self, node, join):
        with self.load.without(node):
            node.stop(kill=True)
            shutil.rmtree(node.data)
            self.load.go_on(50)
            ended = node.command("replace", "--then-exit", *node.all_flags(), *self.flags, join)
            expect(ended.returncode == 0, f"replace fails: {ended.stderr}")
            node.start(*self.flags)
            wait_voters(self.nodes, PATIENCE)

    def move(self, node):
        moved = Node(node.binary, self.folder, node.number, take_ports(2)[0])
        with self.load.without(node, then=[moved]):
            expect(node.stop() == 0, f"{node} did not stop in order")
            self.load.go_on(50)
            self.take_place(node, moved.start(*self.flags))

    def replace_dead(self, node, successor, join):
        with self.load.without(node, then=[successor]):
            node.stop(kill=True)
            self.load.go_on(50)
            reply = self.nodes[0].ask("DELETE", f"/v1/cluster/members/{node.number}?timeout=60s")
            expect(reply.status == 204, f"the removal of a dead node gets {reply}")
            self.load.go_on(50)
            self.take_place(node, successor.start(*self.flags, join))

    def take_place(self, old, new):
        self.nodes[self.nodes.index(old)] = new
        wanted = {node.number: (node.http, node.raft) for node in self.nodes}
        wait_for(self.nodes, lambda: all(members_of(node) == wanted for node in self.nodes),
                 f"all nodes know the members {wanted}", PATIENCE)
        wait_voters(self.nodes, PATIENCE)

    def run(self):
        one, two, three = self.nodes
        first, second = self.old, self.new
        if "--store=rocksdb" in self.flags:
            first, second = second, first
        one.binary = three.binary = first
        two.binary = self.spare.binary = second
        join = f"--join={one.http}"
        # Alone and without the hold, today's release would raise the version at once.
        hold = [self.hold] * (first == self.new)
        wait_ready([one.start("--bootstrap", *self.flags, *hold)], PATIENCE)
        wait_voters([one, two.start(*self.flags, join), three.start(*self.flags, join)], PATIENCE)
        self.load = Load(self.nodes)
        self.load.go_on(50)
        self.replace_disk(two, join)
        self.load.go_on(50)
        self.move(two)
        self.load.go_on(50)
        self.replace_dead(three, self.spare, join)
        self.load.go_on(50)
        self.expect_same()
        print(4 * len(self.load.sums), "requests")


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:], kind=Mixed) if len(sys.argv) == 4 else __doc__)
