#!/usr/bin/env -S python3 -B
"""service.py PROGRAM: runs the ledger example on real processes, through every flag and request."""
import json
import re
import shutil
import signal
import ssl
import subprocess
import sys
from pathlib import Path

from rig import checks
from rig.checks import Wrong, expect
from rig.ports import HOST, take_ports
from rig.process import Console, scratch
from rig.tls import tls_flags

PATIENCE = 120
OUT_OF_TIME = re.compile("^error: .*(until the deadline|did not end in time|may or may not have)")
DEPOSIT = 'deposit {"account":"ann","cents":500}'
FREEZE = 'freeze {"account":"ann","seconds":3600}'


def wait_for(what, condition):
    checks.wait_for([], condition, what, PATIENCE)


class Node(Console):
    def __init__(self, program, folder, number, name=None):
        super().__init__(folder, name or f"ledger-{number}", PATIENCE)
        self.feed = Path(folder) / f"feed-{name or number}"
        self.words = [program, f"--id={number}", f"--data={folder}/data-{name or number}",
                      f"--feed={self.feed}", f"--tls={folder}"]
        self.requests = 0

    def begin(self, *flags):
        self.start(*self.words, *flags)

    def answer(self, line):
        """Repeats a request for which a busy machine has left the cluster too little time."""
        answers = []
        wait_for(line, lambda: answers.append(self.ask(line)) or
                 not OUT_OF_TIME.match(answers[-1]))
        expect(not answers[-1].startswith("error: "), f"'{line}' gets {answers[-1]}")
        return answers[-1]

    def command(self, text):
        """Returns the index and the outcome."""
        self.requests += 1
        index, reply = self.answer(f"as {self.feed.name} {self.requests} {text}").split(" ", 1)
        return index, json.loads(reply)["outcome"]

    def metrics(self):
        lines = [self.ask("metrics")]
        while lines[-1]:
            lines.append(self.process.stdout.readline().decode().strip())
        return {name: int(value) for name, value in (line.split() for line in lines[:-1])}

    def has_fed(self, text):
        wait_for(f"the feed has {text}", lambda: self.feed.exists() and
                 text in self.feed.read_text())

    def terminate(self):
        self.process.send_signal(signal.SIGTERM)
        expect(self.process.wait(PATIENCE) == 0, "SIGTERM does not end the node cleanly")


def serves_version_1(one, two):
    one.command('open {"account":"ann"}')
    one.command('open {"account":"bob"}')
    first = one.answer(f"as till 1 {DEPOSIT}")
    expect(two.answer(f"as till 1 {DEPOSIT}").split()[1] == first.split()[1], "another reply")
    expect(two.answer(f"balance ann {first.split()[0]}") == "500", "a retry was paid twice")
    expect(two.answer("balance eve") == "no such account", "a missing account has a balance")
    for wrong in ("steal {}", "", "open {", 'deposit {"account":"ann"}', f"as till x {DEPOSIT}",
                  "remove me", "balance ann soon", FREEZE, 'plan {"percent":1,"millis":5}'):
        expect(one.ask(wrong).startswith("error: "), f"'{wrong}' is not refused")
    expect(one.command('transfer {"from":"ann","to":"bob","cents":501}')[1] == "no_funds", "debt")
    two.has_fed(f'{DEPOSIT} -> {{"outcome":"done","receipt":3}}\n')
    expect(two.feed.read_text().count(DEPOSIT) == 1, "the feed has the retry too")
    expect(two.metrics()["ledger_version"] == 1, "the version is not held")


def bounds_the_replay_of_interest(node, address):
    """Without a snapshot, a restart would repeat every payment on every account."""
    node.begin(f"--members={address}", "--interest-every=1ms")
    node.has_fed("plan")

    def has_snapshot():
        entries = int(node.command(DEPOSIT)[0])
        expect(entries < 5_000, f"there is no snapshot after {entries} entries")
        files = node.folder.glob(f"data-{node.name}/snapshots/*")
        return any(file.stat().st_size for file in files)

    wait_for("a snapshot", has_snapshot)
    node.terminate()


def takes_no_snapshot_for_quick_commands(node, address):
    node.begin(f"--members={address}", "--interest-every=1h")
    for _ in range(1500):
        node.answer(DEPOSIT)
    node.terminate()
    files = list(node.folder.glob(f"data-{node.name}/snapshots/*"))
    expect(not files, f"deposits have caused the snapshots {files}")


def main(program, folder):
    for flags in ([], ["--id=x"], ["--id=1", "--data=d", "--colour=red"], ["--id"]):
        refused = subprocess.run([program, *flags], capture_output=True, text=True, cwd=folder)
        expect(refused.returncode == 2 and "usage: " in refused.stderr, f"{flags} are taken")

    tls_flags(folder)
    shutil.copy(folder / "node.pem", folder / "ca.pem")
    addresses = [f"{HOST}:{port}" for port in take_ports(4)]
    members = f"--members={addresses[0]},{addresses[1]}"
    one, two, three = (Node(program, folder, number) for number in (1, 2, 3))
    for node in (one, two):
        node.begin(members, "--hold-version=1")
    serves_version_1(one, two)
    shown = ssl.get_server_certificate((HOST, int(addresses[0].split(":")[1])))
    expect(shown == (folder / "node.pem").read_text(), "the Raft port has another certificate")
    expect(one.answer(f"backup {folder}/backup").startswith("saved up to "), "no backup")

    for node, priority in ((one, 1), (two, 5)):
        node.terminate()
        node.begin(members, f"--priority={priority}")
    wait_for("node 2 leads", lambda: two.metrics()["ledger_is_leader"])
    for node in (one, two):
        wait_for("the version rises", lambda: node.metrics()["ledger_version"] == 3)
    expect(one.command(FREEZE)[1] == "done", "the upgraded cluster lacks the new command")
    expect(two.command('transfer {"from":"ann","to":"bob","cents":1}')[1] == "frozen", "thawed")
    expect(two.command('close {"account":"ann"}')[1] == "not_empty", "the old rule holds")

    three.begin(f"--listen={addresses[2]}", f"--join={addresses[0]}")
    expect(three.answer("balance ann") == "500", "the new member lacks the books")
    expect(one.answer("remove 3") == "removed", "the member stays")
    expect(three.process.wait(PATIENCE) == 1, "a removed node does not end with a failure")
    for node in (one, two):
        node.terminate()

    # The backup has the format of version 1, and the log before it is gone.
    restored = Node(program, folder, 1, "restored")
    restored.begin(f"--members={addresses[3]}", f"--restore={folder}/backup",
                   "--interest-every=100ms")
    restored.has_fed(' books {"balances":{"ann":')
    restored.has_fed('plan {"percent":1,"millis":100} -> {"outcome":"done"')
    wait_for("interest is paid", lambda: int(restored.answer("balance ann")) > 500)
    # The feed's copy is not told the time, and must know of the interest all the same.
    transfer = 'transfer {"from":"ann","to":"bob","cents":501}'
    expect(restored.command(transfer)[1] == "done", "the interest cannot be spent")
    restored.has_fed(f'{transfer} -> {{"outcome":"done"')
    restored.process.stdin.close()
    expect(restored.process.wait(PATIENCE) == 0, "the end of the input does not end the node")
    bounds_the_replay_of_interest(Node(program, folder, 1, "paying"), addresses[3])
    takes_no_snapshot_for_quick_commands(Node(program, folder, 1, "busy"), addresses[3])


if __name__ == "__main__":
    try:
        with scratch() as place:
            main(str(Path(sys.argv[1]).resolve()), place)
    except Wrong as wrong:
        sys.exit(str(wrong))
