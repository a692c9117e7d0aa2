#!/usr/bin/env -S python3 -B
"""Checks the promises of docs/server/guarantees.md on three real nodes, against a model.

Every fault and trial runs once, and then they repeat in random order until the time is over.
"""
import argparse
import itertools
import os
import queue
import random
import shutil
import signal
import sys
import tempfile
import time
import traceback

import faults
import promises
import trials_of_space
import trials_of_time
import trials_of_watches
import trials_of_writes
import upgrade
from api import Api, Leaders
from checked_cluster import CheckedCluster
from load import Load
from rig.checks import Wrong, expect, skip
from rig.network import LINKS, in_background
from rig.process import last_lines
from trial import check_replicas_agree, promises_of, reach_verdict

TRIALS = [*trials_of_writes.ALL, *trials_of_time.ALL, *trials_of_space.ALL, *trials_of_watches.ALL]
EPISODES = {each.__name__: each for each in (*faults.ALL, *TRIALS, *trials_of_writes.LAST)}
OF_DISKS = [*faults.OF_DISKS, *trials_of_space.OF_DISKS]
COSTLY = [trials_of_watches.slow_watcher, trials_of_watches.watches_of_the_present]
STORES = {"memory": ["memory"], "rocksdb": ["rocksdb"], "mixed": ["memory", "rocksdb"]}
FLAGS = [
    f"--max-data={trials_of_space.MAX_DATA}B",
    "--heartbeat=100ms",
    "--max-value=4MiB",
    "--snapshot-log-bytes=64KiB",
]


class Run:
    def __init__(self, options, cluster):
        self.options, self.cluster = options, cluster
        self.leaders, self.outcomes = Leaders(), queue.Queue()
        self.api, self.load = self.make_api("faults"), Load(self.make_api)
        self.order = random.Random(f"{options.seed} order")
        self.begun, self.unjudged = time.monotonic(), set()

    def make_api(self, name):
        return Api(self.cluster, random.Random(f"{self.options.seed} {name}"), self.leaders)

    def elapsed(self):
        return time.monotonic() - self.begun

    def say(self, text):
        print(f"{self.elapsed():7.1f} s  {text}", flush=True)

    def spawn(self, function, *arguments):
        def report():
            try:
                self.outcomes.put(function(*arguments))
            except Exception as error:
                self.outcomes.put(error)

        in_background(report)

    def supervise(self):
        """Returns the first error of any thread or node, or None when all episodes are over."""
        self.spawn(self.direct)
        while True:
            try:
                self.cluster.check_running()
                return self.outcomes.get(timeout=0.2)
            except queue.Empty:
                pass
            except Wrong as error:
                return error

    def direct(self):
        options = self.options
        self.cluster.found()
        self.cluster.is_upgraded = upgrade.version_of(self.cluster.nodes[0]) >= 2
        for client in self.load.clients:
            self.spawn(self.load.drive, client)
        if options.previous:
            self.say("upgrade")
            upgrade.Upgrade(self.api, options.previous, options.kvserver).run(self.disturb_upgrade)
        self.cluster.is_upgraded = True
        chosen = [EPISODES[name] for name in options.only or EPISODES]
        if not options.shim and (left_out := [each for each in chosen if each in OF_DISKS]):
            skip(f"{', '.join(each.__name__ for each in left_out)}: there is no --shim")
            chosen = [each for each in chosen if each not in left_out]
        last = [each for each in chosen if each in trials_of_writes.LAST]
        repeated = [each for each in chosen if each not in last]
        self.play_round(repeated)
        while repeated and self.elapsed() < options.seconds:
            is_full = options.only or self.order.random() < 0.25
            self.play_round([each for each in repeated if is_full or each not in COSTLY])
        self.play_round(last)

    def disturb_upgrade(self):
        until = self.elapsed() + self.options.seconds / 30
        self.strike(self.order.choice(faults.MILD))
        while self.elapsed() < until:
            self.strike(self.order.choice(faults.MILD))

    def play_round(self, episodes):
        episodes = self.order.sample(episodes, len(episodes))
        for fault in (each for each in episodes if each in faults.ALL):
            self.strike(fault)
        with self.load.paused():
            self.audit()
            for trial in (each for each in episodes if each not in faults.ALL):
                self.try_out(trial)
            self.audit()

    def strike(self, fault):
        self.say(fault.__name__)
        lag = self.order.choice((0, 0, 0.02))
        with self.cluster.network.delaying({link: self.order.uniform(0, lag) for link in LINKS}):
            fault(self.api)
        self.cluster.wait_ready()
        promises.RESUMES.count()
        time.sleep(self.order.uniform(0, 0.6))

    def try_out(self, trial):
        def once():
            self.cluster.wait_ready()
            self.say(trial.__name__)
            trial(self.api)

        if not reach_verdict(once, self.say):
            self.unjudged.add(trial)
        self.cluster.wait_ready()

    def audit(self):
        """Every node has exactly the model's keys, so no entry was skipped or applied twice."""
        for node in self.cluster.nodes:
            for owner in self.load.owners:
                found = self.api.listing(owner.timeline.prefix, [node])
                promises.CONTINUES.check_equal(found, owner.timeline.now.state, f"{node} has")
        check_replicas_agree(self.api, "counter")

    def summarize(self):
        for promise in promises.ALL:
            remark = f" ({promise.unreachable})" if promise.unreachable else ""
            print(f"{promise.checks:9}  {promise.words}{remark}")
        self.say(f"{self.load.steps} steps of clients, and no promise is broken")
        if self.unjudged:
            names = sorted(trial.__name__ for trial in self.unjudged)
            print("the machine was too busy for a verdict in", *names)
        missed = promises.never_checked(required_promises(self.options, self.unjudged))
        expect(not missed, f"never checked: {missed}")


