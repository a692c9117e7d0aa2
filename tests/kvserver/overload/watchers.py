#!/usr/bin/env python3
"""KVSERVER [CASE...]: a change costs only the watchers that it concerns, and reaches them all."""
import contextlib
import json
import pathlib
import resource
import socket
import sys
from typing import BinaryIO, Iterator

from rig.checks import PATIENCE, expect, run_cases, wait_for
from rig.cluster import Cluster
from rig.node import Node
from rig.process import scratch
from waiting import connect, next_reply, request

CROWD = 1000
WATCH = "/v1/watch?format=ndjson&prefix="


@contextlib.contextmanager
def watching(node: Node, targets: list[str]) -> Iterator[list[BinaryIO]]:
    def await_watchers(count: int) -> None:
        wait_for([node], lambda: node.metric("kv_watchers") == count, f"{count} watch", PATIENCE)

    await_watchers(0)
    with contextlib.ExitStack() as stack:
        clients: list[socket.socket] = [stack.enter_context(connect(node)) for _ in targets]
        for client, target in zip(clients, targets):
            client.sendall(f"GET {target}&timeout=1m HTTP/1.0\r\n\r\n".encode())
        await_watchers(len(targets))
        yield [stack.enter_context(client.makefile("rb")) for client in clients]


def poll(node: Node) -> str:
    return f"?index={node.status()['applied']}&wait=10m"


def write(node: Node, keys: list[str], value: str = "v") -> None:
    with connect(node) as client, client.makefile("rb") as replies:
        for key in keys:
            client.sendall(request("PUT", f"/v1/kv/{key}?timeout=1m", value))
            expect(next_reply(replies)[0] in (200, 201), "a write fails")


def next_key(stream: BinaryIO) -> object:
    """None after an overflow."""
    events = (json.loads(line) for line in stream if line.startswith(b"{"))
    return next(event for event in events if event["event"] != "progress").get("key")


def processor_ns(node: Node) -> int:
    threads = pathlib.Path(f"/proc/{node.process.pid}/task").glob("*/schedstat")
    return sum(int(thread.read_text().split()[0]) for thread in threads)


def idle_watchers_cost_little(node: Node) -> None:
    def cost(targets: list[str]) -> int:
        with watching(node, targets):
            before = processor_ns(node)
            write(node, [f"key/{number}/busy" for number in range(300)])
            return (processor_ns(node) - before) // 300_000

    keys, rounds = [f"key/{number}/quiet" for number in range(CROWD)], []
    for _ in range(3):
        query = poll(node)
        rounds.append((cost([f"/v1/kv/{key}{query}" for key in keys]), cost([]),
                       cost([WATCH + key for key in keys])))
    print(f"microseconds per write beside long polls, alone, and beside watches: {rounds}")
    polls, alone, watches = zip(*rounds)
    expect(max(min(polls), min(watches)) <= 2 * max(alone), "idle watchers make writes dear")


def quiet_watchers_outlast_the_history(node: Node) -> None:
    first = node.status()["applied"]
    with watching(node, [WATCH + "rare", "/v1/kv/rare" + poll(node)]) as (stream, polled):
        write(node, 100 * ["often"], 800_000 * "v")
        expect(node.ask("GET", f"/v1/watch?from={first}").status == 410, "the history is too long")
        ids = (json.loads(line)["id"] for line in stream if line.startswith(b"{"))
        last = next(each for each, _ in zip(ids, range(9)) if each >= first + 100)
        write(node, ["rare"])
        expect(next_key(stream) == "rare", "the watch overflows")
        expect(next_reply(polled)[0] == 200, "the long poll ends early")
    with watching(node, [f"{WATCH}rare&from={last + 1}"]) as (stream,):
        expect(next_key(stream) == "rare", "the watch cannot resume")


def nested_prefixes_get_their_changes(node: Node) -> None:
    prefixes = ["", "a", "aa", "ab", "ab", "aba", "abc", "abcd", "b"]
    with watching(node, [WATCH + prefix for prefix in prefixes]) as streams:
        for key in ("abc", "abb", "ac", "c", "0", "abcde", "a", "aba", "aa", "b"):
            write(node, [key])
            for prefix, stream in zip(prefixes, streams):
                expect(not key.startswith(prefix) or next_key(stream) == key, f"{prefix}: {key}")


def crowd_gets_each_change(node: Node) -> None:
    with watching(node, CROWD * [WATCH + "shared"]) as streams:
        before = processor_ns(node)
        for _ in range(20):
            write(node, ["shared"])
            expect(all(next_key(stream) == "shared" for stream in streams), "a change is missing")
        print(f"{(processor_ns(node) - before) // 20 // CROWD} ns per event")


CASES = [idle_watchers_cost_little, quiet_watchers_outlast_the_history,
         nested_prefixes_get_their_changes, crowd_gets_each_change]

if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, 2 * resource.getrlimit(resource.RLIMIT_NOFILE)[1:])
    with scratch() as folder, Cluster(sys.argv[1], folder, size=1) as one:
        one.found()
        sys.exit(run_cases(CASES, one.nodes[0], sys.argv[2:]))
