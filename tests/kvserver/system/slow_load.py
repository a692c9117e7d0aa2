#!/usr/bin/env -S python3 -B
"""KVSERVER SHIM [CASE...]: what a follower answers while it loads a snapshot into memory."""
import concurrent.futures
import contextlib
import itertools
import resource
import sys
from collections.abc import Iterator

from rig.checks import PATIENCE, expect, run_cases, wait_for
from rig.cluster import Cluster
from rig.network import LINKS, Network
from rig.node import Reply
from rig.process import scratch

KEYS = 40  # Without a time to live. The rest of the limit is full of evictable keys.
VALUE = b"v" * 50_000
MIDDLE = 1 << 20  # Of a snapshot file.
FLAGS = ["--max-data=3MiB", "--snapshot-log-bytes=1MiB", "--keep-slow-leader"]
STALE_READ = "/v1/kv/age?consistency=stale"

# Each read, and a part of its answer from the new data.
READS = {
    "/v1/kv/age?": b"new",
    f"/v1/kv/fixed/{KEYS - 1}?": VALUE,
    "/get?key=age&": b"new",
    "/v1/kv?key=age&key=fixed/9&": b'"count":2,',
    "/v1/kv?" + "".join(f"key=fixed/{key}&" for key in range(KEYS)): b'"count":%d,' % KEYS,
    "/v1/kv?prefix=ag&": b'"value":"new"',
    "/v1/kv?prefix=fixed/&keys=true&reverse=true&": b'"count":%d,' % KEYS,
    "/v1/kv?prefix=fixed/&count=true&": b'"count":%d}' % KEYS,
    "/v1/kv?delimiter=/&": b'{"prefix":"fixed/"}',
    "/v1/kv/age?index=1&wait=1m&": b"new",
}
WRITES = [
    ("PUT", "/v1/kv/large?ttl=1h", 2 * VALUE, 201),
    ("PUT", "/v1/kv/count?cas=0", b"1", 201),
    ("POST", "/v1/kv/count?op=incr", None, 200),
    ("POST", "/v1/kv/count?op=touch&ttl=1h", None, 200),
    ("POST", "/v1/batch", b'[{"op":"get","key":"age"},{"op":"put","key":"b","value":""}]', 200),
    ("POST", "/set?key=plain&value=1", None, 200),
    ("POST", "/del?key=plain", None, 200),
    ("DELETE", "/v1/kv/b", None, 204),
    ("DELETE", "/v1/kv?prefix=count", None, 200),
]

Waiting = concurrent.futures.Future[Reply]


def patient(target: str) -> str:
    return f"{target}{'&' if '?' in target else '?'}timeout={PATIENCE}s"


