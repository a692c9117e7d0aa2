"""obedient_operator.py RAFTCTL PROGRAM [--all | ROW...]: an operator does whatever raftctl says.

Each row brings real nodes into one state. The operator then asks each running node, and carries out
each advice whose condition is true, until all is well. A group must keep what its best survivor
had, which is everything if it still had a majority. Data that was moved away counts as lost.
"""
import itertools
import re
import sys
import time

from operated_nodes import PAGE, Node, advice_in, must, raftctl, until
from rig.checks import PATIENCE, expect, run_cases
from rig.process import scratch

# `replaced` and `left` are back with their old data, after a replacement or after a recovery.
STATES = ("sound", "stopped", "empty", "replaced", "left")
IN_CI = ("sound-empty-empty", "sound-stopped-empty", "sound-sound-replaced", "sound-left-left",
         "sound-empty-left", "stopped-empty-empty", "empty-empty-replaced", "groups", "rollout")
SECONDS_BETWEEN_ROUNDS = 1.5  # In this time the nodes meet. No verdict depends on it.


class Host(Node):
    """A node, and what its operator knows without raftctl."""
    count = 0  # The state on its disk.
    is_lost = is_replaced = is_gone = False

    def runs(self):
        return self.process is not None and self.process.poll() is None

    def status(self):
        return raftctl("status", self.directory).stdout

    def groups(self):
        return re.split(r"^(?=group )", self.status(), flags=re.M)[1:]

    def cluster_now(self):
        return re.findall(r"\Anode .* cluster (\w{32})", self.status())

    def leads(self):
        return re.search(r"^group \d+: leader", self.status(), re.M)

    def last_entry(self):
        found = re.search(r"last entry: term (\d+), index (\d+)",
                          raftctl("inspect", self.directory).stdout)
        return tuple(map(int, found.groups())) if found else (0, 0)

    def gate(self, seconds):
        """Runs the command of "Restart or upgrade the nodes"."""
        flags = re.search(r"^raftctl status /var/lib/app (.*)", PAGE.read_text(), re.M)[1]
        return raftctl("status", self.directory, *flags.replace("5m", f"{seconds}s").split())

    def join(self, text):
        self.lose_disk()
        for line in re.findall(r"^ +raftctl join .*", text, re.M):
            must(*advice_in(line, "join", DIRECTORY=self.directory, ID=self.id))
        self.is_lost = False
        self.run()
        must_catch_up(self)


def must_catch_up(host):
    host.shows(r"voter.*this node", 0)
    host.count = int(host.ask("get"))


