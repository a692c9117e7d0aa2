"""Takes a cluster from the release before to the present one, while the clients work."""
import os

import promises

TOO_NEW = 76
PROMISES = {promises.VERSION, promises.TOO_OLD}  # Only an upgrade checks these.


def version_of(node):
    return node.status()["cluster_version"]


class Upgrade:
    def __init__(self, api, old, new):
        self.api, self.cluster = api, api.cluster
        self.old, self.new = os.path.abspath(old), os.path.abspath(new)
        self.old_version = version_of(self.cluster.nodes[0])

    def run(self, disturb):
        """`disturb` is called in each mixture of releases."""
        first, second, third = self.api.random.sample(self.cluster.nodes, 3)
        for node, binary in ((first, self.new), (second, self.new), (first, self.old)):
            self.switch(node, binary)
            disturb()
            self.check_not_raised()
        hold = f"--hold-version={self.old_version}"
        second.flags.append(hold)
        for node in (second, first, third):
            self.switch(node, self.new)
        self.check_not_raised()
        second.flags.remove(hold)
        self.switch(second, self.new)
        newest = second.status()["max_version"]
        promises.VERSION.check(newest >= self.old_version, f"the new release ends at {newest}")
        self.cluster.wait(lambda: self.versions() == {newest}, "the cluster version rises")
        if newest > self.old_version:
            self.check_refused(third)
        else:
            self.check_not_refused(third)

    def switch(self, node, binary):
        node.stop(kill=self.api.random.random() < 0.3)
        node.binary = binary
        node.start()
        self.cluster.wait_ready()

    def versions(self):
        return {version_of(node) for node in self.cluster.nodes if node.binary == self.new}

    def check_not_raised(self):
        self.api.fence()
        promises.VERSION.check_equal(self.versions(), {self.old_version}, "the cluster version")

    def check_refused(self, node):
        node.stop()
        node.binary = self.old
        code = node.exit_code_of_start()
        promises.TOO_OLD.check(code == TOO_NEW, f"exit code {code}: {node.last_words()}")
        self.switch(node, self.new)

    def check_not_refused(self, node):
        """A release that can run the newest version is not too old, also without a hold."""
        self.switch(node, self.old)
        self.api.fence()
        promises.TOO_OLD.check_equal(version_of(node), self.old_version, "the version that it runs")
        self.switch(node, self.new)
