"""A client of kvserver. Each thread needs its own Cache."""
from __future__ import annotations

import http.client
import os
import time
import uuid
from typing import Any, Callable, Iterator, NamedTuple
from urllib.parse import quote, urlencode

ANSWERS = (404, 410, 412)  # The caller handles these like a success.
RETRYABLE = (500, 503, 504)


class Response(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    value: bytes


def as_bytes(value: Any) -> bytes:
    """Takes text, bytes, an open file or chunks of bytes, and raises TypeError for the rest."""
    if hasattr(value, "read"):
        value = value.read()
    if isinstance(value, str):
        return value.encode()
    is_chunks = isinstance(value, Iterator) or (isinstance(value, (list, tuple)) and len(value) > 0)
    try:
        return b"".join(value) if is_chunks else bytes(memoryview(value))
    except TypeError:
        raise TypeError(f"a value must be str or bytes, not {type(value).__name__}") from None


class Cache:
    headers: dict[str, str] = {}

    def __init__(self, *nodes: str, patience: float = 10) -> None:
        self.nodes = nodes  # The first one is in use.
        self.patience = patience  # For how many seconds a request is retried.
        self.connection: http.client.HTTPConnection | None = None
        self.name_expires = 0.0
        self.pid = os.getpid()

    def connect(self, node: str, timeout: float = 3) -> http.client.HTTPConnection:
        return http.client.HTTPConnection(node, timeout=timeout)

    def next_idempotency_key(self) -> str:
        if time.monotonic() >= self.name_expires:
            self.name = uuid.uuid4().hex
            self.sequence = 0
            self.name_expires = time.monotonic() + 60
        self.sequence += 1
        return f"{self.name}:{self.sequence}"

    def use_next_node(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None
        self.nodes = self.nodes[1:] + self.nodes[:1]
        self.name_expires = 0  # The next write takes a new name.

    def attempt(self, method: str, target: str, body: bytes, headers: dict[str, str]) -> Response:
        if not self.connection:
            self.connection = self.connect(self.nodes[0])
        self.connection.request(method, target, body or None, headers)
        response = self.connection.getresponse()
        return Response(response.status, response.headers, response.read())

    def send(self, method: str, path: str, body: str | bytes = b"",
             **parameters: object) -> Response:
        """Returns the response, with its body in `value`, or raises OSError."""
        content = as_bytes(body)
        if self.pid != os.getpid():  # The connection and the name belong to the parent process.
            self.connection, self.name_expires, self.pid = None, 0, os.getpid()
        query = {name: value for name, value in parameters.items() if value is not None}
        target = f"/v1/{quote(path)}?{urlencode(query)}"
        headers = dict(self.headers)
        if method != "GET":
            headers["Idempotency-Key"] = self.next_idempotency_key()
        deadline = time.monotonic() + self.patience
        while True:
            try:
                response = self.attempt(method, target, content, headers)
                if response.status < 300 or response.status in ANSWERS:
                    return response
                problem = response.value.decode()
                may_retry = response.status in RETRYABLE
            except (OSError, http.client.HTTPException) as error:
                problem = f"{self.nodes[0]}: {error!r}"
                may_retry = True
            self.use_next_node()
            if not may_retry or time.monotonic() > deadline:
                raise OSError(problem)
            time.sleep(0.05)

    def get(self, key: str) -> bytes | None:
        response = self.send("GET", "kv/" + key)
        return response.value if response.status == 200 else None

    def set(self, key: str, value: str | bytes, ttl: float | str | None = None) -> None:
        self.send("PUT", "kv/" + key, value, ttl=ttl)

    def delete(self, key: str) -> None:
        self.send("DELETE", "kv/" + key)

    def incr(self, key: str, by: int = 1, ttl: float | str | None = None) -> int:
        response = self.send("POST", "kv/" + key, op="incr", by=by, ttl=ttl)
        if response.status != 200:
            raise ValueError(response.value.decode())
        return int(response.value)

    def fill_once(self, key: str, compute: Callable[[], str | bytes],
                  ttl: float | str = 300) -> bytes:
        lock = "fill/" + key
        while True:
            response = self.send("GET", "kv/" + key)
            if response.status == 200:
                return response.value
            if self.incr(lock, ttl=30) == 1:
                break
            # Another client computes the value. Wait until the key changes.
            self.send("GET", "kv/" + key, index=response.headers["X-Raft-Index"], wait="2s")
        try:
            value = self.get(key)  # The previous holder of the lock may have just set it.
            if value is None:
                value = as_bytes(compute())
                self.set(key, value, ttl)
            return value
        finally:
            self.delete(lock)
