"""Runs libraft/examples/shards.cpp on five processes: shards_example.py PROGRAM.

While clients write to all shards, one shard is added, moved, moved back and dropped, and a node is
killed. Catches a lost write, a move that never ends, a replica that stays on a disk, and a process
that outlives its failed replica.
"""

import itertools
import os
import random
import shutil
import sys
import threading
import time

from rig import checks
from rig.ports import HOST, take_ports
from rig.process import Console, scratch

IDS = range(1, 6)
PATIENCE = 120


def wait_for(what, condition):
    checks.wait_for([], condition, what, PATIENCE)


class Writer(threading.Thread):
    """Writes new keys through any node, and remembers those that were acknowledged."""

    def __init__(self, nodes, shard):
        super().__init__(daemon=True)
        self.nodes, self.shard, self.written, self.is_over = nodes, shard, [], False
        self.start()

    def run(self):
        for key in itertools.takewhile(lambda _: not self.is_over, itertools.count()):
            if self.nodes[random.choice(IDS)].ask(f"put {self.shard} {key} v{key}") == "ok":
                self.written.append(key)
            time.sleep(0.02)

    def goes_on(self):
        wanted = len(self.written) + 5
        wait_for(f"{self.shard} takes writes", lambda: len(self.written) >= wanted)

    def check(self, node):
        for key in list(self.written):
            replies = []

            def is_read():
                replies.append(node.ask(f"get {self.shard} {key}"))
                return not replies[-1].startswith(("error: ", "ask "))

            wait_for(f"{self.shard} is read", is_read)
            assert replies[-1] == f"= v{key}", f"{self.shard} has lost key {key}: {replies[-1]}"


def main(program, folder):
    addresses = [f"{HOST}:{port}" for port in take_ports(len(IDS))]
    nodes = {number: Console(folder, f"shards-{number}") for number in IDS}
    for number, node in nodes.items():
        node.start(program, str(number), *addresses)
    places, writers = {}, {}

    def settle():
        wanted = [str(sum(number in on for on in places.values())) for number in IDS]
        wait_for(
            f"the disks hold {places}",
            lambda: [node.ask("groups") for node in nodes.values()] == wanted,
        )
        for shard in places:
            writers[shard].goes_on()

    def place(shard, *on):
        line = f"place {shard} " + " ".join(map(str, on))
        wait_for(line, lambda: nodes[1].ask(line) == "ok")
        places[shard] = on
        writers[shard] = writers.get(shard) or Writer(nodes, shard)

    place("users", 1, 2, 3)
    place("orders", 3, 4, 5)
    settle()
    assert nodes[1].ask("get orders 0") == "ask 3 4 5"
    assert nodes[1].ask("place carts 1 6") == "no such nodes"
    for on in ((1, 2, 3), (3, 4, 5), (1, 2, 4)):
        place("carts", *on)
        if on == (1, 2, 4):
            nodes[4].stop(kill=True)
            nodes[4].start(program, "4", *addresses)
        settle()
        writers["carts"].check(nodes[on[0]])

    assert nodes[2].ask("drop carts") == "ok"
    del places["carts"]
    settle()
    assert nodes[1].ask("get carts 0") == "no such shard"
    for writer in writers.values():
        writer.is_over = True
        writer.join()
    for shard, on in places.items():
        writers[shard].check(nodes[on[-1]])
    lost = nodes.pop(5)
    lost.stop(kill=True)
    shutil.rmtree(folder / "node-5")
    assert lost.start(program, "5", *addresses).process.wait(PATIENCE) == 1
    for node in nodes.values():
        node.process.stdin.close()
    for node in nodes.values():
        assert node.process.wait(PATIENCE) == 0
    print({shard: len(writer.written) for shard, writer in writers.items()}, "writes were kept")


if __name__ == "__main__":
    with scratch() as place_for_data:
        main(os.path.abspath(sys.argv[1]), place_for_data)
