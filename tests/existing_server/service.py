#!/usr/bin/env -S python3 -B
"""service.py PROGRAM: runs the example on three processes, with pipelined requests.

Catches an increment that a failover loses or doubles, replies out of order, a read that overtakes
a write or is overtaken by one, and an unknown outcome that is reported as an error.
"""
import socket
import sys
from pathlib import Path

from rig.checks import PATIENCE, Wrong, expect, wait_for
from rig.ports import HOST, take_ports
from rig.process import Process, scratch

HOUR = 3_600_000


class Node(Process):
    def __init__(self, program, folder, number, members):
        super().__init__(folder, f"node-{number}")
        self.port = take_ports(1)[0]
        self.words = [program, str(self.port), str(number), *members]
        self.launch(self.words)

    def send(self, *requests):
        """Sends all requests at once on a new connection, and returns the file of the replies."""
        with socket.create_connection((HOST, self.port), PATIENCE) as connection:
            connection.sendall("".join(f"{request}\n" for request in requests).encode())
            connection.shutdown(socket.SHUT_WR)
            return connection.makefile()

    def ask(self, *requests):
        with self.send(*requests) as replies:
            return replies.read().splitlines()


def leader_first(nodes):
    leaders = []

    def has_one_leader():
        leaders[:] = [node for node in nodes if node.ask("role") == ["leader"]]
        return len(leaders) == 1

    wait_for(nodes, has_one_leader, "a leader", PATIENCE)
    return leaders + [node for node in nodes if node not in leaders]


def count_of(requests, replies):
    """Checks that each reply shows exactly the acknowledged increments up to its request."""
    expect(len(replies) == len(requests), f"{len(replies)} replies to {len(requests)} requests")
    count = 0
    for request, reply in zip(requests, replies):
        if not reply.startswith("error: "):
            count += request.startswith("add ")
            expect(reply == str(count or "none"), f"'{request}' gets {reply} at the count {count}")
    expect(count > len(requests) / 2, f"only {count} increments succeed")
    return count


def survives_the_leader(nodes, key):
    leader, *followers = leader_first(nodes)
    keys = [f"{key}{number}" for number in (1, 2)]
    requests = [([f"add {name} 1 {HOUR}"] * 49 + [f"get {name}"]) * 60 for name in keys]
    files = [node.send(*lines) for node, lines in zip(followers, requests)]
    heads = ["".join(file.readline() for _ in range(100)) for file in files]
    leader.stop(kill=True)
    counts = [str(count_of(lines, (head + file.read()).splitlines()))
              for lines, head, file in zip(requests, heads, files)]
    leader.launch(leader.words)
    for node in leader_first(nodes):
        found = node.ask(*(f"get {name}" for name in keys))
        expect(found == counts, f"{node} has {found}, and not {counts}")


def closes_at_an_unknown_outcome(nodes):
    leader, *followers = leader_first(nodes)
    for node in followers:
        node.stop(kill=True)
    replies = leader.ask("nonsense", f"add lost 1 {HOUR}", "role")
    # On a busy machine the leader may step down first. The outcome of the write is then known.
    is_refused = len(replies) == 3 and "there was no leader" in replies[1]
    expect(replies == ["error: unknown request"] or is_refused, f"without a majority: {replies}")
    expect(leader.stop() == 0, "SIGTERM does not end the node cleanly")


def main(program, folder):
    members = [f"{HOST}:{port}" for port in take_ports(3)]
    nodes = [Node(program, folder, number, members) for number in (1, 2, 3)]
    follower = leader_first(nodes)[1]
    replies = follower.ask("add brief 5 200", "expire", "add brief", "")
    expect(replies == ["5", "error: unknown request", "error: bad arguments",
                       "error: unknown request"], f"bad requests get {replies}")
    wait_for(nodes, lambda: follower.ask("get brief") == ["none"], "expiry when idle", PATIENCE)
    for key in "abc":
        survives_the_leader(nodes, key)
    closes_at_an_unknown_outcome(nodes)


if __name__ == "__main__":
    try:
        with scratch() as place:
            main(str(Path(sys.argv[1]).resolve()), place)
    except Wrong as wrong:
        sys.exit(str(wrong))
