#!/usr/bin/env python3
"""Checks what each client owes to its own language, on one node without TLS."""
import argparse
import array
import io
import multiprocessing
import os
import pathlib
import subprocess
import sys
import time
import traceback

from rig.checks import PATIENCE, Wrong, expect
from rig.cluster import Cluster
from rig.process import scratch

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "kvserver/clients"))

from cache import Cache  # noqa: E402
from recipes import Lock, NearCache  # noqa: E402

FORK = multiprocessing.get_context("fork")


def in_child(work):
    """Starts a forked process, and returns a function that waits for its result."""
    ours, theirs = FORK.Pipe()
    child = FORK.Process(target=lambda: theirs.send(work()), daemon=True)
    child.start()
    theirs.close()

    def result():
        expect(ours.poll(PATIENCE), "the child hangs")
        return ours.recv()
    return result


def eventually(condition):
    deadline = time.monotonic() + 30
    while not (holds := condition()) and time.monotonic() < deadline:
        time.sleep(0.01)
    return holds


def same(actual, expected):
    expect(actual == expected, f"{actual!r:.600} instead of {expected!r:.600}")


def raised(kind, function, *arguments):
    try:
        result = function(*arguments)
    except kind:
        return
    raise Wrong(f"{result!r:.600} instead of {kind.__name__} for {arguments!r:.200}")


def run(*words):
    """Runs a program without the caller's settings for the clients, curl and proxies."""
    kept = {name: value for name, value in os.environ.items()
            if not name.startswith("KV_") and not name.lower().endswith("_proxy")}
    done = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE,
                          env={**kept, "CURL_HOME": str(HERE), "HOME": str(HERE)})
    expect(done.returncode == 0, f"{words[0]} exits with {done.returncode}:\n"
                                 f"{done.stdout}{done.stderr}")


def forked_processes_share_neither_name_nor_connection(node):
    cache = Cache(node.http, patience=PATIENCE)
    for user in range(4):
        cache.set(f"user/{user}", str(user))
    for total in (10, 20):
        same(in_child(lambda: [cache.incr("orders") for _ in range(10)][-1])(), total)
    same(cache.incr("orders"), 21)
    readers = [in_child(lambda: {cache.get(f"user/{user}") for _ in range(200)})
               for user in range(4)]
    same([result() for result in readers], [{b"0"}, {b"1"}, {b"2"}, {b"3"}])


def a_lock_belongs_to_the_process_that_took_it(node):
    cache = Cache(node.http, patience=PATIENCE)
    cache.set("used", "once")
    numbers = [in_child(lambda: Lock(cache, "lapsing", ttl=0.2).__enter__().number)()
               for _ in range(2)]
    expect(numbers[0] < numbers[1], f"two holders have the fencing tokens {numbers}")
    with Lock(cache, "held", ttl=PATIENCE) as lock:
        in_child(lambda: lock.__exit__(None, None, None))()
        lock.set("guarded", "still ours")
    same(cache.get("lock/held"), None)


def an_inherited_near_cache_sees_changes(node):
    cache, near = Cache(node.http, patience=PATIENCE), NearCache("near/", node.http, age=3600)

    def follows(value):
        cache.set("near/key", value)
        return eventually(lambda: near.get("near/key") == value)

    expect(follows(b"1"), "the parent keeps an old value")
    with near.cache_lock, near.values_lock:  # As if other threads held them during the fork.
        result = in_child(lambda: follows(b"2") and follows(b"3") and follows(b"4"))
    expect(result(), "the child keeps an old value")
    expect(follows(b"5"), "the parent keeps an old value after the fork")


def python_stores_a_value_rightly_or_refuses_it(node):
    cache = Cache(node.http, patience=PATIENCE)
    for value in ("ab", b"ab", bytearray(b"ab"), memoryview(b"ab"), array.array("B", b"ab"),
                  io.BytesIO(b"ab"), io.StringIO("ab"), [b"a", b"b"], iter([b"a", b"b"])):
        cache.delete("typed")
        cache.set("typed", value)
        same(cache.get("typed"), b"ab")
    for value in (0, 5, 0.0, False, None, [], (), {}, ["a"], {b"a": b"b"}, {b"a"}, object()):
        raised(TypeError, cache.set, "typed", value)
        raised(TypeError, cache.fill_once, "unfilled", lambda: value)
    same([cache.get(key) for key in ("typed", "unfilled", "fill/unfilled")], [b"ab", None, None])


def javascript_keeps_its_rules(node):
    run("node", HERE / "javascript.mjs", node.http)


def shell_keeps_its_rules(node):
    run("bash", HERE / "shell.sh", f"http://{node.http}")


CASES = [
    forked_processes_share_neither_name_nor_connection,
    a_lock_belongs_to_the_process_that_took_it,
    an_inherited_near_cache_sees_changes,
    python_stores_a_value_rightly_or_refuses_it,
    javascript_keeps_its_rules,
    shell_keeps_its_rules,
]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kvserver")
    parser.add_argument("--only", nargs="+", choices=[case.__name__ for case in CASES])
    options, failed = parser.parse_args(), []
    with scratch() as folder, Cluster(options.kvserver, folder, size=1) as cluster:
        cluster.found()
        for case in CASES:
            if options.only and case.__name__ not in options.only:
                continue
            begun = time.monotonic()
            try:
                case(cluster.nodes[0])
                print(f"{case.__name__}: passed in {time.monotonic() - begun:.1f} s", flush=True)
            except Exception:
                print(f"{case.__name__}: FAILED\n{traceback.format_exc()}", flush=True)
                failed.append(case.__name__)
    return f"failed: {', '.join(failed)}" if failed else 0


if __name__ == "__main__":
    sys.exit(main())
