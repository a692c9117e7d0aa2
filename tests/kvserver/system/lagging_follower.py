#!/usr/bin/env -S python3 -B
"""KVSERVER SHIM: writes through a follower whose syncs stall do not pass the limit on data."""
import sys

from rig.checks import expect
from rig.cluster import Cluster
from rig.node import Node, Reply
from rig.process import scratch

LIMIT = 2 << 20
VALUE = b"x" * 200_000
FITTING = LIMIT // len(VALUE)


def put(node: Node, key: str, value: bytes) -> Reply:
    return node.ask("PUT", f"/v1/kv/{key}?timeout=60s", value)


def fill(node: Node) -> None:
    """The last write passes the limit."""
    for key in range(FITTING + 1):
        reply = put(node, str(key), VALUE)
        expect(reply.status == 201, f"write {key} gets {reply}")


def check_machine_refuses(slow: Node) -> None:
    for reply in (put(slow, "more", VALUE),
                  slow.ask("POST", "/v1/kv/0?op=touch&ttl=60&pin=true&timeout=60s"),
                  slow.ask("POST", "/v1/kv/count?op=incr&timeout=60s"),
                  slow.ask("POST", "/v1/batch?timeout=60s", '[{"op":"put","key":"b","value":""}]')):
        expect(reply.status == 507 and reply.json()["code"] == "memory_full", f"got {reply}")
        expect(reply.headers["X-KV-Applied"] == "no", f"a refusal may be applied: {reply}")
    expect(put(slow, "0", VALUE[1:]).status == 200, "a write that shrinks a value fails")


def check(binary: str, shim: str, store: str) -> None:
    flags = [f"--store={store}", f"--max-data={LIMIT}B", "--election-timeout=5s"]
    with scratch() as folder, Cluster(binary, folder, flags, [shim]) as cluster:
        cluster.found()
        leader = cluster.leader()
        slow = cluster.others(leader)[0]
        cluster.wait(lambda: slow.status()["bytes_max"] == LIMIT, "the limit is in force")
        expect(put(leader, "first", b"").status == 201, "the first write fails")
        expect(slow.ask("GET", "/v1/kv/first?timeout=60s").status == 200, "the first read fails")
        with slow.disk("stall"):
            fill(slow)
            check_machine_refuses(slow)
            expect(leader.ask("GET", "/v1/kv/more?timeout=60s").status == 404, "a write got in")
            size = leader.status()["bytes"]
            expect(LIMIT < size < LIMIT + len(VALUE), f"the data has {size} bytes")
            expect(slow.ask("DELETE", "/v1/kv/1?timeout=60s").status == 204, "a delete fails")
        expect(put(slow, "more", VALUE).status == 201, "the room of the delete is not used")
        print(f"{store}: {size} bytes with a limit of {LIMIT}")


if __name__ == "__main__":
    for kind in ("memory", "rocksdb"):
        check(sys.argv[1], sys.argv[2], kind)
