"""The three nodes on which the promises are checked, with proxies between them."""
import promises
from rig.cluster import Cluster
from rig.network import Network


class CheckedCluster(Cluster):
    def __init__(self, binary, folder, flags, shims=()):
        super().__init__(binary, folder, flags, shims, Network())
        self.is_upgraded = False  # Whether the promises of cluster version 2 are in force.

    def check_running(self):
        for node in self.nodes:
            if node.has_crashed():
                promises.RESUMES.check(False, node.ending())
