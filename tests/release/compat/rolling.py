#!/usr/bin/env -S python3 -B
"""rolling.py KVSERVER LAST_KVSERVER STORE [HELD]: upgrades and downgrades three nodes under load.

Clients count, and write keys that expire or are evicted. As behind a load balancer, a node gets no
new request shortly before it is stopped. No client repeats a request, and none may fail. Under
--hold-version, all nodes and a backup go back to the last release. In the end that release must be
refused, with its data intact, if KVSERVER has raised the cluster version, and else must still work.

With HELD, the last release runs under that --hold-version, which is below its newest version.
"""
import collections
import contextlib
import itertools
import os
import re
import sys
import tempfile
import threading

from releases import LAST, VERSIONS
from rig.checks import expect, skip, wait_for
from rig.node import Node, nodes_at, wait_ready, wait_voters
from rig.ports import take_ports
from rig.process import end_processes, last_lines, scratch

PATIENCE = 120
CLIENTS = 3
PREFERRED = "--priority=2"
TOO_NEW = 76


class Load:
    def __init__(self, nodes):
        self.changed = threading.Condition()
        self.in_rotation, self.under_way = set(nodes), collections.Counter()
        self.sums, self.failures, self.has_ended = [], [], False
        self.threads = [threading.Thread(target=self.client, args=[n]) for n in range(CLIENTS)]
        for thread in self.threads:
            thread.start()

    def client(self, client):
        for turn in itertools.count(client, CLIENTS + 1):
            with self.changed:
                self.changed.wait_for(lambda: self.in_rotation or self.has_ended)
                if self.has_ended:
                    return
                nodes = sorted(self.in_rotation, key=lambda node: node.number)
                node = nodes[turn // (CLIENTS + 1) % len(nodes)]
                self.under_way[node] += 1
            try:
                self.round(node, turn)
            except Exception as error:  # Whatever surprises this client is a failed request.
                self.failures.append(f"node {node.number}: {error!r}")
            with self.changed:
                self.under_way[node] -= 1
                self.changed.notify_all()

    def round(self, node, turn):
        def ask(method, target, body=None):
            reply = node.ask(method, f"/v1/kv/{target}timeout=60s", body, timeout=PATIENCE)
            expect(reply.status < 300, f"{method} {target}: {reply.status} {reply.body[:300]}")
            return reply.body

        total = int(ask("POST", "count?op=incr&"))
        self.sums.append(total)
        ask("PUT", f"expires/{turn}?ttl=200ms&", b"soon")
        ask("PUT", f"evicted/{turn}?ttl=1h&", b"%4096d" % turn)
        expect(int(ask("GET", "count?")) >= total, "a read is stale")

    @contextlib.contextmanager
    def without(self, *nodes, then=()):
        """After the block these nodes get requests again, unless `then` names their successors."""
        with self.changed:
            self.in_rotation -= set(nodes)
            self.changed.wait_for(lambda: not any(self.under_way[node] for node in nodes))
        yield
        with self.changed:
            self.in_rotation |= set(then or nodes)
            self.changed.notify_all()

    def go_on(self, rounds):
        goal = len(self.sums) + rounds
        wait_for([], lambda: self.failures or len(self.sums) >= goal, "clients go on", PATIENCE)
        expect(not self.failures, f"requests failed: {self.failures[:3]}")

    def end(self):
        with self.changed:
            self.has_ended = True
            self.changed.notify_all()
        for thread in self.threads:
            thread.join()


def content(node):
    """The index as of which it holds, and what it holds."""
    page = node.ask("GET", "/v1/kv?consistency=stale&limit=10000").json()
    fields = ("key", "value", "create_index", "change_index", "version")
    return page["index"], [[item[name] for name in fields] for item in page["items"]]


def lasting(items):
    """Each node hides a key that is due by its own clock, before the log removes it."""
    return [item for item in items if not item[0].startswith("expires/")]


def removed_keys(node):
    return [node.metric(f"kv_{how}_total") for how in ("expired", "evicted")]


class Rolling:
    def __init__(self, new, old, store, folder, held=None):
        self.old_version, self.new_version = int(held or VERSIONS[LAST]), None
        self.hold = f"--hold-version={self.old_version}"
        self.new, self.old, self.folder = os.path.abspath(new), os.path.abspath(old), folder
        port = take_ports(10)[0]
        *self.nodes, self.spare = nodes_at(old, folder, port, 4)
        self.port_of_restored = port + 8
        self.flags = [
            f"--store={store}",
            "--election-timeout=2s",
            "--max-data=128KiB",
            "--snapshot-log-bytes=64KiB",
        ]
        self.load = None

    def replace(self, node, binary, *flags):
        """The node is down while the others compact their logs, and then leads for a while."""
        with self.load.without(node):
            expect(node.stop() == 0, f"node {node.number} did not stop in order")
            self.load.go_on(100)
            node.binary = binary
            wait_ready([node.start(*self.flags, *flags)], PATIENCE)
        self.load.go_on(20)
        if PREFERRED in flags:
            with self.load.without(*self.nodes):  # It takes four election timeouts.
                wait_for([node], lambda: node.status()["role"] == "leader", "it leads", PATIENCE)
        else:
            # A transfer has no other conflict than a target that is slow or restores a snapshot.
            body = f'{{"to":{node.number}}}'
            reply = node.ask_when_calm("/v1/cluster/leader", body, early=(409, 503, 504))
            expect(reply.status == 204, f"a transfer is answered with {reply.body}")
        self.load.go_on(30)

    def versions(self):
        return {node.status()["cluster_version"] for node in self.nodes}

    def roll(self, *steps):
        for step in steps:
            self.replace(*step)
            expect(
                self.versions() == {self.old_version},
                f"after node {step[0].number} the version is {self.versions()}",
            )
        self.expect_same()

    def expect_same(self):
        seen = []

        def is_quiet():
            seen[:] = [(*content(node), removed_keys(node)) for node in self.nodes]
            for (index, items, _), (its_index, its_items, _) in itertools.combinations(seen, 2):
                is_same = lasting(items) == lasting(its_items)
                expect(is_same or index != its_index, f"the nodes differ at index {index}")
            indexes = {index for index, _, _ in seen} | {content(node)[0] for node in self.nodes}
            return len(indexes) == 1 and lasting(seen[0][1]) == seen[0][1]

        with self.load.without(*self.nodes):
            wait_for(self.nodes, is_quiet, "all nodes are at the same index", PATIENCE)
            self.load.go_on(0)
            expect(seen[0] == seen[1] == seen[2], f"the nodes differ at index {seen[0][0]}")
            expect(min(seen[0][2]) > 0, f"expired and evicted: {seen[0][2]}")
            sums = sorted(self.load.sums)
            expect(sums == list(range(1, len(sums) + 1)), "an increment is lost or doubled")
            count = int(self.nodes[0].ask("GET", "/v1/kv/count").body)
            expect(count == len(sums), f"{len(sums)} increments made {count}")

    def expect_refused(self, node, wanted, *flags):
        node.binary = self.old
        code = node.exit_code_of_start(*self.flags, *flags, seconds=PATIENCE)
        expect(code == wanted, f"the old binary ends with {code}: {node.last_words()}")
        print("refused:", node.last_words())

    def check_way_back_is_closed(self):
        one, two, _ = self.nodes
        with self.load.without(two):
            two.stop()
            self.expect_refused(two, TOO_NEW)
            two.binary = self.new
            wait_ready([two.start(*self.flags)], PATIENCE)
        self.expect_refused(self.spare, TOO_NEW, f"--join={one.http}")
        said = self.spare.last_words()
        for version in (self.old_version, self.new_version):
            expect(re.search(rf"version {version}\b", said), said)
        expect(
            len(one.ask("GET", "/v1/cluster").json()["members"]) == 3, "the old binary has joined"
        )

    def check_way_back_is_open(self):
        """Without a hold too, the release runs on today's data and joins today's cluster."""
        one, two, _ = self.nodes
        self.replace(two, self.old)
        self.replace(two, self.new)
        with self.load.without(*self.nodes):
            wait_voters([*self.nodes, self.spare.start(f"--join={one.http}", *self.flags)])
            count = self.spare.ask("GET", "/v1/kv/count?timeout=60s").body
            expect(count == b"%d" % len(self.load.sums), f"the joined node has counted {count}")

    def check_hold_is_reported(self):
        one = self.nodes[0]
        held = one.ask("GET", "/v1/cluster").json()["members"][0].get("hold_version")
        expect(held == self.old_version, f"node 1 is said to hold the version {held}")
        wait_for(self.nodes, lambda: any("version_waits_for" in n.status() for n in self.nodes),
                 "the leader names the member that holds the version", PATIENCE)

    def check_backup(self, version):
        """The last release restores a backup of its cluster version, and refuses a newer one."""
        one = self.nodes[0]
        spare = Node(self.old, tempfile.mkdtemp(dir=self.folder), 5, self.port_of_restored)
        backup = spare.folder / "backup"
        with self.load.without(*self.nodes):
            backup.write_bytes(one.ask("GET", "/v1/snapshot").body)
            count = one.ask("GET", "/v1/kv/count").body
        restore = [*self.flags, "--bootstrap", f"--restore={backup}"]
        if version > self.old_version:
            code = spare.exit_code_of_start(*restore, seconds=PATIENCE)
            # It meets a newer format first, or else the newer version of the cluster.
            said = spare.last_words()
            expect(code != 0 and re.search("newer (version|release)", said), said)
            spare.binary = self.new
        else:
            restore.append(self.hold)
        wait_ready([spare.start(*restore)], PATIENCE)
        restored = spare.status()["cluster_version"]
        expect(restored == version, f"the backup is restored as version {restored}")
        expect(spare.ask("GET", "/v1/kv/count").body == count, "the backup has another count")
        spare.stop(kill=True)

    def begin(self, *flags):
        one, two, three = self.nodes
        wait_ready([one.start("--bootstrap", *self.flags, *flags)], PATIENCE)
        for node in (two, three):
            node.start(f"--join={one.http}", *self.flags, *flags)
        wait_voters(self.nodes, PATIENCE)
        self.load = Load(self.nodes)

    def expect_raise(self):
        wait_for(self.nodes, lambda: self.versions() == {self.new_version}, "a raise", PATIENCE)
        self.load.go_on(100)
        self.expect_same()

    def run(self):
        one, two, three = self.nodes
        new, old = self.new, self.old
        self.begin()

        # Held by one node, the version stays, and all nodes can go back.
        self.roll((one, new, self.hold), (two, new), (three, new))
        self.new_version = two.status()["max_version"]
        expect(self.new_version >= self.old_version, f"max_version is {self.new_version}")
        if self.new_version > self.old_version:
            self.check_hold_is_reported()
        self.check_backup(self.old_version)
        self.roll((three, old), (two, old), (one, old))

        # By its priority, each release takes the leadership from the other. One store is enough.
        preferred = [PREFERRED] * ("--store=memory" in self.flags)
        self.roll((one, new, *preferred), (two, new), (one, old, *preferred), (one, new))
        self.replace(three, new)
        self.expect_raise()

        if self.new_version > self.old_version:
            self.check_way_back_is_closed()
        else:
            self.check_way_back_is_open()
        self.expect_same()
        self.check_backup(self.new_version)
        print(4 * len(self.load.sums), "requests; expired and evicted:", *removed_keys(one))


class Held(Rolling):
    def run(self):
        one, two, three = self.nodes
        new, old, hold = self.new, self.old, self.hold
        self.begin(hold)
        self.roll((one, new, hold), (two, new, hold), (three, new, hold))
        self.new_version = one.status()["max_version"]
        self.check_backup(self.old_version)
        self.roll((three, old, hold), (two, old, hold), (one, old, hold))

        # One forgotten hold keeps the version, which then rises by several steps at once.
        self.roll((one, new), (two, new))
        self.replace(three, new)
        self.expect_raise()
        print(4 * len(self.load.sums), "requests; expired and evicted:", *removed_keys(one))


def main(new, old, store, held=None, kind=Rolling):
    if not os.path.exists(old):
        return skip(f"there is no kvserver of {LAST}")
    with scratch() as folder:
        rolling = (Held if held else kind)(new, old, store, folder, held)
        try:
            rolling.run()
        except Exception:
            print(*last_lines(rolling.nodes, 30), sep="")
            raise
        finally:
            end_processes(folder)
            if rolling.load:
                rolling.load.end()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) in (4, 5) else __doc__)