class Scene:
    """A full cache whose follower has the key `age` as "old", and needs a snapshot with "new"."""

    def __init__(self, cluster: Cluster, clients: concurrent.futures.Executor) -> None:
        self.cluster, self.clients, self.numbers = cluster, clients, itertools.count()
        self.others, self.follower = cluster.nodes[:2], cluster.nodes[2]
        cluster.found()
        for key in range(KEYS):
            self.put(f"fixed/{key}", VALUE)
        while self.others[0].metric("kv_evicted_total") == 0:
            self.put(f"passing/{next(self.numbers)}?ttl=1h", VALUE)
        self.put("age", b"old")
        cluster.wait(lambda: self.follower.ask("GET", "/v1/kv/age").body == b"old", "it has all")
        self.hold_at(0)
        self.fall_behind(b"new")
        self.wait_held(0)

    def put(self, target: str, value: bytes) -> None:
        self.cluster.wait(lambda: self.others[0].ask("PUT", f"/v1/kv/{target}", value).status < 300,
                          f"{target} is written")

    def fall_behind(self, age: bytes) -> None:
        with self.cluster.network.holding(link for link in LINKS if self.follower.number in link):
            self.cluster.network.break_connections()
            self.put("age", age)
            written = max(node.status()["last_index"] for node in self.others)
            while any(node.status()["first_index"] <= written for node in self.others):
                self.put(f"passing/{next(self.numbers)}?ttl=1h", VALUE)

    def hold_at(self, offset: int) -> None:
        (self.follower.switches / "next").write_text(str(offset))
        (self.follower.switches / "next").replace(self.follower.switches / "hold-snapshot")

    def wait_held(self, offset: int) -> None:
        wait_for([self.follower], (self.follower.switches / f"held-{offset}").exists,
                 f"the load reaches byte {offset}", PATIENCE)

    def load_half(self) -> None:
        self.hold_at(MIDDLE)
        self.wait_held(MIDDLE)

    def load_rest(self) -> None:
        (self.follower.switches / "hold-snapshot").unlink()

    def send(self, method: str, target: str, body: bytes | None = None) -> Waiting:
        return self.clients.submit(self.follower.ask, method, patient(target), body,
                                   timeout=PATIENCE)

    def expect_timeout(self, target: str) -> None:
        with contextlib.closing(self.follower.connect()) as link:
            link.request("GET", f"{target}&timeout=200ms")
            reply = link.getresponse()
            expect(reply.status >= 500, f"{target} gets {reply.status} during the load")
            body = reply.read()
        # Only a linearizable read can run out of time during an election.
        is_election = "stale" not in target and b"no_leader" in body
        expect(reply.status == 504 or is_election, f"{target} gets {body!r}")

    def expect_waiting(self, requests: list[Waiting]) -> None:
        def have_arrived() -> bool:
            early = [str(request.result())[:200] for request in requests if request.done()]
            expect(not early, f"answers during the load: {early}")
            return bool(self.follower.status()["pending_reads"] >= len(requests))

        self.cluster.wait(have_arrived, "the requests wait")

    def expect_equal_replicas(self) -> None:
        self.cluster.wait_ready()
        comparison = self.others[0].ask_when_calm("/v1/cluster/compare").json()
        expect(comparison["verdict"] == "equal", f"the comparison gives {comparison}")


@contextlib.contextmanager
def before_the_load(binary: str, *flags: str) -> Iterator[Scene]:
    """The follower has received the snapshot, and has not yet freed its old data."""
    with concurrent.futures.ThreadPoolExecutor(64) as clients, scratch() as folder, \
            Cluster(binary, folder, [*FLAGS, *flags], [sys.argv[2]], Network()) as cluster:
        yield Scene(cluster, clients)


def expect_answer(request: Waiting, status: int, part: bytes, what: str) -> None:
    reply = request.result()
    expect(reply.status == status and part in reply.body, f"{what} gets {str(reply)[:500]}")


def reads_wait_and_see_only_the_new_data(binary: str) -> None:
    with before_the_load(binary, "--io-threads=2") as scene:
        scene.load_half()
        reads = {f"{target}consistency={level}": part for target, part in READS.items()
                 for level in ("stale", "linearizable")}
        reads["/v1/snapshot?consistency=stale"] = b"fixed/%d" % (KEYS - 1)
        hasty = [*reads, "/v1/watch?from=1", "/v1/watch?prefix=age"]
        list(scene.clients.map(scene.expect_timeout, hasty))
        waiting = {target: scene.send("GET", target) for target in reads}
        resumed = scene.send("GET", "/v1/watch?from=1")
        scene.expect_waiting([*waiting.values(), resumed])
        scene.load_rest()
        for target, part in reads.items():
            expect_answer(waiting[target], 200, part, target)
        expect_answer(resumed, 410, b"compacted", "a watch from before the snapshot")


def writes_are_forwarded_and_the_node_reports(binary: str) -> None:
    with before_the_load(binary) as scene:
        scene.load_half()
        for method, target, body, status in WRITES:
            expect_answer(scene.send(method, target, body), status, b"", target)
        for target in ("/livez", "/metrics", "/v1/status", "/v1/cluster", "/ui"):
            expect(scene.follower.ask("GET", target).status == 200, f"{target} fails")
        status = scene.follower.status()
        expect(status["storage"] == "ok" and status["keys"] > KEYS, f"the status is {status}")
        expect(scene.follower.ask("GET", "/readyz").status == 503, "the node is ready")
        scene.load_rest()
        scene.expect_equal_replicas()


