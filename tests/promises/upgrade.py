"""Takes a cluster from the release before to the present one, while the clients work."""
import os

import promises

TOO_NEW = 76
HOLD = "--hold-version=1"


class Upgrade:
    def __init__(self, api, old, new):
        self.api, self.cluster = api, api.cluster
        self.old, self.new = os.path.abspath(old), os.path.abspath(new)

    def run(self, disturb):
        """`disturb` is called in each mixture of releases."""
        first, second, third = self.api.random.sample(self.cluster.nodes, 3)
        for node, binary in ((first, self.new), (second, self.new), (first, self.old)):
            self.switch(node, binary)
            disturb()
            self.check_not_raised()
        second.flags.append(HOLD)
        for node in (second, first, third):
            self.switch(node, self.new)
        self.check_not_raised()
        second.flags.remove(HOLD)
        self.switch(second, self.new)
        self.cluster.wait(lambda: self.versions() == {2}, "the cluster version rises")
        self.check_refused(third)

    def switch(self, node, binary):
        node.stop(kill=self.api.random.random() < 0.3)
        node.binary = binary
        node.start()
        self.cluster.wait_ready()

    def versions(self):
        nodes = self.cluster.nodes
        return {node.status()["cluster_version"] for node in nodes if node.binary == self.new}

    def check_not_raised(self):
        self.api.fence()
        promises.VERSION.check_equal(self.versions(), {1}, "the cluster version")

    def check_refused(self, node):
        node.stop()
        node.binary = self.old
        code = node.exit_code_of_start()
        promises.TOO_OLD.check(code == TOO_NEW, f"exit code {code}: {node.last_words()}")
        self.switch(node, self.new)
