"""A client of kvserver. Threads and forked processes may share one Cache."""
from __future__ import annotations

import base64
import binascii
import collections
import concurrent.futures
import contextlib
import contextvars
import functools
import http.client
import inspect
import io
import ipaddress
import json
import math
import os
import pathlib
import re
import select
import socket
import ssl
import threading
import time
import uuid
import weakref
from dataclasses import dataclass
from datetime import timedelta
from typing import (IO, Any, Awaitable, Callable, Generator, Iterable, Iterator, List, Mapping,
                    NamedTuple, Sequence, TypeVar, Union, cast)
from urllib.parse import SplitResult, quote, urlencode, urlsplit

ANSWERS = (404, 410, 412)  # The caller handles these like a success.
RETRYABLE = (500, 503, 504)  # Of kvserver's own statuses. A proxy's 502 is retried too.

_CALLS_MAX = 64  # In flight for one Cache, apart from watches and long polls.
_SPARE_CONNECTIONS_MAX = 8  # So many stay open after a burst of calls of locks.
_BATCH_OPERATIONS_MAX = 128
_QUERY_KEYS_MAX = 127  # A query has up to 128 parameters, and one of them is the timeout.
_QUERY_BYTES_MAX = 7000  # Proxies commonly refuse a request line above 8 KiB.
_SHARED_VALUE_MAX = 16 * 1024  # A larger value may cost more in JSON than its own request does.
_LARGE_BYTES_MAX = 1024 * _SHARED_VALUE_MAX
_LONE_READS_MAX = 8  # After so many in a row, a read no longer waits for others to join it.
_SHORT_BODY_MAX = 64 * 1024  # A larger body may need longer than a short attempt lasts.
_SLOW_SECONDS = 60  # After a slow attempt, all attempts get the full timeout for this long.
_NAME_IDLE_SECONDS = 1800  # The cluster forgets a client name after an hour.
_IMPOSSIBLE_INDEX = 2**53 - 1  # No log reaches it, so a write with this `cas` changes nothing.
_FILL_SECONDS = 30  # After this time, another caller of `fill_once` takes over.
_FILL_CLAIMS_MAX = 3  # A waiter that has seen so many, with deletions between, computes for itself.
_X509_V_FLAG_PARTIAL_CHAIN = 0x80000  # The module ssl names it only from Python 3.10 on.
_PLAIN_PATH = re.compile(r"[\w.~/:-]*", re.ASCII)  # Of these, `quote` changes only the colon.
_UNRESERVED = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.~-"
_VALUES_TYPE = "application/vnd.kvserver.values"
_LENGTHS = re.compile(rb"(?:-1|\d+)(?: (?:-1|\d+))*\n")
_USUAL_REPLY = re.compile(rb"HTTP/1\.1 (20[014]|404|412) .*\n(?=Server: kvserver\r\n"
                          rb"(?:(?:\w.*\n)*?Content-Length: (\d+)\r\n)?)")

Key = Union[str, bytes]
Value = Union[str, bytes, bytearray, memoryview, IO[str], IO[bytes], Iterator[bytes], List[bytes]]
Seconds = Union[float, timedelta]
Ttl = Union[float, timedelta, str]  # Seconds, or a duration such as "1h"; math.inf; or "keep".
Path = Union[str, "os.PathLike[str]"]
T = TypeVar("T")


class _Default(int):
    """Marks a default value, to distinguish it from the same number given by the caller."""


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


class _ForeignResponse(http.client.HTTPException):
    """Another server has answered in place of a node."""


class _Abandoned(BaseException):
    """Ends a call whose caller has left. No caller sees it."""


class _Caller:
    """Tells the thread that runs a call that its caller no longer waits for the result."""

    has_left = False
    interrupt: Callable[[], object] | None = None  # Ends the thread's present wait.

    def leave(self) -> None:
        """Takes no lock, so a finalizer may call it."""
        self.has_left = True
        if interrupt := self.interrupt:
            interrupt()

    def run(self, work: Callable[[], T], waited: float = 0) -> T:
        outer = _terms.set(_Terms(self, waited))
        try:
            return work()
        finally:
            _terms.reset(outer)


class _Terms(NamedTuple):
    """Applies to all requests of a call. `send` and its overrides have no parameters for it."""
    caller: _Caller | None = None
    waited: float = 0  # The seconds that the call has already spent in a queue.
    patience: float | None = None  # A call with its own bypasses the queue and the breaker.
    deadline: float = math.inf  # By time.monotonic. Even a running attempt ends then.
    # Within `fill_once`, `get` adds the claim of each absent key, and `set` makes it its condition.
    claims: dict[tuple[int, str], str | None] | None = None  # By the client's id and the path.


_USUAL_TERMS = _Terms()
_terms = contextvars.ContextVar("terms", default=_USUAL_TERMS)


@contextlib.contextmanager
def _under(**terms: Any) -> Iterator[None]:
    """Changes some of the terms for the calls in the block."""
    outer = _terms.set(_terms.get()._replace(**terms))
    try:
        yield
    finally:
        _terms.reset(outer)


def as_bytes(value: Any) -> bytes:
    """Takes text, bytes, an open file or chunks of bytes, and raises TypeError for the rest."""
    if type(value) is bytes:
        return value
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
    if type(key) is str and key.isascii():
        return key
    return _key_bytes(key).decode(errors="surrogateescape")


def _field(document: Mapping[str, Any], name: str) -> bytes | None:
    if name in document:
        return str.encode(document[name])
    encoded = document.get(name + "_base64")
    return None if encoded is None else binascii.a2b_base64(encoded)


def _values_in(body: bytes) -> list[bytes | None]:
    """Returns the values of a read of several keys, or no values if their lengths are wrong."""
    if line := _LENGTHS.match(body):
        sizes = list(map(int, line[0].split()))
        if line.end() + sum(sizes) + sizes.count(-1) != len(body):
            return []
        reader = io.BytesIO(body)
        reader.seek(line.end())
        return [None if size < 0 else reader.read(size) for size in sizes]
    items = json.loads(body)["items"]  # A server of 0.14.0 ignores the header Accept.
    values = [None if item is None else _field(item, "value") for item in items]
    return values if values.count(None) == items.count(None) else []


def _change_index(response: Response) -> int:
    return int(response.headers["ETag"].strip('W/"'))


def _seconds(duration: object) -> float:
    """Reads a duration as the server does. The server judges whether it is well-formed."""
    if isinstance(duration, timedelta):
        return duration.total_seconds()
    if not isinstance(duration, (str, bytes)):
        return duration if isinstance(duration, int) else float(cast(float, duration))
    units = {"ms": 0.001, "milli": 0.001, "m": 60, "h": 3600, "d": 86400, "w": 604800}
    parts = re.findall(rf"(\d*\.?\d+)\s*({'|'.join(units)})?", str(duration).lower())
    return sum(float(number) * units.get(unit, 1) for number, unit in parts)


@functools.lru_cache(maxsize=256)
def _duration_text(seconds: float) -> str:
    """Rounds up, since a time to live of 0 means for ever."""
    milliseconds = math.ceil(round(seconds * 1000, 6)) or int(seconds > 0)
    return f"{milliseconds}ms" if milliseconds % 1000 else f"{milliseconds // 1000}s"


def _checked_ttl(ttl: Ttl | None) -> Ttl | None:
    """The server reads 0 as permanent, which a lifetime that has run out must never become."""
    if ttl is None or ttl == "keep":
        return ttl
    if ttl == math.inf:
        return 0
    if not _seconds(ttl) > 0:
        raise ValueError(f"a ttl must be a duration above zero, not {ttl!r}; pass math.inf for a "
                         "permanent key, or delete the key")
    return ttl


def _check_fill_ttl(ttl: Ttl) -> None:
    if _checked_ttl(ttl) == "keep":
        raise ValueError("fill_once writes an absent key, which has no ttl to keep")


def _for_server(value: object) -> object:
    if not isinstance(value, timedelta):
        return value
    if value < timedelta(0):
        raise ValueError(f"a duration must not be negative: {value!r}")
    return _duration_text(value.total_seconds())


def _query_text(parameters: Mapping[str, Any]) -> str:
    """Equals `urlencode`, but quotes the keys of a `get_many` together, which is much faster."""
    keys = parameters.get("key")
    if len(parameters) == 1 and type(keys) is list and set(map(type, keys)) == {bytes}:
        reserved = set(b"".join(keys).translate(None, _UNRESERVED))
        if reserved.isdisjoint(b"%&= "):  # The query itself uses three, and a space becomes "+".
            query = b"key=" + b"&key=".join(keys)
            for byte in reserved:
                query = query.replace(b"%c" % byte, b"%%%02X" % byte)
            return query.decode()
    return urlencode(parameters, doseq=True)


