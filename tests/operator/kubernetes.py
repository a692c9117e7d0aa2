"""The Kubernetes manifest and the manual's rules for it, with names that a name server resolves."""
import contextlib
import itertools
import re
import shutil
import subprocess
import sys
import threading
import time

from pods import (DOMAIN, GRACE_SECONDS, MANUAL, PRE_STOP_SECONDS, SERVICE_PORTS, Pod, StatefulSet,
                  enter_namespaces)
from rig.checks import BROKEN_CONNECTION, PATIENCE, expect, wait_for
from rig.network import in_background
from rig.node import bearer
from rig.process import environment, last_lines, scratch

CACHE_SECONDS = 30
PAUSE_SECONDS_MAX = 2


def clients_reach_the_service(cluster: StatefulSet) -> None:
    authority = str(cluster.pods[1].folder / "ca.pem")
    names = ("kvserver", "kvserver.default", "kvserver.default.svc", f"kvserver.{DOMAIN}")
    for name, port in itertools.product(names, SERVICE_PORTS):
        subprocess.run(["curl", "-q", "-sSf", "--noproxy", "*", "--cacert", authority,
                        f"https://{name}:{port}/version"], check=True, stdout=subprocess.DEVNULL)
    script = (f"fetch('https://kvserver:{SERVICE_PORTS[0]}/version')"
              ".then(answer => process.exit(answer.ok ? 0 : 1))")
    subprocess.run(["node", "-e", script], check=True,
                   env=environment(NODE_EXTRA_CA_CERTS=authority))


def a_pod_is_scaled_away_and_back(cluster: StatefulSet) -> None:
    first, fourth = cluster.pods[1], cluster.pods[4]

    def scale_down() -> None:
        wait_for([first], lambda: first.ask("DELETE", "/v1/cluster/members/4").status in (204, 404),
                 "member 4 is removed", PATIENCE)
        cluster.delete(fourth)

    cluster.await_ready(cluster.create(fourth))
    scale_down()
    expect(cluster.create(fourth).process.wait(PATIENCE) == 78, fourth.ending())
    expect(re.search("scale down, and delete its volume claim", MANUAL), "the manual keeps claims")
    shutil.rmtree(fourth.data)
    cluster.await_ready(cluster.create(fourth))
    scale_down()


def keep_writing(pod: Pod, acknowledged: list[float], end: threading.Event) -> None:
    while not end.wait(0.1):
        with contextlib.suppress(*BROKEN_CONNECTION), contextlib.closing(pod.connect()) as link:
            while not end.wait(0.1):
                link.request("PUT", "/v1/kv/key?timeout=1s", "value", bearer(pod.token))
                reply = link.getresponse()
                reply.read()
                if reply.status in (200, 201):
                    acknowledged.append(time.monotonic())


def a_rolling_update_hardly_pauses_writes(cluster: StatefulSet) -> None:
    expect(GRACE_SECONDS >= PRE_STOP_SECONDS + 20, "the grace period leaves no time to drain")
    cluster.names.cache_seconds = CACHE_SECONDS
    pods = [cluster.pods[number] for number in (3, 2, 1)]
    acknowledged: list[float] = []
    end = threading.Event()
    for pod in pods:
        in_background(keep_writing, pod, acknowledged, end)
    wait_for(pods, lambda: acknowledged, "a write is acknowledged", PATIENCE)
    for pod in pods:
        # No address has changed before the first pod stops, so its sleep would only cost time.
        cluster.delete(pod, 0 if pod is pods[0] else PRE_STOP_SECONDS)
        time.sleep(1)  # Its peers look up its name while it has no address.
        cluster.await_ready(cluster.create(pod))
    times = sorted([*acknowledged, time.monotonic()])
    end.set()
    pause = max(later - earlier for earlier, later in itertools.pairwise(times))
    print(f"the longest pause of writes was {pause:.2f} s")
    expect(pause <= PAUSE_SECONDS_MAX, "a rolling update pauses writes for too long")


def main() -> None:
    enter_namespaces()
    with scratch() as folder:
        cluster = StatefulSet(sys.argv[1], folder)
        try:
            for pod in [cluster.create(cluster.pods[number]) for number in (1, 2, 3)]:
                cluster.await_ready(pod)
            clients_reach_the_service(cluster)
            a_pod_is_scaled_away_and_back(cluster)
            a_rolling_update_hardly_pauses_writes(cluster)
        except Exception:
            sys.stdout.writelines(last_lines(cluster.pods.values(), 30))
            raise


main()
