"""A rate limit, a lock and a near cache on the client in cache.py."""
from __future__ import annotations

import http.client
import json
import os
import threading
import time
from typing import TYPE_CHECKING, Any

# A copy of this file finds cache.py on the search path, also from within a package.
if TYPE_CHECKING or __package__ == "kvserver_client":
    from .cache import Cache, _change_index, _Stream
else:
    from cache import Cache, _change_index, _Stream


def is_allowed(cache: Cache, user: str, limit: int = 100, seconds: float = 60, *,
               prefix: str = "") -> bool:
    """Counts a request of the user in the key `prefix` + rate/USER."""
    return cache.incr(prefix + "rate/" + user, ttl=seconds) <= limit


class Lock:
    """Exclusive, but not fair. `number` is a fencing token. Keep `ttl` at a minute or less."""

    def __init__(self, cache: Cache, name: str, ttl: float = 30, *, prefix: str = "") -> None:
        """All contenders must use the same `prefix`, which is put before the key lock/NAME."""
        self.cache = cache
        self.key = prefix + "lock/" + name
        self.ttl = ttl

    def __enter__(self) -> Lock:
        path = "kv/" + self.key
        while True:
            response = self.cache.send("PUT", path, cas=0, ttl=self.ttl)
            if response.status == 201:
                self.number = _change_index(response)
                self.pid = os.getpid()
                return self
            if response.status != 412:
                self.cache._check(response)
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

    def __init__(self, prefix: str, *nodes: str, age: float = 60, **settings: Any) -> None:
        """The nodes and the settings are those of a Cache."""
        self.cache = Cache(*nodes, **settings)
        if not self.cache.nodes:
            raise ValueError("no node is known: pass their URLs, or set KV_URLS")
        self.prefix = prefix
        self.nodes = self.cache.nodes
        self._is_closed = False
        self._stream: _Stream | None = None
        self.age = age
        self.start_locks: dict[int, threading.Lock] = {}  # By process id.
        self.start()

    def __enter__(self) -> NearCache:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends the watch. Later reads go to the cluster."""
        self._is_closed = True
        if self._stream:
            self._stream.interrupt()
        self.cache.close()

    def start(self) -> None:
        """Runs once in each process, because a fork copies held locks but no threads."""
        self.cache_lock = threading.Lock()  # `reading` tracks one read at a time.
        self.values: dict[str, tuple[bytes | None, float]] = {}  # With their times of expiry.
        self.reading: str | None = None  # The key being read, unless it has changed meanwhile.
        self.values_lock = threading.Lock()
        self.last_id = ""  # Where the watch resumes.
        threading.Thread(target=self.watch, args=(self.prefix,), daemon=True).start()
        self.pid = os.getpid()

    def get(self, key: str) -> bytes | None:
        if self._is_closed:
            return self.cache.get(key)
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
        while not self._is_closed:
            try:
                self.watch_node(self.nodes[0], prefix)
            except (OSError, http.client.HTTPException, ValueError):
                pass
            self.nodes = self.nodes[1:] + self.nodes[:1]
            time.sleep(0.1)

    def watch_node(self, node: str, prefix: str) -> None:
        start = int(self.last_id) + 1 if self.last_id else None
        stream = self._stream = _Stream(self.cache, node, prefix, start, keys_only=True)
        if stream.response.status != 200:
            self.last_id = ""
            return
        if not self.last_id:  # A new watch does not report earlier changes.
            self.forget(None)
        while not self._is_closed and (event := stream.read()):
            if event["event"] != "progress":
                self.forget(event.get("key"))  # An overflow has no key.
            self.last_id = str(event.get("id", self.last_id))
        stream.close()
