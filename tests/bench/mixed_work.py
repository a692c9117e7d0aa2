"""The ordinary requests and the other work of regressions.py, and the clients that send them."""
import asyncio
import base64
import contextlib
import json
import random
import re
import socket
import time
from collections.abc import Callable, Iterable, Iterator
from multiprocessing.connection import Connection
from typing import NamedTuple

from rig.ports import HOST

MIB = 1 << 20
SIZES = {"100 B": 100, "17 kB": 17_000, "200 kB": 200_000}
KEY_COUNTS = (4, 64)
SMALL_CLIENTS = 64  # Of each kind of work that consists of small requests.
BINARY = random.Random(1).randbytes(MIB)
TIMEOUT, WORK_TIMEOUT = "timeout=2s", "timeout=30s"
PAUSE_MAX = 0.16  # Seconds between two ordinary requests of one kind; each pause is random.
SLOW_BYTES_PER_SECOND = 60_000
BROKEN = (OSError, asyncio.IncompleteReadError, asyncio.TimeoutError)


def message(method: str, target: str, body: bytes = b"", version: str = "1.1") -> bytes:
    return (f"{method} {target} HTTP/{version}\r\nHost: localhost\r\n"
            f"Content-Length: {len(body)}\r\n\r\n").encode() + body


def numbered(prefix: str, count: int) -> list[str]:
    return [f"{prefix}/{number}" for number in range(count)]


def puts(keys: Iterable[str], value: bytes) -> bytes:
    text = base64.b64encode(value).decode()
    return json.dumps([{"op": "put", "key": key, "value_base64": text} for key in keys]).encode()


def several(prefix: str, count: int, timeout: str) -> bytes:
    return message("GET", f"/v1/kv?{timeout}&key=" + "&key=".join(numbered(prefix, count)))


