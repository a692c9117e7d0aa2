"""The Kubernetes manifest and the manual's rules for it, with names that a name server resolves."""
import contextlib
import itertools
import json
import re
import shlex
import shutil
import subprocess
import sys
import threading
import time

from cases import output_of
from pods import (BUDGET_SECONDS, DOMAIN, GRACE_SECONDS, MANUAL, PRE_STOP_SECONDS, SERVICE_PORTS,
                  Pod, StatefulSet, enter_namespaces)
from rig.checks import BROKEN_CONNECTION, PATIENCE, expect, wait_for
from rig.network import in_background
from rig.node import bearer, wait_voters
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


def remove_member(cluster: StatefulSet, pod: Pod) -> None:
    first, member = cluster.pods[1], f"/v1/cluster/members/{pod.number}"
    wait_for([first], lambda: first.ask("DELETE", member).status in (204, 404),
             f"{pod} is removed", PATIENCE)


def a_pod_is_scaled_away_and_back(cluster: StatefulSet) -> None:
    fourth = cluster.pods[4]

    def scale_down() -> None:
        remove_member(cluster, fourth)
        cluster.delete(fourth)

    cluster.await_ready(cluster.create(fourth))
    scale_down()
    expect(cluster.create(fourth).process.wait(PATIENCE) == 78, fourth.ending())
    expect(re.search("scale down, and delete its volume claim", MANUAL), "the manual keeps claims")
    shutil.rmtree(fourth.data)
    cluster.await_ready(cluster.create(fourth))
    scale_down()


def a_pod_joins_while_the_service_has_no_endpoint(cluster: StatefulSet) -> None:
    fourth = cluster.pods[4]
    shutil.rmtree(fourth.data)
    endpoints, cluster.ready = cluster.ready, []
    cluster.await_ready(cluster.create(fourth))
    cluster.ready = endpoints
    remove_member(cluster, fourth)
    cluster.delete(fourth)


def a_lost_volume_is_replaced(cluster: StatefulSet) -> None:
    """The kubelet restarts the container between any two of the manual's steps."""
    pod = cluster.pods[3]
    (row,) = re.findall(r"^\|[^|]*volume is lost[^|]*\|(.*)", MANUAL, re.M)
    for step in ("the loss", *re.findall("members remove|delete", row)):
        if step == "members remove":
            remove_member(cluster, pod)
        else:
            cluster.delete(pod)
            shutil.rmtree(pod.data)
        cluster.create(pod)
        wait_for([], lambda: pod.process.poll() == 78 or pod.ask("GET", "/readyz").status == 200,
                 f"the pod is refused or ready after {step}", PATIENCE)
    cluster.await_ready(pod)


def kubectl(cluster: StatefulSet, words: list[str], copies: dict[str, Pod]) -> None:
    """Does to the pods what Kubernetes would. `copies` has the original of each copied pod."""
    match words:
        case ["debug", name, copy, *_]:
            copies[copy.removeprefix("--copy-to=")] = cluster.pods[int(name[-1])]
        case ["scale", "statefulset", "kvserver", "--replicas=0"]:
            cluster.scale(range(0))
        case ["patch", "statefulset", "kvserver", "--patch", patch]:
            spec = json.loads(patch)["spec"]
            start = spec["ordinals"]["start"]
            cluster.scale(range(start, start + spec["replicas"]))
        case ["rollout", "status", "statefulset", "kvserver"]:
            for pod in cluster.existing():
                cluster.await_ready(pod)
        case ["exec", name, "--", "kvserver", *flags]:
            pod = copies[name]
            output_of(pod, *(flag.replace("=/data/", f"={pod.name}/") for flag in flags))
        case ["delete", name] if name.startswith("pod/"):
            del copies[name.removeprefix("pod/")]
        case ["patch", "pv", "$volumes", "--patch", patch]:
            expect(json.loads(patch)["spec"]["persistentVolumeReclaimPolicy"] == "Retain", patch)
            (cluster.pods[1].folder / "retained").mkdir()
        case ["delete", *claims]:
            for claim in claims:
                pod = cluster.pods[int(claim.removeprefix("pvc/data-kvserver-"))]
                pod.data.rename(pod.folder / "retained" / pod.name)
        case _:
            expect(words[0] == "wait", f"the test does not know kubectl {words}")


def a_lost_majority_is_recovered(cluster: StatefulSet) -> None:
    pods, survivor = cluster.existing(), cluster.pods[2]
    wait_for(pods, lambda: survivor.ask("PUT", "/v1/kv/name", "ann").status < 300
             and survivor.ask("GET", "/v1/kv/name").status == 200, "node 2 has the key", PATIENCE)
    for pod in (cluster.pods[1], cluster.pods[3]):
        cluster.delete(pod)
        shutil.rmtree(pod.data)
    cluster.scale(range(1, 4))
    section = MANUAL.partition("### A lost majority on Kubernetes")[2].partition("\n#")[0]
    copies: dict[str, Pod] = {}
    for line in re.findall(r"^ *kubectl (.*)", section, re.M):
        kubectl(cluster, shlex.split(line), copies)
    wait_voters(pods, PATIENCE)
    for pod in pods:
        expect(pod.ask("GET", "/v1/kv/name?consistency=stale").body == b"ann", f"{pod} lacks a key")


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
    expect(GRACE_SECONDS >= PRE_STOP_SECONDS + BUDGET_SECONDS + 20,
           "the grace period leaves no time to drain")
    expect(re.search("`kvctl status`.*rolling update ignores the disruption budget", MANUAL),
           "the manual lets a rolling update begin while a pod is down")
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
            a_pod_joins_while_the_service_has_no_endpoint(cluster)
            a_lost_volume_is_replaced(cluster)
            a_lost_majority_is_recovered(cluster)
            a_rolling_update_hardly_pauses_writes(cluster)
        except Exception:
            sys.stdout.writelines(last_lines(cluster.pods.values(), 30))
            raise


main()
