"""shards_example.py PROGRAM RAFTCTL [SEED [CASE...]]: runs examples/shards.cpp on six nodes.

Shards are placed, moved, dropped and created again while nodes are killed or stay down. Catches a
lost write, a dropped value that returns, a replica that does not settle where the catalogue says,
a dropped group that is not deleted for good, and a write that fails on a healthy cluster.
"""
import os
import random
import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from rig import checks
from rig.checks import expect
from rig.ports import HOST, take_ports
from rig.process import Console, last_lines, scratch

IDS = (1, 2, 3, 4, 5, 6)
NAMES = ("users", "orders", "carts")
PATIENCE = 120


def words(numbers):
    return " ".join(map(str, sorted(numbers)))


class Cluster:
    """The processes."""

    def __init__(self, program, raftctl, folder):
        self.program, self.raftctl, self.folder = program, raftctl, folder
        self.addresses = [f"{HOST}:{port}" for port in take_ports(len(IDS))]
        self.nodes = {number: Console(folder, f"shards-{number}", PATIENCE) for number in IDS}
        self.up = []
        self.log_starts = {}
        self.start(*IDS)

    def start(self, *numbers):
        for number in numbers:
            node = self.nodes[number]
            self.log_starts[number] = len(node.logged()) if node.process else 0
            node.launch([self.program, str(number), *self.addresses], bufsize=0,
                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.up = sorted({*self.up, *numbers})

    def kill(self, *numbers):
        for number in numbers:
            print(f"kill {number}")
            expect(not self.nodes[number].has_crashed(), f"node {number} has exited by itself")
            self.nodes[number].stop(kill=True)
            self.up.remove(number)

    def ask(self, number, line, **options):
        return self.nodes[number].ask(line, **options)

    def answers(self, number, line, *wanted):
        answer = self.ask(number, line)
        expect(answer in wanted, f"node {number} answers {line!r} with {answer!r}, not {wanted}")

    def wait_for(self, what, condition):
        checks.wait_for([self.nodes[number] for number in self.up], condition, what, PATIENCE)

    def control(self, verb, number, *more):
        return subprocess.run([self.raftctl, verb, f"node-{number}", *more], cwd=self.folder,
                              text=True, capture_output=True, timeout=PATIENCE)

    def deleted_on(self, number):
        """The groups that the library has deleted for good since the node last started."""
        log = self.nodes[number].logged()[self.log_starts[number]:]
        return set(map(int, re.findall(r"deleted group (\d+)", log)))

    def groups_on(self, number):
        """Maps each shard's group to its members, such as ["1 voter", "4 learner"]."""
        _, *parts = re.split(r"^group (\d+):", self.control("status", number).stdout, flags=re.M)
        member = re.compile(r"^  (\d)  \S+  (\w+)", re.M)
        return {int(group): [" ".join(each) for each in member.findall(text)]
                for group, text in zip(parts[::2], parts[1::2]) if group != "0"}


class Client:
    """Sends the commands, and knows what each node must answer afterwards."""

    def __init__(self, cluster, seed):
        self.cluster, self.random = cluster, random.Random(seed)
        # How many writes fit into a wait depends on the machine, so they draw from another source.
        self.chance = random.Random(seed)
        self.places = {}
        self.recent_places = {name: [] for name in NAMES}  # Since the shards last settled.
        self.values = {name: [] for name in NAMES}  # For each key, the answers that are right.
        self.checked = dict.fromkeys(NAMES, 0)  # The keys below this number have been read.
        self.groups_seen = set()
        self.acknowledged = 0

    def some_nodes(self, count, among=IDS):
        return sorted(self.random.sample(sorted(among), count))

    def command(self, line, *wanted, interrupt=False):
        """With `interrupt`, the first node that gets the command is killed, and stays down.

        Returns the nodes that were asked.
        """
        cluster = self.cluster
        first = self.random.choice(cluster.up)
        print(f"{line}, on node {first}")
        if not interrupt:
            cluster.answers(first, line, *wanted)
            return [first]

        def kill_at_some_moment():
            time.sleep(self.random.uniform(0, 0.02))
            cluster.kill(first)

        cluster.ask(first, line, meanwhile=kill_at_some_moment)
        return [first, *self.command(line, *wanted)]

    def place(self, name, nodes, interrupt=False):
        asked = self.command(f"place {name} {words(nodes)}", "ok", interrupt=interrupt)
        if name not in self.places:  # A new shard begins on its founder alone.
            self.recent_places[name] = [[number] for number in asked]
        self.note_place(name, nodes)

    def drop(self, name, interrupt=False):
        may_be_gone = interrupt or name not in self.places
        self.command(f"drop {name}", "ok", "no such shard" if may_be_gone else "ok",
                     interrupt=interrupt)
        self.note_drop(name)

    def place_missing_shards(self):
        for name in NAMES:
            if name not in self.places:
                self.place(name, self.some_nodes(3))
        self.settle()

    def note_place(self, name, nodes):
        self.places[name] = sorted(nodes)
        self.recent_places[name].append(nodes)

    def note_drop(self, name):
        self.places.pop(name, None)
        self.values[name] = [{"="} for _ in self.values[name]]
        self.checked[name] = 0

    def at_once(self, *lines):
        """Gives each command to another node."""
        numbers = self.random.sample(self.cluster.up, len(lines))
        print(f"{lines} at once, on the nodes {numbers}")
        with ThreadPoolExecutor() as pool:
            answers = list(pool.map(self.cluster.ask, numbers, lines))
        expect(set(answers) == {"ok"}, f"{lines} get {answers}")

    def write(self, name, is_healthy):
        """Writes a new key. A node may name the shard's nodes instead, until it is a member."""
        key, nodes = len(self.values[name]), self.places[name]
        number = self.chance.choice([each for each in nodes if each in self.cluster.up])
        answer = self.cluster.ask(number, f"put {name} {key} value {key}")
        if answer == "ok":
            self.values[name].append({f"= value {key}"})
            self.acknowledged += 1
        elif answer != f"ask {words(nodes)}":
            is_excused = not is_healthy and answer.startswith("error: ")
            expect(is_excused, f"node {number} answers a write to {name} with {answer!r}")
            self.values[name].append({f"= value {key}", "="})
        return answer

    def write_to_all(self, is_healthy):
        """Leaves out shards that may lack a majority, where a write would wait for its deadline."""
        for name in self.places:
            recent = self.recent_places[name]
            down = set().union(*recent) - {*self.cluster.up}
            if 2 * len(down) < min(map(len, recent)):
                self.write(name, is_healthy)

    def is_settled_on(self, number):
        own = {name: nodes for name, nodes in self.places.items() if number in nodes}
        if self.cluster.ask(number, "groups") != str(len(own)):
            return False
        groups = self.cluster.groups_on(number)
        self.groups_seen.update(groups)
        wanted = [[f"{each} voter" for each in nodes] for nodes in own.values()]
        return sorted(groups.values()) == sorted(wanted) and all(
            self.cluster.ask(number, f"get {name} 0").startswith("=") for name in own)

    def settle(self, is_healthy=False):
        """Writes until the replicas of all running nodes are in place, and then checks the data."""
        def is_settled():
            self.write_to_all(is_healthy)
            return all(map(self.is_settled_on, self.cluster.up))

        self.cluster.wait_for(f"the shards settle at {self.places}", is_settled)
        self.recent_places = {name: [self.places[name]] if name in self.places else []
                              for name in NAMES}
        for name in self.places:
            expect(self.write(name, is_healthy=True) == "ok", f"a member does not serve {name}")
        for name in NAMES:
            earlier = range(self.checked[name])
            keys = self.chance.sample(earlier, min(len(earlier), 10))
            self.check(name, [*keys, *range(self.checked[name], len(self.values[name]))])

    def check(self, name, keys):
        cluster, nodes = self.cluster, self.places.get(name, [])
        for number in {*cluster.up} - {*nodes}:
            cluster.answers(number, f"get {name} 0",
                            f"ask {words(nodes)}" if nodes else "no such shard")
        if nodes:
            for key in keys:
                number = self.chance.choice([each for each in nodes if each in cluster.up])
                cluster.answers(number, f"get {name} {key}", *self.values[name][key])
            self.checked[name] = len(self.values[name])


def refuses_bad_input(client):
    client.place("users", [1, 2, 3])
    for line in ("place carts", "place carts 1 7", "place carts 1 x", "place carts -1", "place",
                 "place carts 1 " + "9" * 30):
        client.cluster.answers(1, line, "no such nodes")
    for line, answer in (("", "no such command"), ("founded users 1", "no such command"),
                         ("put users", "the key is missing"), ("drop carts", "no such shard")):
        client.cluster.answers(1, line, answer)
    client.settle(is_healthy=True)


def no_write_fails_on_a_healthy_cluster(client):
    """Each node writes to several shards in turn, and then the shards move under writes."""
    for name in NAMES:
        client.place(name, [1, 2, 3])
    client.settle(is_healthy=True)
    for name in NAMES * 10:
        expect(client.write(name, is_healthy=True) == "ok", f"a member does not serve {name}")
    for _ in range(2):
        for name in NAMES:
            client.place(name, client.some_nodes(3))
        client.settle(is_healthy=True)


def a_node_misses_a_move(client):
    """No member that the node knows is left to tell it. The second time, the shard moves back."""
    for moves_back in (False, True):
        client.place_missing_shards()
        old = client.places["users"]
        absent = client.random.choice(old)
        client.cluster.kill(absent)
        client.place("users", {*IDS} - {*old})
        client.settle()
        if moves_back:
            client.place("users", [absent, *client.some_nodes(2, client.places["users"])])
        client.cluster.start(absent)
        client.settle()


def a_node_misses_a_drop(client):
    nodes = client.some_nodes(3)
    client.place("orders", nodes)
    client.settle()
    client.cluster.kill(nodes[0])
    client.drop("orders")
    client.place("orders", nodes)
    client.cluster.start(nodes[0])
    client.settle()


def the_only_replica_outlasts_a_move(client):
    """The move begins while the node with the only copy of the data is down."""
    old, new = client.random.sample(IDS, 2)
    client.place("carts", [old])
    client.settle()
    client.cluster.kill(old)
    client.place("carts", [new])
    client.cluster.start(old)
    client.settle()


def commands_race(client):
    """Two nodes create a shard at once, and then one moves it while another drops it."""
    client.drop("carts")
    rivals = client.some_nodes(3), client.some_nodes(3)
    client.at_once(*(f"place carts {words(nodes)}" for nodes in rivals))
    answers = {client.cluster.ask(number, "get carts 0") for number in IDS}
    client.note_place("carts", rivals[f"ask {words(rivals[1])}" in answers])
    client.settle()
    client.at_once(f"place carts {words(rivals[0])}", "drop carts")
    client.note_drop("carts")
    if client.cluster.ask(1, "get carts 0") != "no such shard":
        client.note_place("carts", rivals[0])
    client.settle()


def founders_are_killed(client):
    for _ in range(5):
        client.drop("carts")
        client.place("carts", client.some_nodes(3), interrupt=True)
        client.cluster.start(*{*IDS} - {*client.cluster.up})
    client.settle()


def anything_happens(client):
    """At most two nodes are down at a time, so that the catalogue keeps its majority."""
    cluster, draw = client.cluster, client.random
    for _ in range(4):
        for _ in range(8):
            if len(cluster.up) == 4 or draw.random() < 0.2:
                down = sorted({*IDS} - {*cluster.up})
                cluster.start(*draw.sample(down, min(len(down), 1)))
            name, interrupt = draw.choice(NAMES), draw.random() < 0.2
            if draw.random() < 0.25:
                client.drop(name, interrupt)
            else:
                client.place(name, client.some_nodes(draw.choice((1, 2, 3, 3, 3, 5))), interrupt)
            for _ in range(draw.randrange(20)):
                client.write_to_all(is_healthy=False)
                time.sleep(0.02)  # Spreads the kills over all steps of a move.
            if len(cluster.up) > 4 and draw.random() < 0.4:
                cluster.kill(draw.choice(cluster.up))
        cluster.start(*{*IDS} - {*cluster.up})
        client.settle()


def all_nodes_restart_from_snapshots(client):
    cluster = client.cluster
    client.place_missing_shards()
    for number in IDS:
        for group in (0, *cluster.groups_on(number)):
            done = cluster.control("snapshot", number, f"--group={group}")
            expect(done.returncode == 0, done.stderr)
    cluster.kill(*IDS)
    cluster.start(*IDS)
    client.settle()


def a_lost_disk_is_replaced(client):
    """Follows "A lost disk" in groups.md. Before that, the empty node must refuse to run."""
    cluster = client.cluster
    for name in NAMES:
        client.place(name, [6, *client.some_nodes(2, IDS[:-1])])
    client.settle()
    cluster.kill(6)
    directory = cluster.folder / "node-6"
    directory.rename(cluster.folder / "lost")
    cluster.start(6)
    expect(cluster.nodes[6].process.wait(PATIENCE) == 1, "a failed replica leaves its process up")
    cluster.up.remove(6)
    directory.rename(cluster.folder / "refused")
    directory.mkdir(0o700)

    def is_removed():  # An election makes raftctl refuse.
        cluster.control("remove", 1, "6", "--group=0")
        status = cluster.control("status", 1, "--group=0").stdout
        return cluster.addresses[0] in status and cluster.addresses[5] not in status

    cluster.wait_for("node 6 leaves group 0", is_removed)
    cluster_id = re.search(r"cluster (\w+)", cluster.control("status", 1).stdout)[1]
    done = cluster.control("join", 6, "--id=6", f"--cluster={cluster_id}",
                           f"--through={cluster.addresses[0]}")
    expect(done.returncode == 0, done.stderr)
    cluster.start(6)
    client.settle()


def check_the_end(client):
    cluster = client.cluster
    for name in NAMES:
        client.check(name, range(len(client.values[name])))
    dropped = client.groups_seen.difference(*map(cluster.groups_on, IDS))
    cluster.wait_for(f"all nodes delete the groups {dropped}",
                     lambda: all(dropped <= cluster.deleted_on(number) for number in IDS))
    for node in cluster.nodes.values():
        node.process.stdin.close()
    for node in cluster.nodes.values():
        expect(node.process.wait(PATIENCE) == 0, f"{node} does not end cleanly")
    print(f"{client.acknowledged} writes were acknowledged, and {len(dropped)} groups deleted")


CASES = (refuses_bad_input, no_write_fails_on_a_healthy_cluster, a_node_misses_a_move,
         a_node_misses_a_drop, the_only_replica_outlasts_a_move, commands_race,
         founders_are_killed, anything_happens, all_nodes_restart_from_snapshots,
         a_lost_disk_is_replaced)


def main(program, raftctl, seed=None, *names):
    known = {case.__name__: case for case in CASES}
    expect(known.keys() >= {*names}, f"the cases are {', '.join(known)}")
    seed = int(seed or random.randrange(1 << 32))
    print(f"seed {seed}")
    with scratch() as folder:
        cluster = Cluster(os.path.abspath(program), os.path.abspath(raftctl), folder)
        client = Client(cluster, seed)
        try:
            for name in names or known:
                print(f"--- {name}")
                known[name](client)
            check_the_end(client)
        except Exception:
            print(*last_lines(cluster.nodes.values(), 30), sep="")
            print(*(cluster.control("status", number).stdout for number in cluster.up), sep="")
            print(f"seed {seed} has failed")
            raise


if __name__ == "__main__":
    sys.stdout.reconfigure(line_buffering=True)
    main(*sys.argv[1:]) if len(sys.argv) >= 3 else sys.exit(__doc__)