def _query_size(*keys: bytes) -> int:
    """The bytes that these keys take in a query. Quoting turns a reserved byte into three."""
    text = b"".join(keys)
    return len("&key=") * len(keys) + len(text) + 2 * len(text.translate(None, _UNRESERVED))


def _query_parts(keys: list[bytes]) -> Iterator[list[bytes]]:
    """Splits the keys into lists that each fit into one query."""
    if 0 < len(keys) <= _QUERY_KEYS_MAX and _query_size(*keys) <= _QUERY_BYTES_MAX:
        yield keys
        return
    part: list[bytes] = []
    size = 0
    for key in keys:
        length = _query_size(key)
        if part and (len(part) == _QUERY_KEYS_MAX or size + length > _QUERY_BYTES_MAX):
            yield part
            part, size = [], 0
        part.append(key)
        size += length
    if part:
        yield part


def _may_repeat(method: str, path: str, headers: Mapping[str, str], size: int) -> bool:
    """Whether a write that may have been applied can be sent again."""
    if not path.startswith("cluster/"):
        return (method, path) != ("DELETE", "kv")  # It takes no Idempotency-Key.
    # These routes ignore an Idempotency-Key, so a second execution must be harmless.
    if path == "cluster/leader":
        return size > 0  # Without a target, leadership would move on again.
    return (path in ("cluster/members", "cluster/compare", "cluster/join")
            and "if-match" not in map(str.lower, headers))


def _take_headers(query: dict[str, object]) -> dict[str, str]:
    """Takes those parameters out of the query that are sent as headers."""
    headers = {}
    if query.get("cas") == "*":  # Only the header can demand that the key exists.
        headers["If-Match"] = str(query.pop("cas"))
    if "prefer" in query:
        headers["Prefer"] = str(query.pop("prefer"))
    if "accept" in query:
        headers["Accept"] = str(query.pop("accept"))
    return headers


def _opening(path: str, body: bytes) -> tuple[str, str, bytes]:
    """Returns the method, target and body of a write that changes nothing.

    It has the key of the given write, so that a token for one prefix may send it.
    """
    if path != "batch":
        return "DELETE", f"/v1/{path}?cas={_IMPOSSIBLE_INDEX}&timeout=", b""
    key = {}
    with contextlib.suppress(ValueError, LookupError, TypeError):  # The server explains these.
        first = json.loads(body)[0]
        key = {name: first[name] for name in ("key", "key_base64") if name in first}
    operation = {"op": "delete", "cas": _IMPOSSIBLE_INDEX, **(key or {"key": "-"})}
    return "POST", "/v1/batch?timeout=", json.dumps([operation]).encode()


def _check_sender(response: http.client.HTTPResponse) -> None:
    """Only a kvserver's response counts as a result. A proxy may still refuse a request."""
    is_result = response.status < 300 or response.status in ANSWERS
    if is_result and "X-Raft-Node" not in response.headers:
        raise _ForeignResponse(f"the response with the status {response.status} is not from a "
                               "kvserver, since it lacks the header X-Raft-Node")


def _is_outage(error: BaseException | None) -> bool:
    return isinstance(error, CacheError) and error.status in (0, 502, *RETRYABLE)


def _failure(node: str, cause: Response | Exception, applied: str | None = None) -> CacheError:
    """The message is the server's error document, or else names the node and the cause."""
    if isinstance(cause, Response):
        status, detail = cause.status, cause.value.decode(errors="replace").strip()
    else:
        status, detail = 0, repr(cause)
    problem: dict[str, Any] = {}
    with contextlib.suppress(ValueError, TypeError, KeyError, AttributeError):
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


def _may_be_secret(path: str) -> bool:
    """Whether this may be a key or token that was given in place of its file's path."""
    first = re.split(r"(?<=[^/\\])[/\\]", path)[0]
    return len(os.fsencode(path)) >= 16 and not os.path.exists(first)


def _shown(path: str, option: str) -> str:
    if not _may_be_secret(path):
        return path
    return f"(not shown, since it may be a secret; check {option} or KV_{option.upper()})"


def _file_setting(argument: Path | None, variable: str) -> str:
    """Returns an absolute path, since the file may be read again after a chdir."""
    path = os.fsdecode(_setting(argument, variable) or "")
    if not path or _may_be_secret(path):  # After a folder's name, a secret would be shown.
        return path
    return str(pathlib.Path(path).absolute())


def _is_loopback(host: str | None) -> bool:
    with contextlib.suppress(ValueError):
        return ipaddress.ip_address(host or "").is_loopback
    return host == "localhost"


@functools.lru_cache(maxsize=256)
def _parse_url(node: str, has_tls_files: bool, has_token: bool) -> SplitResult:
    with contextlib.suppress(ValueError):
        url = urlsplit((node if "://" in node else "http://" + node).rstrip("/"))
        if "://" not in node and (has_tls_files or (has_token and not _is_loopback(url.hostname))):
            url = url._replace(scheme="https")
        if (url.scheme in ("http", "https") and url.hostname and url.port != 0
                and not re.search("[@?#]", node)):
            return url
    shown = re.sub("[^/]*@", "...@", node)
    raise ValueError(f"a node is HOST:PORT or a URL such as https://HOST:PORT, not {shown!r}")


class _LazyHeaders(http.client.HTTPMessage):
    """Splits its lines only when a header is asked for, which most calls never do."""

    _headers: list[tuple[str, str]]

    def __init__(self, lines: str) -> None:
        super().__init__()
        del self._headers  # The list of names and values, which __getattr__ makes.
        self._lines = lines

    def __getattr__(self, name: str) -> list[tuple[str, str]]:
        """Replaces cached_property, whose lock a fork could copy while held before Python 3.12."""
        if name != "_headers":
            raise AttributeError(name)
        self._headers = [line.partition(": ")[::2] for line in self._lines.split("\r\n")]
        return self._headers


