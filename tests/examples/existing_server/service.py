#!/usr/bin/env -S python3 -B
"""service.py PROGRAM: runs the example on three processes, with pipelined requests.

Catches an increment that a failover loses or doubles, replies out of order, a read that overtakes
a write or is overtaken by one, an unknown outcome that is reported as an error, a write that is
sent after its connection was closed, and a failed replica that looks like a clean stop.
"""
import shutil
import socket
import sys
import time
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


def no_request_fails_on_a_healthy_cluster(nodes):
    for node in nodes:
        replies = node.ask(*[f"add {node.name} 1 {HOUR}", f"get {node.name}"] * 100)
        wanted = [str(count) for count in range(1, 101) for _ in range(2)]
        expect(replies == wanted, f"{node} answers {replies}")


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
    with socket.create_connection((HOST, leader.port), PATIENCE) as connection:
        connection.sendall(f"nonsense\nadd lost 1 {HOUR}\n".encode())
        wait_for([leader], lambda: leader.ask("role") == ["follower"], "no leader", PATIENCE)
        # The second write's deadline ends so much later that a majority could return in between.
        time.sleep(10)
        connection.sendall(f"add late 10 {HOUR}\nrole\n".encode())
        connection.shutdown(socket.SHUT_WR)
        replies = connection.makefile().read().splitlines()
    # On a busy machine the leader may step down first. The outcome of the write is then known.
    is_refused = len(replies) == 4 and "there was no leader" in replies[1]
    expect(replies == ["error: unknown request"] or is_refused, f"without a majority: {replies}")
    for node in followers:
        node.launch(node.words)
    # This write follows all that the node still holds.
    replies = leader.ask(f"add late 1 {HOUR}")
    expect(replies == ["1"], f"a write took effect after the close: {replies}")


def exits_with_an_error_after_a_failure(nodes):
    *sound, lost = nodes
    expect(lost.ask("get late") == ["1"], f"{lost} has not caught up")
    expect(lost.stop() == 0, "SIGTERM does not end the node cleanly")
    shutil.rmtree(lost.folder / lost.name)
    code = lost.launch(lost.words, must_run=False).process.wait(PATIENCE)
    expect(code == 1, f"a node that has lost its directory exits with {code}")
    for node in sound:
        expect(node.stop() == 0, "SIGTERM does not end the node cleanly")


def main(program, folder):
    members = [f"{HOST}:{port}" for port in take_ports(3)]
    nodes = [Node(program, folder, number, members) for number in (1, 2, 3)]
    follower = leader_first(nodes)[1]
    replies = follower.ask("add brief 5 200", f"add {'k' * 250} 1 200", "expire", "add brief", "")
    expect(replies == ["5", "error: too long", "error: unknown request", "error: bad arguments",
                       "error: unknown request"], f"bad requests get {replies}")
    wait_for(nodes, lambda: follower.ask("get brief") == ["none"], "expiry when idle", PATIENCE)
    no_request_fails_on_a_healthy_cluster(nodes)
    for key in "abc":
        survives_the_leader(nodes, key)
    closes_at_an_unknown_outcome(nodes)
    exits_with_an_error_after_a_failure(nodes)


if __name__ == "__main__":
    try:
        with scratch() as place:
            main(str(Path(sys.argv[1]).resolve()), place)
    except Wrong as wrong:
        sys.exit(str(wrong))