class Operator:
    def __init__(self, folder, size):
        self.folder, self.members, self.old_hosts = folder, [], []
        self.members += [Host(folder, id, self.members) for id in range(1, size + 1)]
        for host in self.members:
            host.run()
        self.write(self.members)

    def write(self, hosts):
        expect(hosts[0].ask("count").isdigit(), "the cluster takes no command")
        for host in hosts:
            must_catch_up(host)

    def running(self):
        """Those with the oldest data come first, because their advice is the most likely to err."""
        hosts = [host for host in self.old_hosts + self.members if host.runs()]
        return sorted(hosts, key=lambda host: (host.is_lost, host.count))

    def newest(self):
        return max(self.members, key=lambda host: host.count)

    def leader(self):
        """Of the cluster that has the data, which the recipes tell the operator to check."""
        cluster = self.newest().cluster_now()
        return next((host for host in self.running()
                     if host.leads() and host.cluster_now() == cluster), None)

    def is_majority_lost(self, group):
        voters = re.findall(r"^  \d+  (\S+)  voter", group, re.M)
        lost = [host for host in self.members if host.is_lost and host.address in voters]
        return voters and 2 * len(lost) >= len(voters)

    # The recipes of operating.md.

    def pass_gate(self):
        for host in self.members:
            done = host.gate(PATIENCE // 2)
            expect(done.returncode == 0, f"the gate stays closed in a sound cluster: {done}")

    def restart(self, host):
        until(lambda: not host.leads() or raftctl("transfer", host.directory).returncode == 0,
              "a transfer")
        self.pass_gate()
        host.stop()
        host.run()

    def replace(self, host):
        leader = self.leader()
        if not leader or leader is host:
            return
        host.stop(kill=True)
        if host.is_replaced or host.is_gone:
            return
        until(lambda: re.search("removed node|not among", str(
            raftctl("remove", leader.directory, host.id))), "a removal")
        host.join(f" raftctl join DIRECTORY --id=ID --cluster={leader.cluster()} "
                  f"--through={leader.address}")

    def recover(self, host):
        if not all(map(self.is_majority_lost, host.groups())):
            return host.answers("rescue", "ok")
        self.stop_all()
        self.recover_on(max(self.old_hosts + self.members, key=Host.last_entry), self.members)

    def end_second_cluster(self, _):
        if leader := self.leader():
            strays = [host for host in self.running()
                      if host.cluster_now() not in ([], leader.cluster_now())]
            for host in strays:
                host.stop(kill=True)
            for host in strays:
                until(self.leader, "a leader")
                self.replace(host)

    def recover_on(self, survivor, members):
        self.stop_all()
        steps = must("recover", survivor.directory, f"--id={survivor.id}", "--yes")
        survivor.run()
        for host in members:
            if host is not survivor and not host.is_gone:
                host.join(steps)

    def stop_all(self):
        for host in self.running():
            host.stop(kill=True)

    def start_stopped(self):
        for host in self.members:
            if not host.runs() and not host.is_gone:
                host.run()

    # The advice.

    def obey(self, host):
        """Stops after a step that outdates the rest of the answer."""
        processes = [each.process for each in self.running()]
        for group in host.groups():
            for sentence, command in re.findall(r"^    (\S.*)\n(      .*)?", group, re.M):
                self.carry_out(host, group, sentence, command)
                if processes != [each.process for each in self.running()]:
                    return print(f"{host} said: {sentence} {command.strip()}", flush=True)

    def carry_out(self, host, group, sentence, command):
        """A condition that is not known here counts as true."""
        if re.search("[Ss]ee whether .* runs?,|^Start ", sentence):
            self.start_stopped()
        if "lost for good" in sentence and not self.is_majority_lost(group):
            return
        if "another host has replaced this node, keep this one stopped" in sentence:
            if host.is_replaced:
                host.stop(kill=True)
        elif named := re.search(r'follow "(.*)" in operating.md', sentence):
            expect(f"\n## {named[1]}\n" in PAGE.read_text(), f"there is no recipe {named[1]}")
            {"Replace a lost disk": self.replace,
             "Recover from a lost majority": self.recover,
             "End a second cluster": self.end_second_cluster,
             "Get past a fatal command": lambda _: None}[named[1]](host)
        elif "raftctl remove" in command:
            words = advice_in(command, "remove", DIRECTORY=(self.leader() or host).directory)
            target = self.members[int(words[2]) - 1]
            if target.is_lost or "its host is lost" not in sentence:
                expect(target.is_lost or target is host, f"{host} has the sound {target} removed")
                if raftctl(*words).returncode == 0:
                    until(self.leader, "a leader")
                    self.replace(target)
        elif "raftctl recover" in command:
            expect(not self.leader(), f"{host} gives up a group that has a majority:\n{group}")
            self.recover_on(host, self.members)
        elif "raftctl join" in command:
            expect(self.leader(), f"{host} gives up what may be the last copy:\n{group}")
            self.replace(host)

    def is_all_well(self):
        wanted = [host for host in self.members if not host.is_gone]
        answers = [raftctl("status", host.directory) for host in wanted]
        return (set(self.running()) == set(wanted)
                and all(each.returncode == 0 and each.stdout.count("  voter") >= len(wanted)
                        and "AWAY" not in each.stdout for each in answers))

    def work(self):
        deadline = time.monotonic() + PATIENCE
        while not self.is_all_well():
            if time.monotonic() > deadline:
                expect(False, "no advice helps:\n" + "".join(map(Host.status, self.running())))
            time.sleep(SECONDS_BETWEEN_ROUNDS)
            for host in self.running():
                self.obey(host)


def move_to_new_host(operator, old):
    old.stop(kill=True)
    old.is_replaced, old.members = True, list(operator.members)
    operator.old_hosts.append(old)
    folder = operator.folder / f"new host {old.id}"
    folder.mkdir()
    new = operator.members[old.id - 1] = Host(folder, old.id, operator.members)
    operator.write([host for host in operator.members if host is not new])
    until(lambda: operator.replace(new) or new.runs(), "a replacement")
    operator.write(operator.members)


def three_nodes(folder, row):
    operator = Operator(folder, 3)

    def those(*states):
        return [host for host, state in zip(operator.members, row) if state in states]
    for host in those("replaced"):
        move_to_new_host(operator, host)
    current = those("sound", "stopped", "empty", "replaced")
    if those("left"):
        operator.recover_on(current[0], current)
    else:
        current.pop(0).stop(kill=True)  # It misses a command, so the survivors differ.
    operator.write(current)
    operator.stop_all()
    for host in those("empty"):
        host.lose_disk()
        host.is_lost, host.count = True, 0
    best = operator.newest().count
    for host in operator.old_hosts + those("sound", "empty", "replaced", "left"):
        host.run()
    operator.work()
    for host in operator.members:
        host.answers("get", str(best))


def groups_on_different_nodes(folder, _):
    """Group 8 loses its majority. Group 0 and group 7, which its survivor lacks, keep theirs."""
    operator = Operator(folder, 5)
    one, two, three, four, five = operator.members
    for line, hosts in (("place 7 1 2", (one, two)), ("place 8 3 4 5", (three, four, five))):
        for host in hosts:
            host.answers(line, "ok")
        hosts[0].answers("placed count", "1")
    for host in (four, five):
        host.lose_disk()
        host.is_lost, host.is_gone, host.count = True, True, 0
    one.answers("count", "2")
    one.answers("placed count", "2")
    operator.work()
    for host, placed in ((one, "2"), (two, "2"), (three, "1")):
        host.answers("get", "2")
        host.answers("placed get", placed)


def an_upgraded_node_dies(folder, _):
    """Stopping the last node would then cost the majority."""
    operator = Operator(folder, 3)
    one, two, three = operator.members
    operator.restart(one)
    operator.restart(two)
    one.stop(kill=True)
    operator.write([two, three])
    for host in (two, three):
        host.shows(r"^  1 .* AWAY")
        done = host.gate(1)
        expect(done.returncode == 1 and "voter 1 is away" in done.stderr, f"the gate says {done}")
    operator.work()
    operator.restart(three)
    operator.pass_gate()
    for host in operator.members:
        host.answers("get", "2")


def case(play, row):
    def run(_):
        with scratch() as folder:
            play(folder, row)
    run.__name__ = "-".join(row)
    return run


# The order of the nodes does not matter. Three stopped nodes give no advice, three empty ones have
# nothing to lose, and a recovery cannot leave all three behind.
ROWS = [row for row in itertools.combinations_with_replacement(STATES, 3)
        if set(row) not in ({"stopped"}, {"empty"}, {"left"})]
CASES = [*(case(three_nodes, row) for row in ROWS), case(groups_on_different_nodes, ["groups"]),
         case(an_upgraded_node_dies, ["rollout"])]

if __name__ == "__main__":
    sys.exit(run_cases(CASES, None, None if "--all" in sys.argv else sys.argv[3:] or IN_CI))
