"""Requests to kvserver, and the checks that hold for every response."""
import collections
import contextlib
import json
import threading
import time
import urllib.parse
import uuid

import promises
from model import Item
from rig.checks import BROKEN_CONNECTION, PATIENCE, expect

TERMS_KEPT = 1000

Request = collections.namedtuple("Request", "method target body headers")


def duration(seconds):
    return f"{round(seconds * 1000)}ms"


def spelled(name, value):
    """A parameter in a form that every release reads. Durations are given in seconds."""
    if name in ("timeout", "wait", "ttl"):
        return duration(value)
    return str(value).lower() if isinstance(value, bool) else value


def request(method, path, body=None, once=None, **query):
    """`once` is an Idempotency-Key."""
    query = {name: spelled(name, value) for name, value in query.items() if value is not None}
    target = f"{path}?{urllib.parse.urlencode(query, doseq=True)}"
    return Request(method, target, body, {"Idempotency-Key": once} if once else {})


COMPARISON = request("POST", "/v1/cluster/compare", timeout=PATIENCE)


def on_key(method, key, body=None, **more):
    return request(method, f"/v1/kv/{key}", body, **more)


def batch(operations, **more):
    return request("POST", "/v1/batch", json.dumps(operations), **more)


def unique():
    return uuid.uuid4().hex


def new_key():
    """An Idempotency-Key for one write."""
    return f"{unique()}:1"


def describe(reply):
    return f"{reply.status} {reply.body[:400]!r}" if reply else "a broken connection"


def is_transient(reply):
    return reply is None or reply.status >= 500


def is_delayed(reply):
    """Whether an election or a busy machine can cause this reply."""
    return reply is None or reply.status in (503, 504)


def is_reply_gone(reply):
    """Whether a repeated write was applied, but a value that it had read is no longer known."""
    return reply.status == 410 and reply.headers["X-KV-Applied"] == "yes"


def items_of(page):
    return {item["key"]: Item.of(item) for item in page["items"] if item}


class Leaders:
    """The leader that responses have named for each of the latest terms."""

    def __init__(self):
        self.by_term, self.guard = {}, threading.Lock()

    def note(self, headers):
        term, leader = (int(headers.get(name, 0)) for name in ("X-Raft-Term", "X-Raft-Leader"))
        if leader:
            with self.guard:
                known = self.by_term.setdefault(term, leader)
                if len(self.by_term) > TERMS_KEPT:
                    del self.by_term[min(self.by_term)]
            promises.ONE_LEADER.check_equal(leader, known, f"the leader of term {term}")


class Api:
    """One client's way to the cluster. It chooses nodes with its own random numbers."""

    def __init__(self, cluster, random, leaders):
        self.cluster, self.random, self.leaders = cluster, random, leaders

    def any_node(self):
        return self.random.choice(self.cluster.nodes)

    def send(self, request, node=None):
        """The response, or None if the connection broke. A frozen node is waited for."""
        node = node or self.any_node()
        try:
            reply = node.ask(*request, timeout=2 * PATIENCE)
        except TimeoutError:
            promises.COMPLETES.check(False, f"{node} never answered {request.target}")
        except BROKEN_CONNECTION:
            return None
        is_internal = reply.status == 500 and b"storage_error" not in reply.body
        promises.COMPLETES.check(not is_internal, f"{request.target}: {describe(reply)}")
        if request.method == "GET":  # The response to a write names the term of its entry.
            self.leaders.note(reply.headers)
        return reply

    def insist(self, request, nodes=None):
        """Repeats a request that may be repeated, on any of these nodes, until it is answered."""
        until = time.monotonic() + 2 * PATIENCE
        while is_transient(
            reply := self.send(request, self.random.choice(nodes or self.cluster.nodes))
        ):
            if time.monotonic() > until:
                promises.AVAILABLE.check(False, f"{request.target} still gets {describe(reply)}")
            time.sleep(0.05)
        return reply

    def must(self, request, nodes=None):
        reply = self.insist(request, nodes)
        expect(reply.status < 300, f"{request.method} {request.target}: {describe(reply)}")
        return reply

    def fence(self, nodes=None):
        """Commits an entry that adds no data, and returns its index."""
        return int(self.must(on_key("DELETE", "fence"), nodes).headers["X-Raft-Index"])

    def clear(self, prefix):
        self.must(request("DELETE", "/v1/kv", prefix=prefix))

    def listing(self, prefix, nodes=None):
        """All items under the prefix, from as many pages as it takes."""
        items, after = {}, None
        while True:
            page = self.must(request("GET", "/v1/kv", prefix=prefix, after=after), nodes).json()
            items.update(items_of(page))
            if not (after := page.get("next")):
                return items

    @contextlib.contextmanager
    def watch(self, node, prefix, start, patience):
        """The response to a watch from the index `start`, or from the present if that is None."""
        query = {"prefix": prefix, "format": "ndjson", "from": start}
        with contextlib.closing(node.connect(patience)) as connection:
            connection.request("GET", request("GET", "/v1/watch", **query).target)
            with connection.getresponse() as response:
                yield response


def entries_of(watch):
    """The events of a watch, as one list for each id. An incomplete entry is left out."""
    events = []
    with contextlib.suppress(*BROKEN_CONNECTION):
        while (line := watch.readline()).endswith(b"\n"):
            events.append(json.loads(line))
            if "id" in events[-1]:
                yield events
                events = []
