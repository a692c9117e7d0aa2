#!/usr/bin/env -S python3 -B
"""Changes a byte at the head, in the middle and at the end of every kind of file of one node.

The node must then give only right answers and whole backups, and end up sound. Where its log or
identity is damaged, it may instead refuse to start with a message that names the file.
"""
import argparse
import pathlib
import random
import re
import shutil
import signal
import sys

import backup
from api import COMPARISON, Api, Leaders, is_transient, items_of, on_key, request
from cases import own_cluster
from rig.checks import PATIENCE, Wrong, expect
from stocked import LARGE_FLAGS, SMALL_FLAGS, stock_large, stock_small

PLACES = {"head": 0, "middle": 0.5, "end": 1}
REFUSALS = (66, 74)  # Exit codes: data is missing, or corrupt.
STATE_FOLDERS = ("kv", "snapshots")


def new_api(cluster):
    return Api(cluster, random.Random(0), Leaders())


def change_byte(path, fraction):
    content = bytearray(path.read_bytes() or b"\0")
    # The write-ahead log ends in zeros that are no data yet.
    used = len(content.rstrip(b"\0")) if path.suffix == ".log" else len(content)
    content[round(fraction * (max(used, 1) - 1))] ^= 0x55
    path.write_bytes(content)


class Case:
    def __init__(self, cluster, items, file):
        self.cluster, self.items, self.file = cluster, items, file
        self.api, self.victim = new_api(cluster), cluster.nodes[0]

    def run(self):
        """Starts the cluster, and returns a word for the outcome."""
        for node in self.cluster.nodes:
            node.start(must_run=node is not self.victim)
        self.wait(self.has_all_data, "the node shows all its data")
        self.wait(self.is_found_equal, "a comparison finds the replicas equal")
        self.wait(self.has_all_data, "the node shows all its data after the comparison")
        others = self.cluster.others(self.victim)
        self.api.fence(others)
        for node in others:
            expect(node.metric("raft_healings_total") == 0, f"the sound {node} was overwritten")
        return self.judge_refusal() if self.has_exited() else self.judge_survivor()

    def has_exited(self):
        return self.victim.process.poll() is not None

    def wait(self, condition, what):
        def is_over():
            self.cluster.check_running()
            return self.has_exited() or condition()

        self.cluster.wait(is_over, what)

    def ask(self, request):
        reply = self.api.send(request, self.victim)
        return None if is_transient(reply) else reply

    def has_all_data(self):
        """Reads in every way, each of which may fail but must not be wrong."""
        reads = (self.read_backup, self.read_count, self.read_pages, self.read_keys)
        return all([read() for read in reads])

    def check_items(self, found, what):
        wrong = [key for key in {*found, *self.items} if found.get(key) != self.items.get(key)]
        expect(not wrong, f"{what} has {len(found)} keys, and is wrong in {len(wrong)}")

    def read_backup(self):
        if reply := self.ask(request("GET", "/v1/snapshot")):
            self.check_items(backup.items_in(reply.body), "a backup")
        return reply

    def read_count(self):
        count, after = 0, None
        while reply := self.ask(request("GET", "/v1/kv", count=True, after=after)):
            count += reply.json()["count"]
            if not (after := reply.json().get("next")):
                expect(count == len(self.items), f"{count} of {len(self.items)} keys are counted")
                return True

    def read_pages(self):
        found, after = {}, None
        while reply := self.ask(request("GET", "/v1/kv", after=after)):
            page = reply.json()
            found.update(items_of(page))
            if not (after := page.get("next")):
                self.check_items(found, "a list")
                return True

    def read_keys(self):
        for key in self.api.random.sample(sorted(self.items), 20):
            if not (reply := self.ask(on_key("GET", key))):
                return False
            expect(reply.body == self.items[key].value.encode(), f"{key}: {reply.body[:200]}")
        return True

    def is_found_equal(self):
        reply = self.ask(COMPARISON)
        expect(reply is None or reply.status == 200, f"a comparison gets {reply}")
        differing = set(reply.json()["differing"] if reply else ())
        expect(differing <= {self.victim.number}, f"sound nodes differ: {reply}")
        return reply and reply.json()["verdict"] == "equal" and not reply.json()["absent"]

    def judge_refusal(self):
        code, message = self.victim.process.returncode, self.victim.last_words()
        expect(self.file.parts[0] not in STATE_FOLDERS, f"it does not heal: {message}")
        expect(code in REFUSALS, f"exit code {code}: {message}")
        # A damaged record of the log's database is named by its folder and key, or by its number.
        names = (str(self.file), self.file.name, f"{self.victim.data.name}/{self.file.parent}")
        expect(any(name in message for name in names), f"the file is not named: {message}")
        return f"refused: {message}"

    def judge_survivor(self):
        expect(self.victim.stop() == 0, f"it does not stop in order: {self.victim.last_words()}")
        inspection = self.victim.command("inspect", f"--data={self.victim.data}", seconds=PATIENCE)
        expect(inspection.returncode == 0, f"damage is left: {inspection.stdout}")
        return "healed" if any(self.victim.data.rglob("*.damaged")) else "harmless"


def copy_data(source, target, cluster):
    """Without the space that the log reserves, of which one byte is enough here."""
    for node in cluster.nodes:
        copy = target / node.data.name
        shutil.rmtree(copy, ignore_errors=True)
        shutil.copytree(source / node.data.name, copy, ignore=shutil.ignore_patterns("reserve"))


def run_cases(options, cluster, folder):
    cluster.found()
    items, files = (stock_large if options.large else stock_small)(new_api(cluster))
    copy_data(folder, folder / "sound", cluster)
    for file in files:
        for place, fraction in PLACES.items():
            if not re.search(options.only, f"{file}, {place}"):
                continue
            # All nodes go back together, since the others would refuse an older copy of one.
            copy_data(folder / "sound", folder, cluster)
            # The others must elect a leader alone, so they must not take themselves for copies.
            for other in cluster.nodes[1:]:
                (other.data / "log" / "birth").unlink()
            path = cluster.nodes[0].data / file
            path.touch()
            is_empty = path.stat().st_size == 0
            change_byte(path, fraction)
            print(f"{file}, {place}: ", end="", flush=True)
            print(Case(cluster, items, file).run(), flush=True)
            for node in cluster.nodes:
                node.stop(kill=True)
            if is_empty:
                break


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kvserver")
    parser.add_argument("--store", choices=("memory", "rocksdb"), default="rocksdb")
    parser.add_argument("--large", action="store_true",
                        help="only the second table of a level of the store, which needs 70 MB")
    parser.add_argument("--only", default="", metavar="REGEX", help="only cases whose line matches")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    flags = [f"--store={options.store}", *(LARGE_FLAGS if options.large else SMALL_FLAGS)]
    try:
        with own_cluster(options.kvserver, flags) as cluster:
            run_cases(options, cluster, pathlib.Path(cluster.folder))
    except Wrong as wrong:
        return f"FAILED: {wrong}"
    return 0


if __name__ == "__main__":
    sys.exit(main())