def data() -> Iterator[bytes]:
    """The batches that write what the requests read.

    The keys of large values sort first. RocksDB puts small values into one block with a large one
    that follows them in the same file, so their cost would depend on when each node has flushed.
    """
    tiny = numbered("tiny", 50_000)
    yield from (puts(tiny[at:at + 128], b"x") for at in range(0, len(tiny), 128))
    for prefix, value in (("binary", BINARY), ("blank", bytes(MIB))):
        yield from (puts([key], value) for key in numbered(prefix, 4))
    for size in SIZES.values():
        for count in (1, *KEY_COUNTS):
            yield puts(numbered(f"read/{size}-in-{count}", count), BINARY[:size // count])


class Ordinary(NamedTuple):
    name: str
    request: bytes
    before: bytes = b""  # A request that is not timed.
    watch: bytes = b""  # The time ends with the next event of this watch.


def ordinary_requests() -> Iterator[Ordinary]:
    for name, size in SIZES.items():
        value, key = BINARY[:size], f"/v1/kv/read/{size}-in-1/0?{TIMEOUT}"
        yield Ordinary(f"read of {name}", message("GET", key))
        yield Ordinary(f"write of {name}", message("PUT", f"/v1/kv/put/{size}?{TIMEOUT}", value))
        for count in KEY_COUNTS:
            request = several(f"read/{size}-in-{count}", count, TIMEOUT)
            yield Ordinary(f"{count} keys of {name}", request)
        page = f"/v1/kv?prefix=read/{size}-in-4/&{TIMEOUT}"
        yield Ordinary(f"page of {name}", message("GET", page))
        batch = puts(numbered(f"put/batch/{size}", 4), value[:size // 4])
        yield Ordinary(f"batch of {name}", message("POST", f"/v1/batch?{TIMEOUT}", batch))
        yield Ordinary(f"touch of {name}", message("POST", f"{key}&op=touch&ttl=0"))
    yield Ordinary("prefix deletion", message("DELETE", f"/v1/kv?prefix=doomed/&{TIMEOUT}"),
                   before=message("PUT", f"/v1/kv/doomed/0?{TIMEOUT}", b"x"))
    yield Ordinary("event of a watch", message("PUT", f"/v1/kv/watched/0?{TIMEOUT}", b"x"),
                   watch=message("GET", "/v1/watch?prefix=watched/&format=ndjson", version="1.0"))


class Work(NamedTuple):
    name: str
    clients: int
    requests: Callable[[int], list[bytes]]  # What the client with this number sends in a cycle.
    unit: str = "requests/s"  # Or MB/s.
    is_slow: bool = False  # The clients read slowly.


def same(request: bytes) -> Callable[[int], list[bytes]]:
    return lambda _: [request]


def deletion_of(keys: int) -> Callable[[int], list[bytes]]:
    def requests(client: int) -> list[bytes]:
        names = numbered(f"user/{client}", keys)
        batches = [puts(names[at:at + 128], b"x") for at in range(0, keys, 128)]
        return [*(message("POST", f"/v1/batch?{WORK_TIMEOUT}", batch) for batch in batches),
                message("DELETE", f"/v1/kv?prefix=user/{client}/&{WORK_TIMEOUT}")]
    return requests


SMALL_DELETIONS = Work("deletions of prefixes with 1 key", SMALL_CLIENTS, deletion_of(1))


def other_work() -> Iterator[Work]:
    def ask(method: str, target: str, body: bytes = b"") -> Callable[[int], list[bytes]]:
        return same(message(method, f"{target}{WORK_TIMEOUT}", body))

    yield Work("nothing", 0, lambda _: [])
    yield Work("small reads", SMALL_CLIENTS, ask("GET", "/v1/kv/tiny/0?"))
    yield Work("small writes", SMALL_CLIENTS, ask("PUT", "/v1/kv/busy?", BINARY[:100]))
    yield Work("writes of 1 MiB", 8, ask("PUT", "/v1/kv/big?", BINARY))
    yield Work("batches of 4 MB", 4,
               ask("POST", "/v1/batch?", puts(numbered("big", 4), BINARY[:10**6])))
    yield Work("touches of 1 MiB", 30, ask("POST", "/v1/kv/binary/0?op=touch&ttl=0&"))
    yield Work("counts of 50,000 keys", 30, ask("GET", "/v1/kv?prefix=tiny/&count=true&"))
    yield Work("pages of 10,000 keys", 30, ask("GET", "/v1/kv?prefix=tiny/&limit=10000&"))
    yield SMALL_DELETIONS
    yield Work("deletions of prefixes with 512 keys", 16, deletion_of(512))
    yield Work("backups", 1, same(message("GET", "/v1/snapshot", version="1.0")), "MB/s")
    # So many slow clients fill the memory for unread responses.
    for name, slow_clients, requests in (
            ("1 MiB", 100, ask("GET", "/v1/kv/binary/0?")),
            ("4 MiB", 16, same(several("binary", 4, WORK_TIMEOUT))),
            ("4 MiB of zeros", 4, same(several("blank", 4, WORK_TIMEOUT)))):
        yield Work(f"reads of {name}", min(slow_clients, 30), requests)
        yield Work(f"slow reads of {name}", slow_clients, requests, "MB/s", is_slow=True)


class Client:
    """One connection at a time. It counts the successful responses and their bytes."""

    def __init__(self, port: int, is_slow: bool = False) -> None:
        self.port, self.is_slow = port, is_slow
        self.responses = self.bytes = 0
        self.reader, self.writer = asyncio.StreamReader(), None

    async def begin(self, request: bytes) -> bytes:
        """Returns the head of the response."""
        if not self.writer:
            end = socket.create_connection((HOST, self.port))
            if self.is_slow:
                end.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32 << 10)
            limit = 16 << 10 if self.is_slow else MIB
            self.reader, self.writer = await asyncio.open_connection(sock=end, limit=limit)
        self.writer.write(request)
        return await self.reader.readuntil(b"\r\n\r\n")

    async def ask(self, request: bytes) -> bool:
        """Returns whether the request has succeeded."""
        try:
            head = await self.begin(request)
            has_succeeded = head[9:10] == b"2"
            length = re.search(rb"Content-Length: (\d+)", head)
            left = int(length[1]) if length else 1 << 40
            at_once = SLOW_BYTES_PER_SECOND // 10 if self.is_slow else MIB
            while left and (size := len(await self.reader.read(min(left, at_once)))):
                left -= size
                self.bytes += size * has_succeeded
                if self.is_slow:
                    await asyncio.sleep(0.1)
            has_succeeded = has_succeeded and not (length and left)
        except BROKEN:
            has_succeeded, left = False, 1
        if left or not has_succeeded:
            self.close()
        self.responses += has_succeeded
        return has_succeeded

    async def next_event(self) -> bool:
        with contextlib.suppress(*BROKEN):
            while line := await asyncio.wait_for(self.reader.readline(), 2):
                if b'"event":"put"' in line:
                    return True
        return False

    def close(self) -> None:
        if self.writer:
            self.writer.transport.abort()
        self.writer = None


class Samples(NamedTuple):
    seconds: list[float]
    failures: int


async def sample(port: int, kind: Ordinary, until: float) -> Samples:
    """Sends the request at random moments, and at least once."""
    client, watcher, seconds, failures = Client(port), Client(port), [], 0
    while not seconds or time.monotonic() < until:
        await asyncio.sleep(random.uniform(0, PAUSE_MAX))
        if kind.before:
            await client.ask(kind.before)
        if kind.watch and not watcher.writer:
            await watcher.begin(kind.watch)
        begun = time.monotonic()
        has_succeeded = await client.ask(kind.request)
        if kind.watch and not (has_succeeded := has_succeeded and await watcher.next_event()):
            watcher.close()
        seconds.append(time.monotonic() - begun)
        failures += not has_succeeded
    client.close()
    watcher.close()
    return Samples(seconds, failures)


async def sample_all(port: int, kinds: list[Ordinary], seconds: float) -> list[Samples]:
    until = time.monotonic() + seconds
    return await asyncio.gather(*(sample(port, kind, until) for kind in kinds))


async def keep_busy(port: int, work: Work, parent: Connection) -> None:
    """Tells the parent when the work is under way, and its rate when the parent asks for it."""
    clients, is_over = [Client(port, work.is_slow) for _ in range(work.clients)], False

    async def repeat(client: Client, requests: list[bytes]) -> None:
        while not is_over:
            for request in requests:
                await client.ask(request)

    def amount() -> float:
        return sum(each.bytes / 1e6 if work.unit == "MB/s" else each.responses for each in clients)

    tasks = [asyncio.create_task(repeat(client, work.requests(number)))
             for number, client in enumerate(clients)]
    await asyncio.sleep(1 if work.is_slow else 0.3)
    parent.send(None)
    before, begun = amount(), time.monotonic()
    await asyncio.to_thread(parent.recv)
    parent.send((amount() - before) / (time.monotonic() - begun))
    is_over = True
    if not work.is_slow:  # The node is idle once it has answered all.
        await asyncio.gather(*tasks)
