"""KVSERVER SHIM: which nodes pass the Kubernetes manifest's readiness probe as the disks fill."""
import contextlib
import pathlib
import re
import sys

from rig.checks import expect, run_cases
from rig.cluster import Cluster
from rig.node import Node
from rig.process import scratch

MANIFEST = pathlib.Path(__file__).resolve().parents[3] / "kvserver/ops/kubernetes.yaml"
(PROBE,) = re.findall(r'readinessProbe:\s+httpGet: {path: "?([^",]+)', MANIFEST.read_text())


def lacks_space(node: Node, target: str) -> bool:
    reply = node.ask("GET", target)
    return reply.status == 503 and b"[-]storage storage_full" in reply.body


def wait_offered(cluster: Cluster, nodes: list[Node]) -> None:
    cluster.wait(lambda: all(node.ask("GET", PROBE).status == 200 for node in nodes),
                 f"{nodes} pass {PROBE}")


@contextlib.contextmanager
def short(cluster: Cluster, node: Node):
    with node.short_disk():
        cluster.wait(lambda: lacks_space(node, "/readyz"), f"{node} is short")
        yield


def a_full_cluster_stays_reachable(binary: str) -> None:
    with scratch() as folder, Cluster(binary, folder, shims=[sys.argv[2]]) as cluster:
        cluster.found()
        first, second, third = cluster.nodes
        cluster.wait(lambda: first.ask("PUT", "/v1/kv/name", "ann").status < 300, "a write")
        with short(cluster, third):
            expect(lacks_space(third, PROBE), "a single short node is ready")
            with short(cluster, second):
                wait_offered(cluster, cluster.nodes)
                with short(cluster, first):
                    wait_offered(cluster, cluster.nodes)
                    expect(all(lacks_space(node, "/readyz") for node in cluster.nodes),
                           "plain /readyz passes")
                    cluster.wait(lambda: third.ask("GET", "/v1/kv/name").body == b"ann", "a read")
                    cluster.wait(lambda: third.ask("DELETE", "/v1/kv/name").status == 204,
                                 "a delete")
                    second.stop(kill=True)
                    cluster.leadership([first, third])
                    wait_offered(cluster, [first, third])
            cluster.wait(lambda: lacks_space(third, PROBE), "a dead voter counts as having space")
            wait_offered(cluster, [first])


if __name__ == "__main__":
    sys.exit(run_cases([a_full_cluster_stays_reachable], sys.argv[1]))