def required_promises(options, unjudged):
    """The promises that a run with these options must have checked."""
    required = set() if options.only else set(promises.ALL) - upgrade.PROMISES
    required -= promises_of([*unjudged, *([] if options.shim else OF_DISKS)])
    return required | upgrade.PROMISES if options.previous else required


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kvserver")
    parser.add_argument("--store", choices=STORES, default="memory")
    parser.add_argument("--seconds", type=float, default=0, help="go on for so long at least")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6))
    parser.add_argument("--previous", metavar="KVSERVER",
                        help="begin with this earlier release and upgrade; empty: do not")
    parser.add_argument("--shim", action="append", default=[], type=os.path.abspath,
                        help="slow_sync_shim and then power_cut_shim, for the faults of disks")
    parser.add_argument("--only", nargs="+", choices=EPISODES, metavar="EPISODE",
                        help=", ".join(EPISODES))
    return parser.parse_args()


def main():
    options = parse_options()
    if options.previous and not os.path.exists(options.previous):
        return skip(f"there is no {options.previous} to upgrade from; --previous= leaves that out")
    print(f"--seed={options.seed} --store={options.store}", flush=True)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    folder = tempfile.mkdtemp(prefix="promises-")
    binary = options.previous or options.kvserver
    with CheckedCluster(binary, folder, FLAGS, options.shim) as cluster:
        for node, store in zip(cluster.nodes, itertools.cycle(STORES[options.store])):
            node.flags.append(f"--store={store}")
        run = Run(options, cluster)
        error = run.supervise()
    if error:
        print(*last_lines(cluster.nodes, 5), *traceback.format_tb(error.__traceback__), sep="")
        run.say(f"FAILED with --seed={options.seed}; logs and data are in {folder}\n{error!s}")
        return 1
    shutil.rmtree(folder)
    run.summarize()
    return 0


if __name__ == "__main__":
    code = main()
    sys.stdout.flush()
    os._exit(code)  # Clients may still wait for the nodes that have gone.
