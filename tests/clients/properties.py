#!/usr/bin/env python3
"""properties.py KVSERVER: checks Lock and fill_once against the cluster's history of changes.

Threads in two processes contend, while the processes are paused and the leader is killed.
"""
from __future__ import annotations

import contextlib
import itertools
import pathlib
import random
import signal
import sys
import time
from concurrent.futures import FIRST_EXCEPTION, ThreadPoolExecutor, wait

from common import same
from rig.checks import PATIENCE, expect, wait_for
from rig.cluster import Cluster
from rig.process import Process, scratch

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "kvserver/clients"))

from cache import Cache, Event, RequestFailed  # noqa: E402
from recipes import Lock, LockLost  # noqa: E402

ENOUGH = pathlib.Path("enough")
PROGRESS = ["seen/write", "seen/lost lock", "seen/fill", "seen/overtaken fill"]

numbers_of_this_process: list[int] = []  # The fencing tokens, in the order of acquisition.


def count_under_the_lock(cache: Cache, lock: Lock) -> None:
    lock.acquire()  # Unlike a block, it lets the lock expire.
    try:
        number = lock.number
        numbers_of_this_process.append(number)
        count = int((cache.get("history/count") or b"0").split()[0])
        if random.random() < 0.2:  # This holder stalls until another thread has taken the lock.
            while numbers_of_this_process[-1] == number and not ENOUGH.exists():
                time.sleep(0.005)
        else:
            time.sleep(0.05)
        try:
            lock.set("history/count", f"{count + 1} {number}")
            cache.incr("seen/write")
        except LockLost:
            cache.incr("seen/lost lock")
        except RequestFailed as error:  # The lock's deadline has cut the call short.
            same((error.applied, lock.is_held()), ("unknown", False))
    finally:
        with contextlib.suppress(RequestFailed):
            lock.release()


def fill(cache: Cache, lock: Lock) -> None:
    value, computed = f"filled {random.random()}".encode(), []

    def compute() -> bytes:
        computed.append(True)
        time.sleep(random.random() / 10)
        return value

    is_ours = cache.fill_once("history/page", compute) == value
    if computed:
        cache.incr("seen/fill" if is_ours else "seen/overtaken fill")


def change_the_source_and_fill(cache: Cache, lock: Lock) -> None:
    def compute() -> bytes:
        value = cache.get("source")
        time.sleep(random.random() / 10)
        return value

    newest = cache.incr("source")
    random.choice([cache.delete, cache.delete_prefix])("derived")
    filled = int(cache.fill_once("derived", compute))
    expect(filled >= newest, f"a fill gives {filled} after the deletion for {newest}")


def disturb_filling(cache: Cache, lock: Lock) -> None:
    """Deleting the lock stands in for its expiry, which takes 30 s."""
    if random.random() < 0.25:
        cache.set("history/page", "set")
    else:
        cache.delete(random.choice(["history/page", "history/page", "fill/history/page"]))


def work(*nodes: str) -> None:
    cache = Cache(nodes, patience=PATIENCE)
    lock = Lock(cache, "count", ttl=1)  # The threads share it.

    def repeat(step) -> None:
        while not ENOUGH.exists():
            step(cache, lock)
            time.sleep(random.random() / 5)

    steps = [count_under_the_lock] * 3 + [fill, change_the_source_and_fill] * 2 + [disturb_filling]
    with ThreadPoolExecutor(len(steps)) as pool:
        running = [pool.submit(repeat, step) for step in steps]
        wait(running, return_when=FIRST_EXCEPTION)
        ENOUGH.touch()
    for each in running:
        each.result()


def await_progress(cache: Cache, workers: list[Process], keys: list[str]) -> None:
    before = cache.get_many(keys)

    def have_risen() -> bool:
        time.sleep(0.1)
        return all(now != then for now, then in zip(cache.get_many(keys), before))

    wait_for(workers, have_risen, f"{keys} rise", PATIENCE)


def check_history(events: list[Event]) -> None:
    writes = [[*map(int, event.value.split())] for event in events if event.key == "history/count"]
    # A holder that wrote after another holder had read the count would repeat a number.
    same([count for count, _ in writes], list(range(1, len(writes) + 1)))
    expect(all(a[1] < b[1] for a, b in zip(writes, writes[1:])), "the fencing tokens do not rise")
    pages = [event for event in events if event.key == "history/page"]
    for earlier, later in zip(pages, pages[1:]):
        is_fill = later.type == "put" and later.value.startswith(b"filled")
        expect(not is_fill or earlier.type != "put", f"{later} overwrites {earlier}")
    print(f"{len(writes)} writes under the lock, and {len(pages)} changes of the filled key")


def main(kvserver: str) -> None:
    with scratch() as folder, Cluster(kvserver, folder) as cluster:
        cluster.found()
        nodes = [node.http for node in cluster.nodes]
        cache = Cache(nodes, patience=PATIENCE)
        start = cache.batch({"op": "put", "key": key, "value": "0"} for key in PROGRESS)[0].index
        program = [sys.executable, "-B", pathlib.Path(__file__).resolve(), "--work"]
        workers = [Process(folder, f"worker-{number}").launch([*program, *order], stderr=None)
                   for number, order in enumerate((nodes, nodes[::-1]))]
        await_progress(cache, workers, PROGRESS)
        for worker in workers:
            worker.process.send_signal(signal.SIGSTOP)
            await_progress(cache, workers, ["seen/write"])
            worker.process.send_signal(signal.SIGCONT)
        await_progress(cache, workers, PROGRESS)
        cluster.leader().stop(kill=True)
        await_progress(cache, workers, PROGRESS)
        (folder / ENOUGH).touch()
        same([worker.process.wait(PATIENCE) for worker in workers], [0, 0])
        cache.set("history/end", "")
        with cache.watch("history/", start=start) as watch:
            events = list(itertools.takewhile(lambda event: event.key != "history/end", watch))
        expect(all(event.key for event in events), "the history has a gap")
        check_history(events)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--work"]:
        work(*sys.argv[2:])
    else:
        main(sys.argv[1]) if len(sys.argv) == 2 else sys.exit(__doc__)
