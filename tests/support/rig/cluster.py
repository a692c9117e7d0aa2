"""Several kvservers with the same flags, and the network between them if a test has one."""
import json

from .checks import PATIENCE, expect, wait_for
from .node import Node, wait_ready, wait_voters
from .ports import HOST, take_ports
from .process import end_processes


class Cluster:
    """Leaving its `with` block kills all processes in the folder, and closes the network."""

    def __init__(self, binary, folder, flags=(), shims=(), network=None, size=3):
        self.binary, self.folder, self.flags, self.shims = binary, folder, flags, shims
        self.network, self.nodes = network, []
        for _ in range(size):
            self.add()

    def __enter__(self):
        return self

    def __exit__(self, *error):
        end_processes(self.folder)
        if self.network:
            self.network.close()

    def add(self):
        """Returns a new node, which has not been started."""
        number, (http, raft) = len(self.nodes) + 1, take_ports(2)
        node = Node(self.binary, self.folder, number, http, self.flags, self.shims)
        if self.network:
            node.flags.append(f"--advertise-raft={HOST}:{self.network.add_proxy(number, raft)}")
        self.nodes.append(node)
        return node

    def found(self):
        first, *others = self.nodes
        wait_ready([first.start("--bootstrap")], PATIENCE)
        for node in others:
            node.start(*self.join_flags(node))
        wait_voters(self.nodes, PATIENCE)

    def join_flags(self, node):
        addresses = ",".join(other.http for other in self.others(node))
        return f"--join={addresses}", f"--join-timeout={PATIENCE}s"

    def others(self, node):
        return [other for other in self.nodes if other is not node]

    def wait(self, condition, what):
        wait_for([], condition, what, PATIENCE)

    def wait_ready(self):
        wait_ready(self.nodes, PATIENCE)

    def leadership(self, nodes=None):
        """The leader and its term, once these nodes agree on one of them."""
        nodes, views = nodes or self.nodes, set()
        by_number = {node.number: node for node in nodes}

        def agree():
            views.clear()
            views.update((status["leader"], status["term"]) for status in map(Node.status, nodes))
            return len(views) == 1 and min(views)[0] in by_number

        self.wait(agree, f"{nodes} agree on a leader")
        number, term = views.pop()
        return by_number[number], term

    def leader(self):
        return self.leadership()[0]

    def hand_over(self, successor):
        request = ("POST", "/v1/cluster/leader", json.dumps({"to": successor.number}))

        def has_taken_over():
            reply = successor.ask(*request)
            expect(reply.status in (204, 409, 503, 504), f"a transfer to {successor} gets {reply}")
            return reply.status == 204

        self.wait(has_taken_over, f"{successor} takes over")
