"""A client of kvserver. Threads and forked processes may share one Cache."""
from __future__ import annotations

import base64
import collections
import contextlib
import http.client
import json
import os
import re
import socket
import ssl
import threading
import time
import uuid
from dataclasses import dataclass
from typing import (IO, Any, Callable, Generic, Iterable, Iterator, List, Mapping, NamedTuple,
                    TypeVar, Union, cast)
from urllib.parse import SplitResult, quote, urlencode, urlsplit

ANSWERS = (404, 410, 412)  # The caller handles these like a success.
RETRYABLE = (500, 503, 504)

Key = Union[str, bytes]
Value = Union[str, bytes, bytearray, memoryview, IO[str], IO[bytes], Iterator[bytes], List[bytes]]
Ttl = Union[float, str]  # Seconds, or a duration such as "1h".
Path = Union[str, "os.PathLike[str]"]
T = TypeVar("T")


class Response(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    value: bytes


@dataclass(frozen=True)
class Entry:
    key: str
    value: bytes
    index: int  # Of the key's last change, or 0 in a list of keys only.


@dataclass(frozen=True)
class Listing:
    entries: list[Entry]
    index: int  # A watch that starts after this index misses no change.

    def __iter__(self) -> Iterator[Entry]:
        return iter(self.entries)

    def __len__(self) -> int:
        return len(self.entries)


@dataclass(frozen=True)
class Result:
    outcome: str  # created, replaced, deleted, found or not_found
    value: bytes | None
    index: int  # Of the key's last change, or 0.


@dataclass(frozen=True)
class Event:
    type: str  # put, delete, expire, evict or overflow
    index: int
    key: str | None
    value: bytes | None


class CacheError(Exception):
    """A failed call. `problem` is the server's whole error document, if it sent one."""
    status = 0  # 0: no server has answered.
    code = ""
    detail = ""
    applied = "no"  # Whether any attempt took effect: no, unknown or yes.
    problem: Mapping[str, Any] = {}


class RequestFailed(CacheError, OSError):
    """The server has refused the request, or no node has served it in time."""


class ConditionFailed(CacheError, ValueError):
    """A condition of a batch does not hold, or `incr` has found no number."""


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


def _key_bytes(key: Key) -> bytes:
    if not isinstance(key, (str, bytes)):
        raise TypeError(f"a key must be str or bytes, not {type(key).__name__}")
    return key.encode(errors="surrogateescape") if isinstance(key, str) else key


def _key_text(key: Key) -> str:
    return _key_bytes(key).decode(errors="surrogateescape")


def _field(document: Mapping[str, Any], name: str) -> bytes | None:
    if name + "_base64" in document:
        return base64.b64decode(document[name + "_base64"])
    return as_bytes(document[name]) if name in document else None


def _change_index(response: Response) -> int:
    return int(response.headers["ETag"].strip('W/"'))


def _failure(node: str, cause: Response | Exception, applied: str | None = None) -> CacheError:
    """The message is the server's error document, or else names the node and the cause."""
    if isinstance(cause, Response):
        status, detail = cause.status, cause.value.decode(errors="replace").strip()
    else:
        status, detail = 0, repr(cause)
    problem: dict[str, Any] = {}
    with contextlib.suppress(ValueError, TypeError, KeyError):
        if json.loads(detail)["applied"]:
            problem = json.loads(detail)
    applied = str(applied or problem.get("applied", "no" if 400 <= status < 500 else "unknown"))
    message = f"{node}: {status or 'no answer'}: {detail} (applied: {applied})"
    if problem:
        message = json.dumps({**problem, "applied": applied}, separators=(",", ":"))
    error = ConditionFailed(message) if status == 412 else RequestFailed(message)
    error.status, error.applied, error.problem = status, applied, problem
    error.code, error.detail = problem.get("code", ""), problem.get("detail", detail)
    error.__cause__ = cause if isinstance(cause, Exception) else None
    return error


def _setting(argument: Path | None, variable: str) -> str:
    return os.environ.get(variable, "") if argument is None else os.fspath(argument)


class _Session:
    """A connection and a client name, which serve one call at a time."""

    def __init__(self) -> None:
        self.connection: http.client.HTTPConnection | None = None
        self.node = ""  # Where the last attempt went.
        self.is_connecting = False  # While true, the present attempt has sent nothing.
        self.name, self.sequence, self.name_expires = "", 0, 0.0

    def disconnect(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None


class _Pool:
    """The sessions of one process. It has no lock, because a fork would copy a held one."""

    def __init__(self) -> None:
        self.idle: list[_Session] = []
        self.busy: dict[int, _Session] = {}  # By thread.

    def current(self) -> _Session:
        """The session of this thread's call, or else the one that the next call takes."""
        if session := self.busy.get(threading.get_ident()):
            return session
        while not (last := self.idle[-1:]):
            self.idle.append(_Session())
        return last[0]

    @contextlib.contextmanager
    def take(self) -> Iterator[_Session]:
        thread = threading.get_ident()
        outer = self.busy.get(thread)  # A signal handler may call during a call.
        try:
            session = self.idle.pop()
        except IndexError:
            session = _Session()
        self.busy[thread] = session
        try:
            yield session
        finally:
            del self.busy[thread]
            if outer:
                self.busy[thread] = outer
            self.idle.append(session)

    def close(self) -> None:
        with contextlib.suppress(IndexError):
            while True:
                self.idle.pop().disconnect()


class _OfSession(Generic[T]):
    """An attribute of a Cache that is kept in the session which the calling thread uses."""

    def __set_name__(self, owner: type, name: str) -> None:
        self.name = name

    def __get__(self, cache: Cache | None, owner: type) -> T:
        return cast(T, self if cache is None else getattr(cache._pool().current(), self.name))

    def __set__(self, cache: Cache, value: T) -> None:
        setattr(cache._pool().current(), self.name, value)


class Cache:
    """Each node is a URL or HOST:PORT. What is not given is read from the KV_ variables."""

    headers: dict[str, str] = {}
    connection: _OfSession[http.client.HTTPConnection | None] = _OfSession()
    sequence: _OfSession[int] = _OfSession()
    name_expires: _OfSession[float] = _OfSession()
    name: _OfSession[str] = _OfSession()

    def __init__(self, *nodes: str, patience: float = 10, ca: Path | None = None,
                 cert: Path | None = None, key: Path | None = None, token: str | None = None,
                 token_file: Path | None = None) -> None:
        listed = " ".join(nodes) if nodes else os.environ.get("KV_URLS", "")
        self.nodes = tuple(listed.replace(",", " ").split())  # The first one is in use.
        self.patience = patience  # For how many seconds a request is retried.
        self._ca, self._cert = _setting(ca, "KV_CA"), _setting(cert, "KV_CERT")
        self._key = _setting(key, "KV_KEY")
        self._token = _setting(token, "KV_TOKEN") if token_file is None else token
        self._token_file = _setting(token_file, "KV_TOKEN_FILE") if token is None else ""
        self._context: ssl.SSLContext | None = None
        self._pools: dict[int, _Pool] = {}  # By process id.
        if self._key and not self._cert:
            raise ValueError("a client key (KV_KEY) needs its certificate (KV_CERT)")
        if "https" in [self._url(node).scheme for node in self.nodes]:
            self._tls()
        self._request_headers()

    def __enter__(self: T) -> T:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def __getstate__(self) -> dict[str, Any]:
        """A copy shares neither connections nor names."""
        return {**vars(self), "_context": None, "_pools": {}}

    def close(self) -> None:
        """Closes the connections that no call is using. A later call connects again."""
        self._pool().close()

    def get(self, key: Key) -> bytes | None:
        response = self.send("GET", "kv/" + _key_text(key))
        return response.value if response.status == 200 else None

    def entry(self, key: Key) -> Entry | None:
        """Returns the value with the index that `compare_and_swap` needs."""
        response = self.send("GET", "kv/" + _key_text(key))
        if response.status != 200:
            return None
        return Entry(_key_text(key), response.value, _change_index(response))

    def set(self, key: Key, value: Value, ttl: Ttl | None = None) -> None:
        self._check(self.send("PUT", "kv/" + _key_text(key), value, ttl=ttl))

    def compare_and_swap(self, key: Key, value: Value, index: int,
                         ttl: Ttl | None = None) -> int | None:
        """Writes if the key last changed at `index` (0: is absent). Returns its new index."""
        if type(index) is not int:
            raise TypeError("the index must be that of an Entry, or 0 for an absent key")
        response = self.send("PUT", "kv/" + _key_text(key), value, cas=index, ttl=ttl)
        return None if response.status == 412 else _change_index(self._check(response))

    def delete(self, key: Key) -> None:
        self._check(self.send("DELETE", "kv/" + _key_text(key)))

    def incr(self, key: Key, by: int = 1, ttl: Ttl | None = None) -> int:
        response = self.send("POST", "kv/" + _key_text(key), op="incr", by=by, ttl=ttl)
        return int(self._check(response).value)

    def touch(self, key: Key, ttl: Ttl) -> bool:
        """Sets a new time to live, and returns whether the key exists."""
        response = self.send("POST", "kv/" + _key_text(key), op="touch", ttl=ttl)
        return response.status != 404  # After a 410 it is applied, and only the value is gone.

    def list(self, prefix: Key = "", *, keys_only: bool = False) -> Listing:
        """Reads all keys with the prefix, in byte order. Each page is one consistent state."""
        entries: List[Entry] = []
        index, after = None, None
        while index is None or after:
            response = self.send("GET", "kv", prefix=_key_bytes(prefix), after=after,
                                 keys=keys_only or None)
            page = json.loads(self._check(response).value)
            entries += [Entry(_key_text(_field(item, "key") or b""), _field(item, "value") or b"",
                              item.get("change_index", 0)) for item in page["items"]]
            index, after = page["index"] if index is None else index, page.get("next")
        return Listing(entries, index)

    def batch(self, operations: Iterable[Mapping[str, Any]]) -> List[Result]:
        """Applies all operations or none. Each has `op`, `key`, and `value`, `by`, `ttl`, `cas`."""
        encoded = [dict(operation) for operation in operations]
        for operation in encoded:
            for name, convert in (("key", _key_bytes), ("value", as_bytes)):
                if name in operation:
                    content = convert(operation.pop(name))
                    operation[name + "_base64"] = base64.b64encode(content).decode()
        response = self._check(self.send("POST", "batch", json.dumps(encoded)))
        return [Result(result["outcome"], _field(result, "value"), result.get("change_index", 0))
                for result in json.loads(response.value)["results"]]

    def watch(self, prefix: Key = "", *, start: int | None = None,
              keys_only: bool = False) -> Watch:
        """Reports each change under the prefix once, from now on or from the index `start`."""
        return Watch(self, prefix, start, keys_only)

    def fill_once(self, key: Key, compute: Callable[[], Value], ttl: Ttl = 300) -> bytes:
        key = _key_text(key)
        lock = "fill/" + key
        while True:
            response = self.send("GET", "kv/" + key)
            if response.status == 200:
                return response.value
            try:
                if self.incr(lock, ttl=30) == 1:
                    break
            except RequestFailed as error:
                if error.status != 403 or lock == key + ".fill-lock":
                    raise
                lock = key + ".fill-lock"  # A token that may write the key may write this one.
                continue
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

    def send(self, method: str, path: str, body: Value = b"", **parameters: object) -> Response:
        """Returns the response, with its body in `value`, or raises RequestFailed."""
        content, headers = as_bytes(body), self._request_headers()
        if path.startswith("kv/") or (method, path) in (("GET", "kv"), ("POST", "batch")):
            # The server must give up before the client does, or its reason never arrives.
            parameters["timeout"] = parameters.get("timeout") or "2s"
        query = {name: value for name, value in parameters.items() if value is not None}
        target = f"/v1/{quote(_key_bytes(path))}?{urlencode(query)}"
        with self._pool().take() as session:
            if method != "GET":
                headers["Idempotency-Key"] = self.next_idempotency_key()
            try:
                return self._retry(session, method != "GET",
                                   lambda: self.attempt(method, target, content, headers))
            except BaseException as error:
                outcome = (error.status, error.applied) if isinstance(error, CacheError) else None
                if outcome != (403, "no"):
                    session.disconnect()
                    session.name_expires = 0
                elif method != "GET":
                    session.sequence -= 1  # The cluster has not seen this number.
                raise

    def attempt(self, method: str, target: str, body: bytes, headers: dict[str, str]) -> Response:
        session = self._pool().current()
        node = session.node = session.node or self.nodes[0]
        session.is_connecting = True
        connection = session.connection = session.connection or self.connect(node)
        if connection.sock is None:
            connection.connect()
        session.is_connecting = False
        connection.request(method, self._url(node).path + target, body or None, headers)
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read())

    def connect(self, node: str, timeout: float = 3) -> http.client.HTTPConnection:
        url = self._url(node)
        if url.scheme == "https":
            return http.client.HTTPSConnection(url.netloc, timeout=timeout, context=self._tls())
        return http.client.HTTPConnection(url.netloc, timeout=timeout)

    def next_idempotency_key(self) -> str:
        """Keeps a name until it has been idle for a minute, since each one costs the cluster."""
        session = self._pool().current()
        if time.monotonic() >= session.name_expires:
            session.name, session.sequence = uuid.uuid4().hex, 0
        session.name_expires = time.monotonic() + 60
        session.sequence += 1
        return f"{session.name}:{session.sequence}"

    def use_next_node(self) -> None:
        session = self._pool().current()
        self._leave(session.node or self.nodes[0])
        session.disconnect()
        session.node, session.name_expires = "", 0  # The next write takes a new name.

    def _leave(self, node: str) -> None:
        nodes = self.nodes
        if nodes[0] == node:  # Another thread may have moved on already.
            self.nodes = nodes[1:] + nodes[:1]

    def _retry(self, session: _Session, is_write: bool,
               attempt: Callable[[], Response]) -> Response:
        if not self.nodes:
            raise ValueError("no node is known: pass their URLs, or set KV_URLS")
        deadline = time.monotonic() + self.patience
        applied, untrusted = "no", set()
        reported: tuple[str, Response | Exception] | None = None
        while True:
            node = self.nodes[0]
            if session.node not in ("", node):
                session.disconnect()
            session.node, session.is_connecting = node, False
            outcome: Response | Exception
            try:
                outcome = attempt()
                if outcome.status < 300 or outcome.status in ANSWERS:
                    return outcome
                may_retry = outcome.status in RETRYABLE
            except (OSError, http.client.HTTPException) as error:
                outcome = error
                if isinstance(error, ssl.SSLCertVerificationError):
                    untrusted.add(node)
                may_retry = not untrusted.issuperset(self.nodes)
            failure = _failure(node, outcome)
            if is_write and not session.is_connecting and failure.applied != "no":
                applied = "yes" if "yes" in (applied, failure.applied) else "unknown"
            if failure.status or not reported or not isinstance(reported[1], Response):
                reported = node, outcome  # A server's reason says more than a network error.
            if failure.status != 403:
                self.use_next_node()
            if not may_retry or time.monotonic() > deadline:
                raise _failure(*reported, applied)
            time.sleep(0.05)

    def _check(self, response: Response) -> Response:
        if response.status >= 300:
            raise _failure(self.nodes[0], response)
        return response

    def _pool(self) -> _Pool:
        pid = os.getpid()
        if pid not in self._pools:  # The connections and names belong to the parent process.
            for other in set(self._pools) - {pid}:
                self._pools.pop(other, None)
            self._pools.setdefault(pid, _Pool())
        return self._pools[pid]

    def _url(self, node: str) -> SplitResult:
        scheme = "https://" if self._ca or self._cert else "http://"
        with contextlib.suppress(ValueError):
            url = urlsplit((node if "://" in node else scheme + node).rstrip("/"))
            if (url.scheme in ("http", "https") and url.hostname and url.port != 0
                    and not re.search("[@?#]", node)):
                return url
        shown = re.sub("[^/]*@", "...@", node)
        raise ValueError(f"a node is HOST:PORT or a URL such as https://HOST:PORT, not {shown!r}")

    def _tls(self) -> ssl.SSLContext:
        if not self._context:
            what = f"the CA {self._ca}"
            try:
                context = ssl.create_default_context(cafile=self._ca or None)
                if self._cert:
                    what = f"the client certificate {self._cert} with its key {self._key}"
                    context.load_cert_chain(self._cert, self._key or None)
            except OSError as error:
                raise ValueError(f"cannot load {what}: {error}") from error
            self._context = context
        return self._context

    def _request_headers(self) -> dict[str, str]:
        """Reads the token file each time, so that a replaced token takes effect."""
        token = self._token
        if not token and self._token_file:
            try:
                with open(self._token_file, encoding="utf-8-sig") as file:
                    token = file.read()
            except OSError as error:
                raise ValueError(f"cannot read the token file: {error}") from error
        elif not token:
            return dict(self.headers)
        if not re.fullmatch(r"[^\x00-\x20\x7f]+", token.strip()):
            raise ValueError("a token is one word, and a token file holds only that word")
        if "authorization" in map(str.lower, self.headers):
            return dict(self.headers)
        bearer = "Bearer " + token.strip().encode().decode("latin-1")
        return {"Authorization": bearer, **self.headers}


class _Stream:
    """One watch request to one node. `response` has a body only if the node refuses it."""

    def __init__(self, cache: Cache, node: str, prefix: Key, start: int | None,
                 keys_only: bool) -> None:
        query = f"format=ndjson&timeout=2s&keys={keys_only}&prefix={quote(_key_bytes(prefix))}"
        query += "" if start is None else f"&from={start}"
        self.node, self.pid, self.connection = node, os.getpid(), cache.connect(node)
        try:
            self.connection.request("GET", f"{cache._url(node).path}/v1/watch?{query}",
                                    headers=cache._request_headers())
            self.socket = self.connection.sock
            self.lines = self.connection.getresponse()
            refusal = b"" if self.lines.status == 200 else self.lines.read()
        except BaseException:
            self.connection.close()
            raise
        self.response = Response(self.lines.status, self.lines.headers, refusal)
        if self.lines.status == 200:
            self.socket.settimeout(20)  # A node reports its position every 15 s.
        else:
            self.close()

    def read(self) -> dict[str, Any] | None:
        """Returns the next line, or None once the stream has ended, also within a line."""
        if self.pid == os.getpid():  # A forked child must not take its parent's bytes.
            with contextlib.suppress(OSError, http.client.HTTPException, ValueError):
                return dict(json.loads(self.lines.readline()))
        return None

    def interrupt(self) -> None:
        """Ends a `read` in another thread."""
        if self.pid == os.getpid():
            with contextlib.suppress(OSError):
                socket.socket.shutdown(self.socket, socket.SHUT_RDWR)  # It bypasses TLS.

    def close(self) -> None:
        if self.pid == os.getpid():  # In a child, the reader's lock may be held for ever.
            self.lines.close()
            self.connection.close()


class Watch:
    """An iterator of events that resumes on another node. Any thread may close it."""

    def __init__(self, cache: Cache, prefix: Key, start: int | None, keys_only: bool) -> None:
        self._cache, self._prefix, self._start, self._keys_only = cache, prefix, start, keys_only
        self._ready: collections.deque[Event] = collections.deque()
        self._stream: _Stream | None = None
        self._is_closed, self._is_reading, self._has_gap = False, False, False
        self._open()

    def __enter__(self) -> Watch:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def __iter__(self) -> Watch:
        return self

    def __next__(self) -> Event:
        """After a RequestFailed, a further call resumes at the same position."""
        self._is_reading = True
        try:
            while not self._ready and not self._is_closed:
                if stream := self._stream:
                    self._read(stream)
                else:
                    self._open()
        except BaseException:
            self._disconnect()  # A part of an entry may have been read.
            raise
        finally:
            self._is_reading = False
        if self._is_closed:
            self._disconnect()
            raise StopIteration
        return self._ready.popleft()

    def close(self) -> None:
        self._is_closed = True
        if stream := self._stream:
            stream.interrupt()
        if not self._is_reading:
            self._disconnect()

    def _disconnect(self) -> None:
        stream, self._stream = self._stream, None
        if stream:
            stream.close()

    def _open(self) -> None:
        def attempt() -> Response:
            if self._is_closed:
                raise StopIteration
            stream = _Stream(cache, session.node, self._prefix, self._start, self._keys_only)
            self._stream = stream if stream.response.status == 200 else None
            return stream.response

        cache = self._cache
        with cache._pool().take() as session:
            response = cache._retry(session, False, attempt)
        if response.status == 410 and self._start is not None:
            self._start, self._has_gap = None, True
            return self._open()
        self._start = int(cache._check(response).headers["X-KV-Watch-From"])
        if self._has_gap:  # Reported only now, so that data read again misses no change.
            self._ready.append(Event("overflow", self._start - 1, None, None))
            self._has_gap = False

    def _read(self, stream: _Stream) -> None:
        """Holds back the events of one log entry until the last, which has the id, has come."""
        events: list[Event] = []
        while line := stream.read():
            kind, key = line["event"], _field(line, "key")
            if kind == "overflow":
                events = [Event(kind, line["id"], None, None)]
            elif key is not None:
                events.append(Event(kind, line["index"], _key_text(key), _field(line, "value")))
            if "id" in line and not (kind == "progress" and events):
                self._start = line["id"] + 1
                return self._ready.extend(events)
        self._disconnect()
        if not self._is_closed:
            self._cache._leave(stream.node)
            time.sleep(0.05)
