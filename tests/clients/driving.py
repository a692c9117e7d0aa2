"""How the cases of the conformance suite talk to a driver: see README.md."""
from __future__ import annotations

import os
import threading
from typing import Any, Callable, NamedTuple
from urllib.parse import quote, unquote_to_bytes

from common import plain_environment, same
from rig.checks import PATIENCE, expect
from rig.cluster import Cluster
from rig.node import Reply, path_of
from rig.ports import HOST, take_ports
from rig.process import Process

ADMIN, SHOP = "9d1c5e0b7a3f4862c1d0", "5f1c9a7e3b6d2840a7e9"
# Calls of the drivers' protocol, and four traits: a client with `memory` knows its node in the
# next call, and one with `sessions` also keeps connections and names. One with `rereading` reads
# its token file again while it runs. One with `forever` refuses a ttl of zero.
LACKS = {"shell": {"cas", "list", "batch", "watch", "many", "remove", "clear", "ttl", "burst",
                   "sets", "sessions", "allowed", "forever"},
         "kvctl": {"fill", "batch", "many", "ttl", "poll", "burst", "sets", "sessions", "memory",
                   "rereading", "allowed", "forever"},
         "cpp": {"sets", "rereading", "allowed", "forever"}, "python": {"sets"},
         "asyncio": {"sets"}}


class Failure(NamedTuple):
    status: int
    code: str | None
    applied: str
    message: bytes


def decoded(word: str) -> Any:
    if word[0] == ":":
        return unquote_to_bytes(word[1:])
    return None if word == "-" else int(word) if word.lstrip("-").isdigit() else word


def encoded(word: object) -> str:
    return ":" + quote(word) if isinstance(word, bytes) else "-" if word is None else str(word)


def groups(words: list[Any], size: int) -> list[tuple[Any, ...]]:
    return list(zip(*[iter(words)] * size))


class Client:
    """One language's driver, with keys of its own under `prefix`."""

    def __init__(self, cluster: Cluster, name: str, command: list[Any], case: str) -> None:
        self.cluster, self.name, self.command = cluster, name, command
        self.prefix, self.ca = f"shop/{name}/{case}/".encode(), f"{cluster.folder}/node.pem"
        self.urls = [f"https://{node.http}" for node in cluster.nodes]
        self.driver, self.node = Process(cluster.folder, name), cluster.nodes[0]

    def start(self, **variables: str) -> None:
        self.stop()
        self.driver.launch(self.command, stdin=-1, stdout=-1, stderr=None, text=True,
                           env=plain_environment(self.cluster.folder, **variables))

    def stop(self) -> None:
        """A client must not keep its process alive at the end of the input."""
        if process := self.driver.process:
            process.stdin.close()
            same(process.wait(PATIENCE), 0)

    def has(self, ability: str) -> bool:
        return ability not in LACKS.get(self.name, ())

    def open(self, *urls: str, patience: float | None = PATIENCE, timeout: float | None = None,
             **given: str | None) -> Any:
        settings = {"urls": ",".join(urls or self.urls), "ca": self.ca, "cert": None, "key": None,
                    "token": ADMIN, **given}
        texts = [text and text.encode() for text in settings.values()]
        return self.ask("open", patience, *texts, timeout)

    def ask(self, *words: object) -> Any:
        process = self.driver.process
        print(*map(encoded, words), file=process.stdin, flush=True)
        watchdog = threading.Timer(PATIENCE + 30, process.kill)
        watchdog.start()
        line = process.stdout.readline()
        watchdog.cancel()
        expect(line, f"the driver hangs or has ended at {words!r:.200}")
        kind, *answer = map(decoded, line.split())
        return answer if kind == "ok" else Failure(*answer)

    def __call__(self, call: str, key: bytes, *words: object) -> Any:
        return self.ask(call, self.prefix + key, *words)

    def direct(self, method: str, target: str, body: bytes | None = None,
               headers: dict[str, str] | None = None) -> Reply:
        """Asks a node without the client, through elections."""
        takes_key = method != "GET" and not target.startswith("/v1/kv?")
        once = {"Idempotency-Key": os.urandom(16).hex()} if takes_key else {}
        replies = []

        def is_answered() -> bool:
            replies.append(self.node.ask(method, target, body, {**once, **(headers or {})}))
            return replies[-1].status < 500

        self.cluster.wait(is_answered, f"{method} {target} is answered")
        return replies[-1]

    def stored(self, key: bytes) -> Reply:
        return self.direct("GET", path_of(self.prefix + key))

    def ttl(self, key: bytes) -> float:
        return float(self.stored(key).headers.get("X-KV-TTL", 0))


def fails(answer: Any, status: int, code: str | None, applied: str, words: bytes = b"") -> None:
    expect(isinstance(answer, Failure), f"{answer!r:.600} instead of an error")
    same(answer[:3], (status, code, applied))
    expect(words in answer.message, f"{answer.message!r} lacks {words!r}")


def dead_url() -> str:
    return f"http://{HOST}:{take_ports(1)[0]}"


Case = Callable[[Client], None]


def needs(*abilities: str) -> Callable[[Case], Case]:
    """Keeps a case from the clients that lack one of these."""
    def mark(case: Case) -> Case:
        case.needs = abilities
        return case
    return mark