def a_write_that_cannot_fit_is_refused(binary: str) -> None:
    with before_the_load(binary, "--max-value=2MiB") as scene:
        scene.load_half()
        expect_answer(scene.send("PUT", "/v1/kv/huge?ttl=1h", 30 * VALUE), 507, b"", "the write")
        scene.load_rest()


def watchers_learn_that_they_missed_events(binary: str) -> None:
    with before_the_load(binary) as scene, contextlib.closing(scene.follower.connect()) as link:
        old = scene.follower.ask("GET", STALE_READ)
        expect(old.body == b"old", f"before the load, a stale read gets {old}")
        index = int(old.headers["X-Raft-Index"])
        link.request("GET", f"/v1/watch?from={index + 1}&format=ndjson")
        watch = link.getresponse()
        poll = scene.send("GET", f"{STALE_READ}&index={index}&wait={PATIENCE}s")
        scene.cluster.wait(lambda: scene.follower.metric("kv_watchers") == 2, "both are open")
        scene.load_half()
        expect(scene.follower.metric("kv_watchers") == 2, "the load ends a watcher")
        scene.load_rest()
        expect_answer(poll, 200, b"new", "the long poll")
        expect(b'"overflow"' in watch.read().splitlines()[-1], "the watch is not told")


def a_kill_loses_nothing(binary: str) -> None:
    with before_the_load(binary) as scene:
        scene.load_half()
        scene.follower.stop(kill=True)
        scene.load_rest()
        scene.follower.start()
        scene.expect_equal_replicas()
        expect_answer(scene.send("GET", STALE_READ), 200, b"new", "a stale read")


def a_second_snapshot_loses_nothing(binary: str) -> None:
    with before_the_load(binary) as scene:
        scene.load_half()
        count = scene.send("GET", "/v1/kv?prefix=fixed/&count=true&consistency=stale")
        scene.expect_waiting([count])
        first = scene.follower.status()["first_index"]
        scene.fall_behind(b"newer")
        scene.cluster.wait(lambda: scene.follower.status()["first_index"] > first, "it arrives")
        scene.expect_waiting([count])
        scene.load_rest()
        expect_answer(count, 200, b'"count":%d}' % KEYS, "the count")
        scene.expect_equal_replicas()
        expect(scene.follower.metric("raft_snapshots_installed_total") >= 2, "one was skipped")
        expect_answer(scene.send("GET", STALE_READ), 200, b"newer", "a stale read")


def a_failed_load_stops_the_node_and_ends_the_reads(binary: str) -> None:
    with before_the_load(binary) as scene:
        scene.load_half()
        reads = [scene.send("GET", target) for target in (STALE_READ, "/v1/kv/age")]
        scene.expect_waiting(reads)
        for path in scene.follower.data.glob("snapshots/*.snap"):
            path.write_bytes(path.read_bytes().replace(VALUE, VALUE.upper()))
        scene.load_rest()
        for read in reads:
            expect(read.result().json()["code"] == "storage_error", f"a read gets {read.result()}")
        expect(scene.follower.process.wait(PATIENCE) != 0, "the node exits with success")


def reads_wait_while_the_load_lacks_descriptors(binary: str) -> None:
    with before_the_load(binary) as scene:
        scene.load_half()
        read = scene.send("GET", STALE_READ)
        scene.expect_waiting([read])
        pid = scene.follower.process.pid
        limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        scene.load_rest()
        scene.cluster.wait(lambda: "the state machine waits" in scene.follower.logged(),
                           "the load fails")
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
        expect_answer(read, 200, b"new", "the stale read")


CASES = [reads_wait_and_see_only_the_new_data, writes_are_forwarded_and_the_node_reports,
         a_write_that_cannot_fit_is_refused, watchers_learn_that_they_missed_events,
         a_kill_loses_nothing, a_second_snapshot_loses_nothing,
         a_failed_load_stops_the_node_and_ends_the_reads,
         reads_wait_while_the_load_lacks_descriptors]

if __name__ == "__main__":
    sys.exit(run_cases(CASES, sys.argv[1], sys.argv[3:]))
