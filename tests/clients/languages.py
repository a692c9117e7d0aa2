#!/usr/bin/env python3
"""Checks what each client owes to its own language, on one node without TLS."""
import argparse
import array
import copy
import io
import multiprocessing
import os
import pathlib
import pickle
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from common import run, run_cases, same
from front import Front
from rig.checks import PATIENCE, Wrong, expect
from rig.cluster import Cluster
from rig.node import Node
from rig.process import scratch

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "kvserver/clients"))

from cache import Cache, ConditionFailed, RequestFailed  # noqa: E402
from recipes import Lock, NearCache, is_allowed  # noqa: E402

FORK = multiprocessing.get_context("fork")
SHOP = "5f1c9a7e3b6d2840a7e9"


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


def raised(kind, function, *arguments):
    try:
        result = function(*arguments)
    except kind as error:
        return error
    raise Wrong(f"{result!r:.600} instead of {kind.__name__} for {arguments!r:.200}")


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


def threads_share_a_cache(node: Node) -> None:
    with Cache(node.http, patience=PATIENCE) as cache, ThreadPoolExecutor(8) as pool:
        same(sorted(pool.map(cache.incr, ["threads"] * 400)), list(range(1, 401)))
        connection = cache.connection
    same(connection.sock, None)
    same(cache.incr("threads"), 401)
    for twin in (copy.copy(cache), pickle.loads(pickle.dumps(cache))):
        expect(twin.incr("threads") + 1 == cache.incr("threads"), "a copy repeats a write")
        expect(twin.name != cache.name, "a copy has the name of its original")


def another_thread_closes_a_watch(node: Node) -> None:
    cache, has_event = Cache(node.http, patience=PATIENCE), threading.Event()
    cache.set("closed/before", "0")
    with cache.watch("closed/") as watch, ThreadPoolExecutor(1) as pool:
        cache.set("closed/after", "1")
        keys = pool.submit(lambda: [has_event.set() or event.key for event in watch])
        expect(has_event.wait(PATIENCE), "the event does not arrive")
        watch.close()
        same(keys.result(PATIENCE), ["closed/after"])


def a_mirror_misses_no_change(node: Node) -> None:
    cache = Cache(node.http, patience=PATIENCE)
    cache.set("mirror/a", "1")
    listing = cache.list("mirror/", keys_only=True)
    same([(entry.key, entry.value) for entry in listing], [("mirror/a", b"")])
    cache.set("mirror/b", "2")
    with cache.watch("mirror/", start=listing.index + 1) as watch:
        same(next(watch).key, "mirror/b")
    error = raised(ConditionFailed, cache.batch, [{"op": "delete", "key": "mirror/a", "cas": 0}])
    same(pickle.loads(pickle.dumps(error)).problem["operation"], 0)


def a_name_is_kept_while_it_is_in_use(node: Node) -> None:
    cache, names = Cache(node.http), []
    for seconds in (0, 50, 100, 150, 211):
        with mock.patch("cache.time", monotonic=lambda: seconds):
            names.append(cache.next_idempotency_key().split(":"))
    same([sequence for _, sequence in names], ["1", "2", "3", "4", "1"])
    same([name == names[0][0] for name, _ in names], [True, True, True, True, False])


def a_near_cache_survives_a_broken_event(node: Node) -> None:
    cache = Cache(node.http, patience=PATIENCE)
    with Front(node, lambda exchange: exchange.relay(cut_after=b"broken/cut")) as front, \
            NearCache("broken/", front.url, node.http, age=3600, patience=PATIENCE) as near:
        expect(eventually(lambda: near.last_id), "the watch does not begin")
        same(near.get("broken/key"), None)
        cache.set("broken/cut", "x" * 100_000)
        cache.set("broken/key", "new")
        expect(eventually(lambda: near.get("broken/key") == b"new"), "it keeps an old value")
    cache.set("broken/key", "newer")
    same(near.get("broken/key"), b"newer")


def recipes_work_with_a_token_for_one_prefix(node: Node) -> None:
    with Cluster(node.binary, node.folder / "guarded", ["--token-file=tokens"], size=1) as cluster:
        cluster.folder.mkdir()
        (cluster.folder / "tokens").touch(0o600)
        (cluster.folder / "tokens").write_text(f"write {SHOP} prefix=shop/\n")
        (guarded,) = cluster.nodes
        guarded.token = SHOP
        cluster.found()
        cache = Cache(guarded.http, patience=PATIENCE, token=SHOP)
        same([is_allowed(cache, "ann", 1, 600, prefix="shop/") for _ in range(2)], [True, False])
        with Lock(cache, "report", PATIENCE, prefix="shop/") as lock:
            lock.set("shop/report", "made")
            same([entry.key for entry in cache.list("shop/")],
                 ["shop/lock/report", "shop/rate/ann", "shop/report"])
        same(raised(RequestFailed, Lock(cache, "report").__enter__).status, 403)
        same(raised(RequestFailed, is_allowed, cache, "ann").status, 403)
        with NearCache("shop/", guarded.http, age=3600, patience=PATIENCE, token=SHOP) as near:
            expect(eventually(lambda: near.last_id), "the watch does not begin")
            same(near.get("shop/report"), b"made")
            cache.set("shop/report", "changed")
            expect(eventually(lambda: near.get("shop/report") == b"changed"), "it is stale")


def javascript_keeps_its_rules(node):
    run(node.folder, "node", HERE / "javascript.mjs", node.http)


def shell_keeps_its_rules(node):
    run(node.folder, "bash", HERE / "shell.sh", f"http://{node.http}")


CASES = [
    forked_processes_share_neither_name_nor_connection,
    a_lock_belongs_to_the_process_that_took_it,
    an_inherited_near_cache_sees_changes,
    python_stores_a_value_rightly_or_refuses_it,
    threads_share_a_cache,
    another_thread_closes_a_watch,
    a_mirror_misses_no_change,
    a_name_is_kept_while_it_is_in_use,
    a_near_cache_survives_a_broken_event,
    recipes_work_with_a_token_for_one_prefix,
    javascript_keeps_its_rules,
    shell_keeps_its_rules,
]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kvserver")
    parser.add_argument("--only", nargs="+", choices=[case.__name__ for case in CASES])
    options = parser.parse_args()
    for name in [name for name in os.environ if name.startswith("KV_")]:
        del os.environ[name]
    with scratch() as folder, Cluster(options.kvserver, folder, size=1) as cluster:
        cluster.found()
        return run_cases(CASES, cluster.nodes[0], options.only)


if __name__ == "__main__":
    sys.exit(main())