class _Replay(io.RawIOBase):
    """Stands in for a socket, and first returns the bytes that were already received from it."""

    def __init__(self, received: bytes, sock: socket.socket) -> None:
        self.received, self.sock = io.BytesIO(received), sock

    def makefile(self, mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        return self.received.readinto(buffer) or self.sock.recv_into(buffer)


def _usual_reply(received: bytes, sock: socket.socket, method: str) -> Response | None:
    """Parses kvserver's usual reply, or returns None. http.client would double a call's cost."""
    start, end = _USUAL_REPLY.match(received), received.find(b"\r\n\r\n")
    if not start or end < 0 or not (start[2] or start[1] == b"204"):
        return None
    lines, value = received[start.end():end].decode("latin-1"), received[end + 4:]
    length, names = 0 if method == "HEAD" else int(start[2] or 0), lines.lower()
    if (len(value) > length or "\nconnection:" in names or "\ntransfer-encoding:" in names
            or "\nx-raft-node:" not in names):
        return None
    if len(value) < length:
        value = _Replay(value, sock).makefile("rb").read(length)
    if len(value) < length:
        raise http.client.IncompleteRead(value, length - len(value))
    return Response(int(start[1]), _LazyHeaders(lines), value)


class _HeadReader:
    """Passes the lines of a reply's head to http.client, and remembers the last one."""

    def __init__(self, reader: io.BufferedReader) -> None:
        self.reader, self.close, self.last_line = reader, reader.close, b""

    def readline(self, limit: int = -1) -> bytes:
        self.last_line = self.reader.readline(limit)
        return self.last_line


class _CheckedResponse(http.client.HTTPResponse):
    """Refuses a head without its blank line, which http.client reads as a reply without a body."""

    def begin(self) -> None:
        head = _HeadReader(self.fp)
        self.fp = cast(io.BufferedReader, head)
        try:
            super().begin()
        finally:
            self.fp = self.fp and head.reader  # It is None if http.client has closed the reader.
        if not head.last_line:
            raise http.client.IncompleteRead(b"")


def _skip_interim(response: http.client.HTTPResponse) -> None:
    """Reads on to the final reply. Of the 1xx that a proxy may send, http.client skips only 100."""
    while response.status < 200:
        cast(Any, response).headers = None  # Otherwise `begin` reads nothing.
        response.begin()


def _interrupt(sock: socket.socket) -> None:
    """Ends a read in another thread."""
    with contextlib.suppress(OSError):
        socket.socket.shutdown(sock, socket.SHUT_RDWR)  # It bypasses TLS.


def _usual_head(method: str, url: SplitResult, target: str, length: int,
                headers: Mapping[str, str]) -> bytes | None:
    """Returns None for a request that needs http.client's checks and conversions."""
    lines = f"Content-Length: {length}\r\n" if length or method != "GET" else ""
    for name, value in headers.items():
        if (name not in ("Accept", "Authorization", "Idempotency-Key", "Prefer")
                or type(value) is not str or not value.isprintable()):
            return None
        lines += f"{name}: {value}\r\n"
    head = (f"{method} {url.path}{target} HTTP/1.1\r\nHost: {url.netloc}\r\n"
            f"Accept-Encoding: identity\r\n{lines}\r\n")
    words = method + url.path + target + url.netloc
    return head.encode() if head.isascii() and words.isprintable() and " " not in words else None


class _Limits(NamedTuple):
    """The seconds that one attempt may take."""
    timeout: float  # The server's deadline. It is shorter than ours, so that its error arrives.
    connecting: float  # The longest silence while the client connects,
    answering: float  # and afterwards.
    deadline: float = math.inf

    def before(self, deadline: float) -> _Limits:
        """A node gets a third of the time left, so that a hung one does not use it all."""
        share = max((deadline - time.monotonic()) / 3, 0.1)
        return _Limits(min(self.timeout, 0.8 * share), min(self.connecting, share),
                       min(self.answering, share), deadline)

    def open(self, connection: http.client.HTTPConnection) -> None:
        """Connects if need be."""
        if connection.sock is None:
            connection.timeout = self._bounded(self.connecting)
            connection.response_class = _CheckedResponse
            connection.connect()
        seconds = self.answering if self.deadline == math.inf else self._bounded(self.answering)
        if connection.sock and connection.sock.gettimeout() != seconds:
            connection.sock.settimeout(seconds)

    def _bounded(self, seconds: float) -> float:
        if (left := self.deadline - time.monotonic()) <= 0:
            raise TimeoutError("the call's deadline has passed")
        return min(seconds, left)


_USUAL_LIMITS = _Limits(2, 3, 3)


class _Call:
    """What the retry rules need to know of a request, and what its attempts have shown so far."""
    may_repeat = True
    may_shorten = True
    fails_fast = False  # The circuit breaker may end the call, or make it the probe.
    skips_pause = False  # The call probes even if no probe is due.
    wait: float | None = None  # Of a long poll.
    terms = _USUAL_TERMS
    has_name = False  # All later attempts keep its Idempotency-Key.
    is_renamed = False  # The cluster had forgotten the name of an earlier attempt.
    applied = "no"
    reported: tuple[str, Response | Exception] | None = None

    def __init__(self, timeout: float, patience: float, is_write: bool = False) -> None:
        self.timeout, self.patience, self.is_write = timeout, patience, is_write

    def limits(self, patience_left: float, short: float | None) -> _Limits:
        margin = 1 if patience_left >= 1 else min(1, max(self.timeout / 2, patience_left))
        silence = self.timeout + margin
        if short and self.may_shorten:
            limits = _Limits(min(0.8, self.timeout), short / 2, short)
        else:
            limits = _Limits(self.timeout, short / 2 if short else silence,
                             silence + (self.wait or 0))
        return limits if self.terms.deadline == math.inf else limits.before(self.terms.deadline)

    def record(self, session: _Session, outcome: Response | Exception) -> CacheError:
        node, is_sent = session.node, not (session.is_connecting or session.is_opening)
        failure = _failure(node, outcome)
        if self.is_write and is_sent and failure.applied != "no":
            self.applied = "yes" if "yes" in (self.applied, failure.applied) else "unknown"
        if failure.status or not self.reported or not isinstance(self.reported[1], Response):
            self.reported = node, outcome  # A server's reason says more than a network error.
        return failure

    def failure(self) -> CacheError:
        assert self.reported
        return _failure(*self.reported, self.applied)


@dataclass
class _Outage:
    error: CacheError  # Of the call that opened the breaker.
    probe_at: float  # Calls fail at once until then. It is infinite while a probe runs.
    full_at: float  # The first probe after this time has no short attempts.


class _Probe:
    """One call's attempt on each node during an outage. cache.mjs has the same class."""

    def __init__(self, outage: _Outage, nodes: Sequence[str], now: float) -> None:
        self.outage, self.untried, self.begun = outage, list(nodes), now
        self.is_short = now < outage.full_at
        if not self.is_short:  # Short attempts never succeed on a slow cluster.
            outage.full_at = now + _SLOW_SECONDS
        outage.probe_at = math.inf

    def end(self, now: float, patience: float) -> None:
        self.outage.probe_at = now + min(5 * (now - self.begun), patience / 2)


class _Breaker:
    """The circuit breaker, as in cache.mjs. Threads need no lock: a race adds only a probe."""

    def __init__(self) -> None:
        self.outage: _Outage | None = None
        self.answers = 0

    def outage_at(self, moment: float, patience: float) -> _Outage | None:
        """An outage is forgotten when no call has probed for `patience`."""
        outage = self.outage
        return outage if outage and moment <= outage.probe_at + patience else None

    def close(self) -> None:
        self.outage, self.answers = None, self.answers + 1

    def open(self, error: CacheError, answers_before: int, now: float, patience: float) -> None:
        """Stays closed if another call was answered while the failed call ran."""
        if self.answers == answers_before and not self.outage_at(now, patience):
            self.outage = _Outage(error, now, now + _SLOW_SECONDS)


class _Session:
    """A connection and a client name, which serve one call at a time."""

    def __init__(self, pool: _Pool) -> None:
        self.pool = pool
        self.connection: http.client.HTTPConnection | None = None
        self.url: SplitResult  # Of the connection.
        self.node = ""  # Where the last attempt went.
        self.limits = _USUAL_LIMITS  # Of the present attempt.
        self.is_connecting = False  # While true, the present attempt has sent nothing.
        self.is_opening = False  # While true, it has sent only the opening of a name.
        self.may_be_stale = False  # The attempt reuses a connection, and has no answer yet.
        self.caller: _Caller | None = None  # Of the present call.
        self.is_spare = True  # Only calls of locks have used it, and no queue bounds their number.
        self.name, self.sequence, self.name_expires = "", 0, -math.inf

    def next_idempotency_key(self) -> str:
        self.name_expires = time.monotonic() + _NAME_IDLE_SECONDS
        self.sequence += 1
        return f"{self.name}:{self.sequence}"

    def end_if_abandoned(self) -> None:
        if self.caller and self.caller.has_left:
            raise _Abandoned

    def interrupt(self) -> None:
        if (connection := self.connection) and (sock := connection.sock):
            _interrupt(sock)

    def disconnect(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None

    def disconnect_if_closed(self) -> None:
        """An idle connection is readable only if the node has closed it."""
        if self.connection and self.connection.sock and hasattr(select, "poll"):
            poll = select.poll()
            poll.register(self.connection.sock, select.POLLIN)
            if poll.poll(0):
                self.disconnect()


# The running call's session, since `attempt` and its overrides have no parameter for it. Unlike a
# thread-local variable, a context variable is also separate for each greenlet.
_session_in_use: contextvars.ContextVar[_Session | None]
_session_in_use = contextvars.ContextVar("session_in_use", default=None)


class _Turn:
    """Lends a session to a `with` block. A bounded call first waits for one of _CALLS_MAX slots."""

    def __init__(self, pool: _Pool, call: _Call, is_bounded: bool) -> None:
        self.pool, self.call, self.thread = pool, call, threading.get_ident()
        is_nested = pool.in_use()  # A signal handler calls during a call, but not on its terms.
        terms = call.terms = _USUAL_TERMS if is_nested else _terms.get()
        self.is_queued = is_bounded and not is_nested and terms.patience is None

    def __enter__(self) -> tuple[_Session, float]:
        try:
            waited = self._await() if self.is_queued else 0
        except BaseException:
            self._leave_queue()
            raise
        try:
            self.session = self.pool.idle.pop()
        except IndexError:
            self.session = _Session(self.pool)
        self.outer = _session_in_use.set(self.session)
        terms = self.call.terms
        self.session.caller = terms.caller
        # A write runs on, since its caller may have to undo it. A lock's call needs no undoing.
        if terms.caller and (self.call.wait is not None or terms.deadline < math.inf):
            terms.caller.interrupt = self.session.interrupt
        return self.session, waited + terms.waited

    def __exit__(self, *error: object) -> None:
        _session_in_use.reset(self.outer)
        if caller := self.session.caller:
            caller.interrupt = None
            if caller.has_left:
                self.session.disconnect()  # A late interruption must not hit the next call.
        self.session.limits, self.session.caller = _USUAL_LIMITS, None
        self.session.is_spare &= self.call.terms.patience is not None
        self.pool.take_back(self.session)
        if self.is_queued:
            self._leave_queue()

    def _await(self) -> float:
        """Returns the seconds that the caller has waited."""
        turns = self.pool.turns
        with self.pool.turns_lock:
            turns.append(self)
            if len(turns) <= _CALLS_MAX:
                return 0
            self.is_pending = threading.Lock()
            self.is_pending.acquire()
            shares_thread = any(other.thread == self.thread for other in turns[:_CALLS_MAX])
        begun = time.monotonic()
        # A greenlet that blocked its thread would stop the calls that it waits for.
        while not self.is_pending.acquire(blocking=not shares_thread):
            time.sleep(0.001 * len(turns) / _CALLS_MAX)
        return time.monotonic() - begun

    def _leave_queue(self) -> None:
        turns = self.pool.turns
        with self.pool.turns_lock:
            position = turns.index(self)
            del turns[position]
            if position < _CALLS_MAX <= len(turns):
                turns[_CALLS_MAX - 1].is_pending.release()


@dataclass
class _Fill:
    """What the threads or the tasks that miss one key share."""
    lock: Any  # Tasks queue for it. A thread holds it while it computes without the cluster's lock.
    last: tuple[float, bytes] = (-math.inf, b"")  # The last result, after when its work began.

    def keep(self, begun: float, value: bytes) -> bytes:
        self.last = begun, value
        return value

    def since(self, made: float) -> bytes | None:
        """A result whose work began before a call was made may be outdated for that call."""
        begun, value = self.last
        return value if begun > made else None


class _Pool:
    """The sessions of one process, and the calls that use them or wait for them."""

    def __init__(self) -> None:
        self.idle: list[_Session] = []
        self.turns: list[_Turn] = []  # The first _CALLS_MAX are in flight.
        self.turns_lock = threading.RLock()  # A signal handler may call during a call.
        self.slow_until = -math.inf  # Until this time, all attempts get the full timeout.
        self.breaker = _Breaker()
        self.watches: weakref.WeakValueDictionary[int, Watch] = weakref.WeakValueDictionary()
        self.waits: weakref.WeakValueDictionary[int, _Caller] = weakref.WeakValueDictionary()
        self.fills: weakref.WeakValueDictionary[str, _Fill] = weakref.WeakValueDictionary()
        self.background: dict[float | None, Any] = {}  # The threads of lock.py.

    def in_use(self) -> _Session | None:
        session = _session_in_use.get()
        return session if session and session.pool is self else None

    def current(self) -> _Session:
        """The session of the caller's call, or else the one that the next call takes."""
        if session := self.in_use():
            return session
        while not (last := self.idle[-1:]):
            self.idle.append(_Session(self))
        return last[0]

    def take_back(self, session: _Session) -> None:
        newest = self.idle[-_SPARE_CONNECTIONS_MAX:] if session.is_spare else ()
        if len(newest) == _SPARE_CONNECTIONS_MAX and newest[0].connection:
            session.disconnect()
            self.idle.insert(0, session)  # Its client name still serves in the next burst.
        else:
            self.idle.append(session)

    def close(self) -> None:
        for wait in self.waits.valuerefs():
            if caller := wait():
                caller.leave()
        for reference in self.watches.valuerefs():
            if watch := reference():
                watch.close()
        with contextlib.suppress(IndexError):
            while True:
                self.idle.pop().disconnect()


class Cache:
    """Each node is a URL or HOST:PORT. What is not given is read from the KV_ variables."""

    headers: dict[str, str] = {}
    _file_token = ""  # What the token file held when it was last read.
    _fails_fast = False  # Whether calls obey the circuit breaker, as those of an adapter do.

    def __init__(self, *nodes: str | Sequence[str], patience: Seconds = _Default(10),
                 ca: Path | None = None, cert: Path | None = None, key: Path | None = None,
                 token: str | None = None, token_file: Path | None = None,
                 timeout: Seconds = 2) -> None:
        """A node has `timeout` seconds for one attempt, and a call is retried for `patience`."""
        listed = " ".join(each if isinstance(each, str) else " ".join(each) for each in nodes)
        listed = listed if nodes else os.environ.get("KV_URLS", "")
        self.nodes = tuple(listed.replace(",", " ").split())  # The first one is in use.
        self.patience, self._attempt_timeout = _seconds(patience), _seconds(timeout)
        if not 0 < self._attempt_timeout <= 600:
            raise ValueError(f"the timeout must be above 0 and at most 600 s, not {timeout!r}")
        self._ca, self._cert = _file_setting(ca, "KV_CA"), _file_setting(cert, "KV_CERT")
        self._key = _file_setting(key, "KV_KEY")
        self._token = _setting(token, "KV_TOKEN") if token_file is None else token
        self._token_file = _file_setting(token_file, "KV_TOKEN_FILE") if token is None else ""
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
        return {**vars(self), "_context": None, "_pools": {}, "_file_token": ""}

    def close(self) -> None:
        """Ends the watches and the waits for locks, and disconnects. Later calls connect again."""
        self._pool().close()

    def get(self, key: Key) -> bytes | None:
        path, claims = "kv/" + _key_text(key), _terms.get().claims
        if claims is None:
            response = self.send("GET", path)
        elif (response := self.send("GET", path, prefer="claim")).status == 404:
            claims.setdefault((id(self), path), response.headers.get("X-KV-Claim"))
        return response.value if response.status == 200 else None

    def get_many(self, keys: Iterable[Key]) -> List[bytes | None]:
        """Returns the values in the order of the keys. A long list takes several requests."""
        if isinstance(keys, (str, bytes)):
            raise TypeError("get_many takes a list of keys, not one key")
        parts = _query_parts([_key_bytes(key) for key in keys])
        return [value for part in parts for value in self._get_part(part)]

    def ttl(self, key: Key) -> float | None:
        """Returns the seconds that the key has left, math.inf if it is permanent, or None."""
        response = self.send("HEAD", "kv/" + _key_text(key))
        if response.status == 404 and "X-KV-Applied-Index" not in response.headers:
            response = self.send("GET", "kv/" + _key_text(key))  # Only a body shows a wrong path.
        return float(response.headers.get("X-KV-TTL", "inf")) if response.status == 200 else None

    def entry(self, key: Key) -> Entry | None:
        """Returns the value with the index that `compare_and_swap` needs."""
        response = self.send("GET", "kv/" + _key_text(key))
        if response.status != 200:
            return None
        return Entry(_key_text(key), response.value, _change_index(response))

    def set(self, key: Key, value: Value, ttl: Ttl | None = None, *,
            pin: bool | None = None) -> None:
        """A key with `pin` expires, but is never evicted."""
        path, claims = "kv/" + _key_text(key), _terms.get().claims
        if claims and (id(self), path) in claims:
            self._put_claimed(path, value, ttl, bool(pin), claims[id(self), path])
        else:
            self._check(self.send("PUT", path, value, ttl=_checked_ttl(ttl), pin=pin))

    def compare_and_swap(self, key: Key, value: Value, index: int, ttl: Ttl | None = None, *,
                         pin: bool | None = None) -> int | None:
        """Writes if the key last changed at `index` (0: is absent). Returns its new index."""
        if type(index) is not int:
            raise TypeError("the index must be that of an Entry, or 0 for an absent key")
        response = self.send("PUT", "kv/" + _key_text(key), value, cas=index, ttl=_checked_ttl(ttl),
                             pin=pin)
        return None if response.status == 412 else _change_index(self._check(response))

    def delete(self, key: Key) -> None:
        self._check(self.send("DELETE", "kv/" + _key_text(key)))

    def remove(self, key: Key) -> bool:
        """Deletes the key, and returns whether it existed."""
        response = self.send("DELETE", "kv/" + _key_text(key), strict=True)
        if response.status == 404 and _failure("", response).detail == "no such key":
            return False
        self._check(response)
        return True

    def delete_prefix(self, prefix: Key) -> int:
        """Deletes all keys with the prefix, a batch at a time, and returns how many there were."""
        if not _key_bytes(prefix):
            raise ValueError("the prefix is empty, and would delete all keys")
        deleted = 0
        try:
            # Unlike the server's route for prefixes, each of these steps can be retried safely.
            pages = self._pages(prefix, "cancel-claims", keys=True, limit=_BATCH_OPERATIONS_MAX)
            for page in pages:
                if page.entries:
                    results = self.batch({"op": "delete", "key": entry.key} for entry in page)
                    deleted += sum(result.outcome == "deleted" for result in results)
        except CacheError as error:
            if deleted:
                error.applied = "unknown"  # A part of the call has taken effect.
                error.args = (f"only {deleted} keys are known to be deleted: {error.detail}",)
            raise
        return deleted

    def incr(self, key: Key, by: int = 1, ttl: Ttl | None = None, *,
             pin: bool | None = None) -> int:
        response = self.send("POST", "kv/" + _key_text(key), op="incr", by=by,
                             ttl=_checked_ttl(ttl), pin=pin)
        return int(self._check(response).value)

    def touch(self, key: Key, ttl: Ttl, *, pin: bool | None = None) -> bool:
        """Sets a new time to live, and returns whether the key exists. `pin=False` unpins it."""
        response = self.send("POST", "kv/" + _key_text(key), op="touch", ttl=_checked_ttl(ttl),
                             pin=pin)
        return response.status not in (404, 412)  # After a 410 only the value is gone.

    def list(self, prefix: Key = "", *, keys_only: bool = False) -> Listing:
        """Reads all keys with the prefix, in byte order. Each page is one consistent state."""
        pages = [*self._pages(prefix, keys=keys_only or None)]
        return Listing([entry for page in pages for entry in page], pages[0].index)

    def batch(self, operations: Iterable[Mapping[str, Any]]) -> List[Result]:
        """Applies all operations or none.

        Each has `op` and `key`, and may have `value`, `by`, `ttl`, `cas` and `pin`.
        """
        encoded: List[dict[str, Any]] = [dict(operation) for operation in operations]
        for operation in encoded:
            if "ttl" in operation:
                operation["ttl"] = _for_server(_checked_ttl(operation["ttl"]))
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
        """Returns the key's value. If it has none, one caller computes it while the others wait.

        If the key is deleted meanwhile, the computed value is returned, but not stored.
        """
        key = _key_text(key)
        lock, wait = "fill/" + key, None
        claims: set[str | None] = set()
        made = time.monotonic()
        _check_fill_ttl(ttl)
        while True:
            response = self.send("GET", "kv/" + key, prefer="claim" if wait else None)
            if response.status == 200:
                return response.value
            fill = self._fill_of(key)
            if (value := fill.since(made)) is not None:
                return value
            claims.add(response.headers.get("X-KV-Claim"))
            if len(claims - {None}) >= _FILL_CLAIMS_MAX and fill.lock.acquire(blocking=False):
                try:
                    return fill.keep(time.monotonic(), self._fill(key, compute, ttl))
                finally:
                    fill.lock.release()
            try:
                response = self.send("PUT", "kv/" + lock, "1", cas=0, ttl=_FILL_SECONDS, pin=True)
            except RequestFailed as error:
                if error.status != 403 or lock == key + ".fill-lock":
                    raise
                lock = key + ".fill-lock"  # A token that may write the key may write this one.
                continue
            if response.status != 412:
                break
            # Another client computes the value, and releases the lock also if that fails.
            wait = wait or self._begin_wait()
            self._await_release(lock, response, 2)
            if wait.has_left:
                raise self._closed()
        taken_at = _change_index(self._check(response))
        try:
            return fill.keep(time.monotonic(), self._fill(key, compute, ttl))
        finally:
            with _under(caller=None), contextlib.suppress(CacheError):  # The lock then expires.
                self.send("DELETE", "kv/" + lock, cas=taken_at)

    def send(self, method: str, path: str, body: Value = b"", **parameters: object) -> Response:
        """Returns the response, with its body in `value`, or raises RequestFailed."""
        content, headers = as_bytes(body), self._request_headers()
        query = parameters and {name: _for_server(each) for name, each in parameters.items()
                                if each is not None}
        all_headers = {**headers, **_take_headers(query)} if query else headers.copy()
        is_data = path.startswith("kv/") or path in ("kv", "batch")
        needs_timeout = is_data and not query.get("timeout")
        if needs_timeout:
            query.pop("timeout", None)
        call = self._plan(method, path, query, all_headers, len(content))
        path = path.replace(":", "%3A") if _PLAIN_PATH.fullmatch(path) else quote(_key_bytes(path))
        target = f"/v1/{path}?{_query_text(query) if query else ''}"
        if needs_timeout:
            target += "&timeout=" if query else "timeout="
        is_named = call.is_write and is_data and path != "kv"

        def attempt() -> Response:
            if is_named and not call.has_name:
                if refusal := self._open_name(session, path, content, headers):
                    return refusal
                all_headers["Idempotency-Key"], call.has_name = session.next_idempotency_key(), True
            timeout = _duration_text(session.limits.timeout) if needs_timeout else ""
            response = self.attempt(method, target + timeout, content, all_headers)
            if response.status == 409 and _failure("", response).code == "session_expired":
                session.name_expires = -math.inf  # The cluster has forgotten the name.
                if call.applied == "no" and not call.is_renamed:
                    call.has_name, call.is_renamed = False, True
                    return attempt()
            return response

        with _Turn(self._pool(), call, call.wait is None) as (session, waited):
            if call.terms.patience is not None:
                call.patience = call.terms.patience
            elif waited:
                call.patience = self._patience_after(waited)
            response = self._retry(session, call, attempt)
            if response.status == 404 and is_data and b"no such route" in response.value:
                raise _failure(session.node, response)  # The node's URL has a wrong path.
            return response

    def attempt(self, method: str, target: str, body: bytes, headers: dict[str, str]) -> Response:
        session = self._pool().current()
        node = session.node = session.node or self.nodes[0]
        session.is_connecting = True
        session.disconnect_if_closed()
        if not session.connection:
            session.url, session.connection = self._url(node), self.connect(node)
        connection, url = session.connection, session.url
        session.may_be_stale = connection.sock is not None
        head = _usual_head(method, url, target, len(body), headers)
        try:
            session.limits.open(connection)
            if session.caller:
                session.end_if_abandoned()
            session.is_connecting = False
            if head:
                connection.sock.sendall(head + body)
                received = connection.sock.recv(io.DEFAULT_BUFFER_SIZE)
                session.may_be_stale &= not received
                if usual := _usual_reply(received, connection.sock, method):
                    return usual
                replay = cast(socket.socket, _Replay(received, connection.sock))
                response: http.client.HTTPResponse = _CheckedResponse(replay, method=method)
            else:
                connection.request(method, url.path + target, body or None, headers)
                response = connection.getresponse()
            with contextlib.closing(response):
                if head:
                    response.begin()
                session.may_be_stale = False
                _skip_interim(response)
                _check_sender(response)
                value = response.read()
        except BaseException:
            connection.close()  # The next request must not get the rest of this reply.
            raise
        if response.will_close:
            connection.close()
        return Response(response.status, response.headers, value)

    def connect(self, node: str) -> http.client.HTTPConnection:
        url = self._url(node)
        if url.scheme == "https":
            return http.client.HTTPSConnection(url.netloc, context=self._tls())
        return http.client.HTTPConnection(url.netloc)

    def _open_name(self, session: _Session, path: str, body: bytes,
                   headers: Mapping[str, str]) -> Response | None:
        """Gives the session a name that the cluster knows, or returns the refusal.

        The cluster executes number 1 of any unknown name, so a late attempt with that number could
        run twice. Number 1 therefore changes nothing, and each attempt of it has a new name.
        """
        if time.monotonic() < session.name_expires:
            return None
        name, (method, target, content) = uuid.uuid4().hex, _opening(path, body)
        session.is_opening = True
        response = self.attempt(method, target + _duration_text(session.limits.timeout), content,
                                {**headers, "Idempotency-Key": name + ":1"})
        if response.status >= 300 and response.status != 412:
            return response
        session.name, session.sequence, session.is_opening = name, 1, False
        return None

    def _begin_wait(self) -> _Caller:
        """Returns a caller that leaves when the client is closed."""
        caller = _Caller()
        self._pool().waits[id(caller)] = caller
        return caller

    def _closed(self) -> CacheError:
        return _failure(self.nodes[0], ConnectionAbortedError("the client was closed"), "no")

    def _await_release(self, lock: str, refusal: Response, seconds: float) -> None:
        """Waits up to `seconds` for a change of the lock that has caused the refusal."""
        path, ends = "kv/" + lock, time.monotonic() + seconds
        with _under(patience=0), contextlib.suppress(RequestFailed):
            index = refusal.headers["X-Raft-Index"]
            self.send("GET", path, index=index, wait=_duration_text(seconds))
            return
        # The node's watches may be used up. The caller's next write reports any lasting failure.
        while (left := ends - time.monotonic()) > 0:
            time.sleep(min(0.1, left))
            with _under(patience=0), contextlib.suppress(RequestFailed):
                if self.send("HEAD", path).status == 404:
                    return

    def _leave(self, node: str) -> None:
        nodes = self.nodes
        if nodes[0] == node:  # Another thread may have moved on already.
            self.nodes = nodes[1:] + nodes[:1]

    def _get_part(self, keys: List[bytes]) -> List[bytes | None]:
        if len(keys) == 1:
            return [self.get(keys[0])]
        try:
            body = self._check(self.send("GET", "kv", key=keys, accept=_VALUES_TYPE)).value
        except RequestFailed as error:
            if error.status not in (413, 414):
                raise
            half = len(keys) // 2
            return self._get_part(keys[:half]) + self._get_part(keys[half:])
        with contextlib.suppress(ValueError, LookupError, TypeError, AttributeError):
            if len(values := _values_in(body)) == len(keys):
                return values
        cause = ValueError(f"the response for {len(keys)} keys is truncated or malformed")
        raise _failure(self.nodes[0], cause, "no")

    def _pages(self, prefix: Key, prefer: str | None = None, **query: Any) -> Iterator[Listing]:
        """Only the first request has the preference."""
        after = None
        while True:
            response = self.send("GET", "kv", prefix=_key_bytes(prefix), after=after,
                                 prefer=None if after else prefer, **query)
            page = json.loads(self._check(response).value)
            yield Listing([Entry(_key_text(_field(item, "key") or b""),
                                 _field(item, "value") or b"", item.get("change_index", 0))
                           for item in page["items"]], page["index"])
            if not (after := page.get("next")):
                return

    def _fill_of(self, key: str) -> _Fill:
        """An override may give the same key another meaning for each caller."""
        fill = _Fill(threading.Lock())
        calls = (self.attempt, self.get, self.send, self.set)
        is_own = [getattr(call, "__func__", None) for call in calls] == _OWN_CALLS
        return self._pool().fills.setdefault(key, fill) if is_own else fill

    def _fill(self, key: str, compute: Callable[[], Value], ttl: Ttl) -> bytes:
        """Returns the computed value, or one that another client has set."""
        path = "kv/" + key
        claims: dict[tuple[int, str], str | None] = {}
        with _under(claims=claims):
            if (value := self.get(key)) is not None:  # The lock's last holder may have set it.
                return value
        value, newer = as_bytes(compute()), None
        if getattr(self.set, "__func__", None) is not _OWN_SET:
            # The override may change the key or the value, and has no parameter for the claim.
            if (newer := self.get(key)) is None:
                with _under(claims=claims):
                    self.set(key, value, ttl)
        elif not self._put_claimed(path, value, ttl, False, claims.get((id(self), path))):
            newer = self.get(key)
        return value if newer is None else newer

    def _put_claimed(self, path: str, value: Value, ttl: Ttl | None, pin: bool,
                     claim: str | None) -> bool:
        """Returns whether the value is stored. Below cluster version 6, there is no claim."""
        response = self.send("PUT", path, value, cas=0, claim=claim, ttl=_checked_ttl(ttl), pin=pin)
        return response.status != 412 and bool(self._check(response))

    def _plan(self, method: str, path: str, query: Mapping[str, object],
              headers: Mapping[str, str], size: int) -> _Call:
        call = _Call(self._attempt_timeout, self.patience, method not in ("GET", "HEAD"))
        if call.is_write:
            call.may_repeat = _may_repeat(method, path, headers, size)
            is_data = path.startswith("kv/") or path == "batch"
            call.may_shorten = is_data and size <= _SHORT_BODY_MAX
        elif "index" in query:
            call.wait, call.may_shorten = _seconds(query.get("wait", 30)), False
        if "timeout" in query:
            call.timeout, call.may_shorten = _seconds(query["timeout"]) or call.timeout, False
        # An adapter's `clear` begins with a listing, and must work as soon as the cluster is back.
        call.skips_pause = "prefix" in query
        call.fails_fast = self._fails_fast and call.wait is None
        return call

    def _patience_after(self, waited: float) -> float:
        """Waiting for other calls uses up a call's patience only during an outage."""
        outage = self._pool().breaker.outage_at(time.monotonic() - waited, self.patience)
        if outage and waited >= self.patience:
            raise self._unsent(outage)
        return self.patience - waited if outage else self.patience

    def _unsent(self, outage: _Outage) -> CacheError:
        cause = TimeoutError(f"not sent, since earlier calls have failed: {outage.error.detail}")
        return _failure(self.nodes[0], cause, "no")

    def _retry(self, session: _Session, call: _Call, attempt: Callable[[], Response]) -> Response:
        """Follows the README's retry rules. Returns a success or one of the ANSWERS."""
        if not self.nodes:
            raise ValueError("no node is known: pass their URLs, or set KV_URLS")
        pool, breaker, begun = session.pool, session.pool.breaker, time.monotonic()
        first_begun = begun
        deadline = begun + (call.patience and call.patience + (call.wait or 0))
        short = min(1, 1.5 * self._attempt_timeout)
        is_short = len(self.nodes) > 1 and call.patience > short and begun > pool.slow_until
        answers_before, untrusted, probe = breaker.answers, set(), None
        has_breaker = call.terms.patience is None
        fails_fast = call.fails_fast and has_breaker
        try:
            while True:
                if session.caller:
                    session.end_if_abandoned()
                outage = fails_fast and not probe and breaker.outage_at(begun, self.patience)
                if outage:
                    if begun < outage.probe_at and not call.skips_pause:
                        time.sleep(0)  # Under gevent, a caller's retry loop must let the probe run.
                        raise call.failure() if call.reported else self._unsent(outage)
                    probe = _Probe(outage, self.nodes, begun)
                    is_short = probe.is_short
                node = probe.untried.pop(0) if probe else self.nodes[0]
                if session.node not in ("", node):
                    session.disconnect()
                session.node = node
                session.is_connecting = session.is_opening = session.may_be_stale = False
                session.limits = call.limits(deadline - begun, short if is_short else None)
                outcome = self._outcome_of(attempt, session, call)
                now = time.monotonic()
                if call.wait is None and now - begun > short / 2:
                    pool.slow_until = now + _SLOW_SECONDS
                if isinstance(outcome, Response) and (outcome.status < 300
                                                      or outcome.status in ANSWERS):
                    breaker.close()
                    return outcome
                session.end_if_abandoned()  # An interrupted attempt is no failure of the node.
                failure = call.record(session, outcome)
                if not 400 <= failure.status < 500 and failure.code != "memory_full":
                    self._leave(node)  # After a refusal, any other node would answer the same.
                    session.disconnect()
                if not _is_outage(failure):
                    breaker.close()
                    raise call.failure()
                if isinstance(outcome, ssl.SSLCertVerificationError):
                    untrusted.add(node)
                is_over = now > deadline and (probe or not is_short)
                if is_over or (probe and not probe.untried) or untrusted.issuperset(self.nodes):
                    if has_breaker:
                        breaker.open(call.failure(), answers_before, now, self.patience)
                    raise call.failure()
                if not (call.may_repeat or call.applied == "no"):
                    raise call.failure()
                if not probe:
                    is_short = False
                    pause = 0.05 if now < first_begun + 10 else 0.5
                    time.sleep(max(0, min(pause, call.terms.deadline - now)))
                if (begun := time.monotonic()) >= call.terms.deadline:
                    raise call.failure()
        finally:
            if probe:
                probe.end(time.monotonic(), self.patience)

    @staticmethod
    def _outcome_of(attempt: Callable[[], Response], session: _Session,
                    call: _Call) -> Response | Exception:
        try:
            try:
                return attempt()
            except (ConnectionError, ssl.SSLEOFError, ssl.SSLZeroReturnError) as error:
                if not (session.may_be_stale and call.may_repeat):
                    raise
                # The node may have closed the idle connection just as the request was sent.
                session.end_if_abandoned()
                call.record(session, error)
                session.disconnect()
                return attempt()
        except (OSError, http.client.HTTPException) as error:
            return error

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
        has_token = (self._token or self._token_file
                     or (self.headers and "authorization" in map(str.lower, self.headers)))
        return _parse_url(node, bool(self._ca or self._cert), bool(has_token))

    def _tls(self) -> ssl.SSLContext:
        # gevent replaces the class, and a context from before its patch no longer works.
        if not isinstance(self._context, ssl.SSLContext):
            what = f"the CA {_shown(self._ca, 'ca')}"
            try:
                context = ssl.create_default_context(cafile=self._ca or None)
                if self._ca:  # The cluster's CA may be an intermediate one.
                    context.verify_flags |= _X509_V_FLAG_PARTIAL_CHAIN
                if self._cert:
                    what = (f"the client certificate {_shown(self._cert, 'cert')} "
                            f"with its key {_shown(self._key, 'key')}")
                    context.load_cert_chain(self._cert, self._key or None)
            except OSError as error:
                raise ValueError(f"cannot load {what}: {error}") from error
            self._context = context
        return self._context

    def _request_headers(self) -> dict[str, str]:
        """Reads the token file each time, so that a replaced token takes effect."""
        token = self._token
        if not token and self._token_file:
            try:  # The last token stays while a rewrite leaves the file empty or absent.
                with open(self._token_file, encoding="utf-8-sig") as file:
                    self._file_token = file.read().strip() or self._file_token
            except OSError as error:
                if not self._file_token:
                    error.filename = _shown(self._token_file, "token_file")
                    raise ValueError(f"cannot read the token file: {error}") from error
            token = self._file_token
        elif not token:
            return dict(self.headers)
        token = token.lstrip("\ufeff").strip()
        if not re.fullmatch(r"[^\x00-\x20\x7f]+", token):
            raise ValueError("a token is one word, and a token file holds only that word")
        if "authorization" in map(str.lower, self.headers):
            return dict(self.headers)
        bearer = "Bearer " + token.encode().decode("latin-1")
        return {"Authorization": bearer, **self.headers}


_OWN_GET, _OWN_SEND, _OWN_SET = Cache.get, Cache.send, Cache.set
_OWN_CALLS = [Cache.attempt, _OWN_GET, _OWN_SEND, _OWN_SET]


class _Stream:
    """One watch request to one node. `response` has a body only if the node refuses it."""

    def __init__(self, cache: Cache, node: str, prefix: Key, start: int | None,
                 keys_only: bool, limits: _Limits = _USUAL_LIMITS) -> None:
        query = f"format=ndjson&timeout={_duration_text(limits.timeout)}&keys={keys_only}"
        query += f"&prefix={quote(_key_bytes(prefix))}"
        query += "" if start is None else f"&from={start}"
        self.node, self.pid, self.connection = node, os.getpid(), cache.connect(node)
        try:
            limits.open(self.connection)
            self.connection.request("GET", f"{cache._url(node).path}/v1/watch?{query}",
                                    headers=cache._request_headers())
            self.socket = self.connection.sock
            self.lines = self.connection.getresponse()
            _skip_interim(self.lines)
            _check_sender(self.lines)
            refusal = b"" if self.lines.status == 200 else self.lines.read()
        except BaseException:
            if hasattr(self, "lines"):
                self.lines.close()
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
            _interrupt(self.socket)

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
        cache._pool().watches[id(self)] = self
        self._open(cache.patience)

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
                    patience = self._cache.patience
                    self._open(math.inf if isinstance(patience, _Default) else patience)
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

    def _open(self, patience: float) -> None:
        def attempt() -> Response:
            if self._is_closed:
                raise _Abandoned
            stream = _Stream(cache, session.node, self._prefix, self._start, self._keys_only,
                             session.limits)
            self._stream = stream if stream.response.status == 200 else None
            return stream.response

        cache, call = self._cache, _Call(self._cache._attempt_timeout, patience)
        try:
            with _Turn(cache._pool(), call, is_bounded=False) as (session, _):
                response = cache._retry(session, call, attempt)
        except _Abandoned:
            self._is_closed = True
        if self._is_closed:
            return self._disconnect()
        if response.status == 410 and self._start is not None:
            self._start, self._has_gap = None, True
            return self._open(patience)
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


def _in_own_thread(work: Callable[[], T]) -> concurrent.futures.Future[T]:
    """Runs work that may wait for long, and so must not occupy the thread of another call."""
    future: concurrent.futures.Future[T] = concurrent.futures.Future()
    future.set_running_or_notify_cancel()

    def run() -> None:
        try:
            future.set_result(work())
        except BaseException as error:
            future.set_exception(error)

    threading.Thread(target=contextvars.copy_context().run, args=(run,), daemon=True).start()
    return future


async def _result_of(future: concurrent.futures.Future[T], caller: _Caller | None = None) -> T:
    """The caller leaves if the task is cancelled."""
    import asyncio  # Only programs that use it pay for its import.
    try:
        return await asyncio.wrap_future(future)
    except BaseException:
        if caller:
            caller.leave()
        raise


async def _run_apart(work: Callable[[], T], caller: _Caller | None = None, waited: float = 0) -> T:
    """Runs a call on a thread of its own, which ends the call if the task is cancelled."""
    task = caller or _Caller()
    return await _result_of(_in_own_thread(lambda: task.run(work, waited)), task)


class _Read:
    """A `get` that waits for the end of its event loop's turn, and then for its request."""
    request: _ReadRequest | None = None

    def __init__(self, key: bytes, future: Any) -> None:
        self.key = key
        self.future = future  # Its result is [value], or [] if the caller must read the key alone.


class _ReadRequest(_Caller):
    """The caller of a request for one or more reads. It leaves when the last of them has left."""
    work: concurrent.futures.Future[List[bytes | None]]

    def __init__(self, wanted: int) -> None:
        self.wanted = wanted

    def drop_read(self) -> None:
        self.wanted -= 1
        if not self.wanted:
            self.work.cancel()
            self.leave()


def _settle_reads(reads: Sequence[_Read],
                  work: concurrent.futures.Future[List[bytes | None]] | None = None) -> None:
    """Passes on the result of the finished request. Without one, each key is read alone."""
    error = work.exception() if work else None
    values = work.result() if work and not error else []
    is_final = len(reads) == 1 or _is_outage(error)  # Any other error may be due to one key.
    for at, read in enumerate(reads):
        read.request = None  # The cycle would keep the values until a garbage collection.
        if read.future.cancelled():
            continue
        if error and is_final:
            read.future.set_exception(error)
        else:
            read.future.set_result(values[at:at + 1])


class _Workers:
    """The threads of an AsyncCache in one process."""

    def __init__(self) -> None:
        self.pid = os.getpid()
        self.threads = concurrent.futures.ThreadPoolExecutor(_CALLS_MAX, "kvserver")
        self.calls: set[object] = set()  # Those that run or wait.
        self.reads: dict[object, list[_Read]] = {}  # For each event loop, those of its turn.
        self.fills: weakref.WeakValueDictionary[object, _Fill] = weakref.WeakValueDictionary()


class AsyncCache:
    """A Cache for asyncio, with the same settings and calls. They run on threads of its own.

    A cancelled call begins no further attempt.
    """

    def __init__(self, *nodes: str | Sequence[str], batch_reads: bool = True,
                 **settings: Any) -> None:
        """Concurrent `get` calls share a request, unless `batch_reads` is False."""
        if batch_reads not in (True, False):
            raise ValueError("batch_reads is True or False")
        self.cache, self._batch_reads = Cache(*nodes, **settings), batch_reads
        self._large_bytes = 0  # Of recent large values. `_send_reads` explains their use.
        self._lone_reads = 0  # The latest reads in a row that began while no other call ran.
        self._own_workers = _Workers()

    async def __aenter__(self: T) -> T:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    async def close(self) -> None:
        self.cache.close()

    async def get(self, key: Key) -> bytes | None:
        if self._expects_other_reads() and self._may_share():
            read = self._share(_key_bytes(key))
            try:
                if values := await read.future:
                    return cast("bytes | None", values[0])
            except BaseException:
                if read.request:
                    read.request.drop_read()
                raise
        return await self._run(lambda: self.cache.get(key))

    async def get_many(self, keys: Iterable[Key]) -> List[bytes | None]:
        return await self._run(lambda: self.cache.get_many(keys))

    async def ttl(self, key: Key) -> float | None:
        return await self._run(lambda: self.cache.ttl(key))

    async def entry(self, key: Key) -> Entry | None:
        return await self._run(lambda: self.cache.entry(key))

    async def set(self, key: Key, value: Value, ttl: Ttl | None = None, *,
                  pin: bool | None = None) -> None:
        await self._run(lambda: self.cache.set(key, value, ttl, pin=pin))

    async def compare_and_swap(self, key: Key, value: Value, index: int, ttl: Ttl | None = None, *,
                               pin: bool | None = None) -> int | None:
        return await self._run(lambda: self.cache.compare_and_swap(key, value, index, ttl, pin=pin))

    async def delete(self, key: Key) -> None:
        await self._run(lambda: self.cache.delete(key))

    async def remove(self, key: Key) -> bool:
        return await self._run(lambda: self.cache.remove(key))

    async def delete_prefix(self, prefix: Key) -> int:
        return await self._run(lambda: self.cache.delete_prefix(prefix))

    async def incr(self, key: Key, by: int = 1, ttl: Ttl | None = None, *,
                   pin: bool | None = None) -> int:
        return await self._run(lambda: self.cache.incr(key, by, ttl, pin=pin))

    async def touch(self, key: Key, ttl: Ttl, *, pin: bool | None = None) -> bool:
        return await self._run(lambda: self.cache.touch(key, ttl, pin=pin))

    async def list(self, prefix: Key = "", *, keys_only: bool = False) -> Listing:
        return await self._run(lambda: self.cache.list(prefix, keys_only=keys_only))

    async def batch(self, operations: Iterable[Mapping[str, Any]]) -> List[Result]:
        return await self._run(lambda: self.cache.batch(operations))

    def watch(self, prefix: Key = "", *, start: int | None = None,
              keys_only: bool = False) -> AsyncWatch:
        return AsyncWatch(lambda: self.cache.watch(prefix, start=start, keys_only=keys_only))

    async def fill_once(self, key: Key, compute: Callable[[], Value | Awaitable[Value]],
                        ttl: Ttl = 300) -> bytes:
        """Calls `compute` on a thread. If it returns an awaitable, the caller's loop awaits it."""
        import asyncio
        loop, made, caller = asyncio.get_running_loop(), time.monotonic(), _Caller()

        async def awaited(result: Awaitable[Value]) -> Value:
            return await result

        def computed() -> Value:
            with _under(caller=None, waited=0):  # The computation's own calls run to their end.
                result = compute()
                if not inspect.isawaitable(result):
                    return cast(Value, result)
                task = asyncio.run_coroutine_threadsafe(awaited(result), loop)
            caller.interrupt = task.cancel
            if caller.has_left:
                task.cancel()
            return task.result()

        _check_fill_ttl(ttl)
        if (value := await self.get(key)) is not None:
            return value
        # The tasks that miss one key take turns, so that they need one thread and one long poll.
        fill = self._workers().fills.setdefault((loop, _key_bytes(key)), _Fill(asyncio.Lock()))
        wait = self.cache._begin_wait()
        await fill.lock.acquire()
        turn = contextlib.ExitStack()
        turn.callback(fill.lock.release)
        try:
            if (value := fill.since(made)) is not None:
                return value
            if wait.has_left:
                raise self.cache._closed()
            turn.callback(loop.call_later(_FILL_SECONDS, turn.close).cancel)
            begun, work = time.monotonic(), lambda: self.cache.fill_once(key, computed, ttl)
            return fill.keep(begun, await _run_apart(work, caller, begun - made))
        finally:
            turn.close()

    async def send(self, method: str, path: str, body: Value = b"",
                   **parameters: object) -> Response:
        request = functools.partial(self.cache.send, method, path, body, **parameters)
        if parameters.get("index") is not None:
            return await _run_apart(request)
        return await self._run(request)

    def _expects_other_reads(self) -> bool:
        """Waiting for others costs a turn of the loop, which a sequential program can save."""
        workers = self._workers()
        self._lone_reads = 0 if workers.calls or workers.reads else self._lone_reads + 1
        return self._lone_reads <= _LONE_READS_MAX

    def _may_share(self) -> bool:
        """An override of `get` or `send` must see each call."""
        return (self._batch_reads and getattr(self.cache.get, "__func__", None) is _OWN_GET
                and getattr(self.cache.send, "__func__", None) is _OWN_SEND)

    def _share(self, key: bytes) -> _Read:
        """A read joins only a request that is not sent yet, so it sees all earlier writes."""
        import asyncio
        loop, reads = asyncio.get_running_loop(), self._workers().reads
        if loop not in reads:
            reads[loop] = []
            loop.call_soon(lambda: self._send_reads(loop, reads.pop(loop)))
        read = _Read(key, loop.create_future())
        reads[loop].append(read)
        return read

    def _send_reads(self, loop: Any, reads: List[_Read]) -> None:
        """While recent values were large, each key gets its own request, as in cache.mjs.

        Each such request uses up a part of `_large_bytes`, so small values soon share again.
        """
        reads = [read for read in reads if not read.future.cancelled()]
        if len(reads) == 1:  # Its size says nothing about the values that are read together.
            return self._send_part(loop, reads, self.cache._get_part)
        cost = min(len(reads) * _SHARED_VALUE_MAX, _LARGE_BYTES_MAX)
        if self._large_bytes >= cost:
            self._large_bytes -= cost
            for read in reads:
                self._send_part(loop, [read], self._get_and_note_size)
            return
        unsent = iter(reads)
        for keys in _query_parts([read.key for read in reads]):
            self._send_part(loop, [next(unsent) for _ in keys], self._get_and_note_size)

    def _send_part(self, loop: Any, reads: List[_Read],
                   get: Callable[[List[bytes]], List[bytes | None]]) -> None:
        def pass_on(work: concurrent.futures.Future[List[bytes | None]]) -> None:
            if request.wanted:
                with contextlib.suppress(RuntimeError):  # The loop is closed.
                    loop.call_soon_threadsafe(_settle_reads, reads, work)

        request, keys = _ReadRequest(len(reads)), [read.key for read in reads]
        try:
            request.work = self._submit(lambda: get(keys), request)
        except RuntimeError:  # No thread can start. Raised here, it would reach no caller.
            return _settle_reads(reads)
        for read in reads:
            read.request = request
        request.work.add_done_callback(pass_on)

    def _get_and_note_size(self, keys: List[bytes]) -> List[bytes | None]:
        values = self.cache._get_part(keys)
        if (size := sum(map(len, filter(None, values)))) > len(keys) * _SHARED_VALUE_MAX:
            self._large_bytes = min(self._large_bytes + size, _LARGE_BYTES_MAX)
        return values

    async def _run(self, call: Callable[[], T]) -> T:
        caller = _Caller()
        return await _result_of(self._submit(call, caller), caller)

    def _submit(self, call: Callable[[], T], caller: _Caller) -> concurrent.futures.Future[T]:
        workers = self._workers()
        queued = time.monotonic() if len(workers.calls) >= _CALLS_MAX else 0

        def run() -> T:
            return caller.run(call, queued and time.monotonic() - queued)

        future = workers.threads.submit(run)
        workers.calls.add(future)
        future.add_done_callback(workers.calls.discard)
        return future

    def _workers(self) -> _Workers:
        if self._own_workers.pid != os.getpid():  # A fork copies no threads.
            self._own_workers = _Workers()
        return self._own_workers


class AsyncWatch:
    """An asynchronous iterator of events. It begins when it is awaited, entered or iterated."""

    def __init__(self, begin: Callable[[], Watch]) -> None:
        self._begin, self._caller = begin, _Caller()
        self._watch: concurrent.futures.Future[Watch] | None = None
        self._next: concurrent.futures.Future[Event | None] | None = None

    def __del__(self) -> None:
        self._caller.leave()  # The thread that waits for an event would keep the watch open.

    def __await__(self) -> Generator[Any, None, AsyncWatch]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> AsyncWatch:
        await self._begun()
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    def __aiter__(self) -> AsyncWatch:
        return self

    async def __anext__(self) -> Event:
        """After a cancellation, a further call gets the event that this one was waiting for."""
        if self._caller.has_left:
            raise StopAsyncIteration
        watch = await self._begun()
        self._next = self._next or _in_own_thread(lambda: next(watch, None))
        try:
            event = await _result_of(self._next)
        except Exception:
            self._next = None
            raise
        self._next = None
        if event is None:
            raise StopAsyncIteration
        return event

    async def close(self) -> None:
        self._caller.leave()

    async def _begun(self) -> Watch:
        begin, caller = self._begin, self._caller  # The thread must not keep `self` alive.

        def begun() -> Watch:
            watch = caller.run(begin)
            caller.interrupt = watch.close
            if caller.has_left:
                watch.close()
            return watch

        self._watch = self._watch or _in_own_thread(begun)
        try:
            return await _result_of(self._watch)
        except Exception:
            self._watch = None
            raise
