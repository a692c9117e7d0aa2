"""The clients of cache_life.py. They are processes, so that they do not delay each other."""
import contextlib
import http.client
import multiprocessing
import random
import time
from collections.abc import Iterable, Iterator

from rig.checks import BROKEN_CONNECTION, PATIENCE
from rig.node import Node

KEY_COST = 276  # What --max-data counts for one of these keys, beside its value.
DAY = 86400
FILLERS = 4
BATCH_KEYS = 64


def succeeds(link: http.client.HTTPConnection, method: str, target: str, body: str = "") -> bool:
    try:
        link.request(method, target, body or None)
        reply = link.getresponse()
        reply.read()
        return reply.status == 200
    except BROKEN_CONNECTION:
        link.close()
        return False


class Keys:
    """As many keys as fill `limit` bytes, in four quarters with the prefixes 0/ to 3/."""

    def __init__(self, limit: int, are_small: bool) -> None:
        least, most = (50, 500) if are_small else (100, 16_000)
        self.values = ["v" * int(least * (most / least) ** (n / 255)) for n in range(256)]
        self.cost = sum(map(len, self.values)) // len(self.values) + KEY_COST
        self.count = limit // self.cost

    def batch(self, numbers: Iterable[int], ttl: float = DAY) -> str:
        """The multiplication scatters the keys, so that their order is not that of the heap."""
        return "[" + ",".join(
            f'{{"op":"put","key":"{n % 4}/{n * 2654435761 % 2**32:08x}",'
            f'"ttl":"{max(int(ttl * 1000), 1)}ms","value":"{random.choice(self.values)}"}}'
            for n in numbers) + "]"


class Clients:
    """Writes `rate` bytes a second, if any, and asks each serving node for /livez every 20 ms."""

    def __init__(self, nodes: list[Node], keys: Keys, rate: float) -> None:
        self.nodes, self.keys, self.rate = nodes, keys, rate
        self.context = multiprocessing.get_context("fork")
        self.is_away = self.context.Array("b", len(nodes))
        self.silence, self.slowest_write, self.failures = (
            self.context.Value("d") for _ in range(3))

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        processes = [self.context.Process(target=self.probe, args=(node,)) for node in self.nodes]
        if self.rate:
            processes.append(self.context.Process(target=self.write_steadily))
        with contextlib.ExitStack() as stack:
            for process in processes:
                process.start()
                stack.callback(process.kill)
            yield

    @contextlib.contextmanager
    def avoiding(self, node: Node) -> Iterator[None]:
        self.is_away[node.number - 1] = True
        yield
        self.is_away[node.number - 1] = False

    def take_figures(self) -> list[float]:
        """The longest silence, the slowest write and the failed writes since the last call."""
        figures = []
        for shared in (self.silence, self.slowest_write, self.failures):
            with shared.get_lock():
                figures.append(shared.value)
                shared.value = 0
        return figures

    def fill(self, numbers: range, deadline: float | None = None) -> None:
        """Writes these keys as fast as possible. They live for a day, or until the deadline."""
        def write_part(part: range) -> None:
            link = self.nodes[0].connect(PATIENCE)
            for at in range(0, len(part), BATCH_KEYS):
                ttl = deadline - time.monotonic() if deadline else DAY
                self.write(link, self.keys.batch(part[at:at + BATCH_KEYS], ttl))

        fillers = [self.context.Process(target=write_part, args=(numbers[n::FILLERS],), daemon=True)
                   for n in range(FILLERS)]
        for filler in fillers:
            filler.start()
        for filler in fillers:
            filler.join()

    def write(self, link: http.client.HTTPConnection, batch: str) -> None:
        begun = time.monotonic()
        if not succeeds(link, "POST", "/v1/batch", batch):
            with self.failures.get_lock():
                self.failures.value += 1
        with self.slowest_write.get_lock():
            self.slowest_write.value = max(self.slowest_write.value, time.monotonic() - begun)

    def write_steadily(self) -> None:
        """A fifth of the keys do not fit, so the full cache keeps evicting."""
        while True:
            node = next((each for each in self.nodes if self.serves(each)), None)
            if node is None:
                time.sleep(0.02)
                continue
            with contextlib.closing(node.connect(PATIENCE)) as link:
                due = time.monotonic()
                while self.serves(node):
                    numbers = random.sample(range(self.keys.count * 5 // 4), BATCH_KEYS)
                    self.write(link, self.keys.batch(numbers))
                    # After a stall, it makes up for one second at most.
                    due = max(due, time.monotonic() - 1) + BATCH_KEYS * self.keys.cost / self.rate
                    time.sleep(max(0, due - time.monotonic()))

    def probe(self, node: Node) -> None:
        link, asked = node.connect(PATIENCE), None
        while True:
            time.sleep(0.02)
            asked = asked or time.monotonic()
            is_answered = self.serves(node) and succeeds(link, "GET", "/livez")
            if self.serves(node):
                with self.silence.get_lock():
                    self.silence.value = max(self.silence.value, time.monotonic() - asked)
            else:
                link.close()
            if is_answered or not self.serves(node):
                asked = None

    def serves(self, node: Node) -> bool:
        return not self.is_away[node.number - 1]
