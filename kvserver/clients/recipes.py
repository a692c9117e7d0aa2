"""A rate limit, a lock and a near cache on the client in cache.py."""
from __future__ import annotations

import http.client
import json
import os
import threading
import time
from urllib.parse import quote

from cache import Cache


def is_allowed(cache: Cache, user: str, limit: int = 100, seconds: float = 60) -> bool:
    return cache.incr("rate/" + user, ttl=seconds) <= limit


class Lock:
    """Exclusive, but not fair. `number` is a fencing token. Keep `ttl` at a minute or less."""

    def __init__(self, cache: Cache, name: str, ttl: float = 30) -> None:
        self.cache = cache
        self.key = "lock/" + name
        self.ttl = ttl

    def __enter__(self) -> Lock:
        path = "kv/" + self.key
        while True:
            response = self.cache.send("PUT", path, cas=0, ttl=self.ttl)
            if response.status == 201:
                self.number = int(response.headers["ETag"].strip('"'))
                self.pid = os.getpid()
                return self
            # Another client holds the lock. Wait until the key changes.
            self.cache.send("GET", path, index=response.headers["X-Raft-Index"], wait="2s")

    def __exit__(self, *error: object) -> None:
        if self.pid == os.getpid():  # A forked child does not release its parent's lock.
            self.cache.send("DELETE", "kv/" + self.key, cas=self.number)

    def set(self, key: str, value: str) -> None:
        """Renews the lock and writes in one transaction, or raises RuntimeError."""
        operations = [{"op": "touch", "key": self.key, "cas": self.number, "ttl": self.ttl},
                      {"op": "put", "key": key, "value": value}]
        if self.cache.send("POST", "batch", json.dumps(operations)).status == 412:
            raise RuntimeError("the lock is no longer ours")


class NearCache:
    """Keeps the values under a prefix in this process until a watch reports a change."""

    def __init__(self, prefix: str, *nodes: str, age: float = 60) -> None:
        self.cache = Cache(*nodes)
        self.prefix = prefix
        self.nodes = nodes
        self.age = age
        self.start_locks: dict[int, threading.Lock] = {}  # By process id.
        self.start()

    def start(self) -> None:
        """Runs once in each process, because a fork copies held locks but no threads."""
        self.cache_lock = threading.Lock()  # A Cache is for one thread at a time.
        self.values: dict[str, tuple[bytes | None, float]] = {}  # With their times of expiry.
        self.reading: str | None = None  # The key being read, unless it has changed meanwhile.
        self.values_lock = threading.Lock()
        self.last_id = ""  # Where the watch resumes.
        threading.Thread(target=self.watch, args=(self.prefix,), daemon=True).start()
        self.pid = os.getpid()

    def get(self, key: str) -> bytes | None:
        if self.pid != os.getpid():
            with self.start_locks.setdefault(os.getpid(), threading.Lock()):
                if self.pid != os.getpid():
                    self.start()
        value, expires = self.values.get(key, (None, 0))
        if time.monotonic() < expires:
            return value
        with self.cache_lock:
            self.reading = key
            expires = time.monotonic() + self.age
            value = self.cache.get(key)
            with self.values_lock:
                if len(self.values) >= 10_000:
                    self.values.clear()
                if self.reading == key:
                    self.values[key] = (value, expires)
        return value

    def forget(self, key: str | None) -> None:
        """Drops one key, or all of them if `key` is None."""
        with self.values_lock:
            if key is None:
                self.values.clear()
            else:
                self.values.pop(key, None)
            if key is None or key == self.reading:
                self.reading = None

    def watch(self, prefix: str) -> None:
        while True:
            try:
                self.watch_node(self.nodes[0], prefix)
            except (OSError, http.client.HTTPException):
                pass
            self.nodes = self.nodes[1:] + self.nodes[:1]
            time.sleep(0.1)

    def watch_node(self, node: str, prefix: str) -> None:
        connection = self.cache.connect(node, timeout=20)
        headers = {**self.cache.headers, "Last-Event-ID": self.last_id}
        target = f"/v1/watch?format=ndjson&prefix={quote(prefix)}"
        connection.request("GET", target, headers=headers)
        events = connection.getresponse()
        if events.status != 200:
            self.last_id = ""
            return
        if not self.last_id:  # A new watch does not report earlier changes.
            self.forget(None)
        for line in events:
            event = json.loads(line)
            if event["event"] != "progress":
                self.forget(event.get("key"))  # An overflow has no key.
            self.last_id = str(event.get("id", self.last_id))
