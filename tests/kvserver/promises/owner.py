"""A client that is the only writer of its keys, so that the model knows each of its responses."""
import collections
import time

import promises
from api import batch, describe, is_reply_gone, is_transient, on_key, request, unique
from model import Refusal, Result, execute
from rig.checks import expect

KEYS = 6
REPEATABLE = 20  # Well within the window of a session.


def request_for(operations, **more):
    """A single operation takes its own route."""
    if len(operations) > 1:
        return batch(operations, **more)
    fields = dict(operations[0], **more)
    kind, key = fields.pop("op"), fields.pop("key")
    if kind == "put":
        return on_key("PUT", key, fields.pop("value"), **fields)
    if kind == "delete":
        return on_key("DELETE", key, strict=True, **fields)
    return on_key("POST", key, op=kind, **fields)


def results_of(operations, reply):
    """A response of either route in the model's terms."""
    if reply.status == 412:
        return Refusal(reply.json().get("operation", 0), reply.json()["current_index"])
    expect(reply.status < 300 or reply.status == 404, f"{operations}: {describe(reply)}")
    if len(operations) > 1:
        return [
            Result(each["outcome"], each.get("change_index", 0), each.get("value"))
            for each in reply.json()["results"]
        ]
    if reply.status == 404:
        return [Result("not_found")]
    if reply.status == 204:
        return [Result("deleted", int(reply.headers["X-Raft-Index"]))]
    index = int(reply.headers["ETag"].strip('"'))
    if operations[0]["op"] == "put":
        return [Result("created" if reply.status == 201 else "replaced", index)]
    return [Result("found", index, reply.body.decode())]


class Owner:
    pause = 0.04

    def __init__(self, api, timeline):
        self.api, self.random, self.timeline = api, api.random, timeline
        self.keys = [f"{timeline.prefix}{number}" for number in range(KEYS)]
        self.name, self.sequence = unique(), 0
        self.answered = collections.deque(maxlen=REPEATABLE)

    def step(self):
        choices = {self.write_once: 8, self.repeat: 2, self.read_back: 2}
        # In version 1 a write without a response may take effect at any later time.
        if self.api.cluster.is_upgraded:
            choices.update({self.write_plainly: 8, self.reuse_key: 1, self.delete_all: 0.3})
        self.random.choices(list(choices), choices.values())[0]()

    def some_operations(self):
        count = self.random.choice((1, 1, 2, 4))
        kinds = ["put", "put", "put", "incr", "delete", "touch"] + ["get"] * 2 * (count > 1)
        keys = self.random.sample(self.keys, count)
        return [self.operation(self.random.choice(kinds), key) for key in keys]

    def operation(self, kind, key):
        operation = {"op": kind, "key": key}
        if kind == "put":
            padding = "x" * self.random.choice((0, 0, 0, 20))
            operation["value"] = f"{self.random.randrange(10**9)}{padding}"
        elif kind == "incr":
            operation["by"] = self.random.randint(-9, 9)
        elif kind == "touch":
            operation["ttl"] = 0
        if self.random.random() < 0.25:
            item = self.timeline.now.state.get(key)
            right = item.change_index if item else 0
            operation["cas"] = self.random.choice((right, right, right, right + 1, 0))
        return operation

    def some_timeout(self):
        return self.random.choice((0.2, 0.5, 1))

    def write_once(self):
        """Repeats a write under one Idempotency-Key until a node answers it."""
        operations = self.some_operations()
        self.sequence += 1
        once = f"{self.name}:{self.sequence}"
        write = request_for(operations, once=once, timeout=self.some_timeout())
        with self.timeline.writing():
            results = results_of(operations, self.api.insist(write))
            self.accept(operations, results)
        if self.sequence > 1:  # After a higher number, 1 means a client that counts anew.
            self.answered.append((operations, write, results))

    def repeat(self):
        if self.answered:
            operations, write, first = self.random.choice(self.answered)
            reply = self.api.insist(write)
            if is_reply_gone(reply) and any(each["op"] in ("touch", "get") for each in operations):
                return
            again = results_of(operations, reply)
            promises.ONCE.check_equal(again, first, f"the repetition of {write}")

    def reuse_key(self):
        """Another write under the key of one that was answered."""
        self.write_once()
        once = f"{self.name}:{self.sequence}"
        other = request_for([{"op": "put", "key": self.keys[0], "value": "never"}], once=once)
        reply = self.api.insist(other)
        promises.KEY_REUSED.check(reply.status == 422, f"{other} gets {describe(reply)}")

    def write_plainly(self):
        operations, timeout = self.some_operations(), self.some_timeout()
        with self.timeline.writing():
            reply = self.api.send(request_for(operations, timeout=timeout))
            if is_transient(reply):
                self.settle(operations, reply, timeout)
            else:
                self.accept(operations, results_of(operations, reply))

    def delete_all(self):
        state, timeout = self.timeline.now.state, self.some_timeout()
        write = request("DELETE", "/v1/kv", prefix=self.timeline.prefix, timeout=timeout)
        with self.timeline.writing():
            reply = self.api.send(write)
            if is_transient(reply):
                self.settle([{"op": "delete", "key": key} for key in state], reply, timeout)
            else:
                promises.ATOMIC.check_equal(reply.json(), {"deleted": len(state)}, write.target)
                self.timeline.record(int(reply.headers["X-Raft-Index"]), {})

    def accept(self, operations, results):
        """Compares the results with the model's, which takes only the log index from them."""
        now = self.timeline.now
        index = 0 if isinstance(results, Refusal) else max(each.change_index for each in results)
        after, expected = execute(now.state, operations, index)
        promises.ATOMIC.check_equal(results, expected, f"{operations} on {now}")
        promises.ATOMIC.check(after == now.state or index > now.index, f"{index} follows {now}")
        self.timeline.record(index, after)

    def settle(self, operations, reply, timeout):
        """Finds out what a failed write did. After its timeout and one more entry that is final."""
        before = self.timeline.now.state
        is_refused = reply is not None and reply.headers["X-KV-Applied"] == "no"
        if not is_refused:
            time.sleep(timeout)
        fence = self.api.fence()
        found = self.api.listing(self.timeline.prefix)
        what = f"{operations} on {before} got {describe(reply)}"
        if is_refused:
            promises.NOT_APPLIED.check_equal(found, before, what)
        elif found != before:
            index = max((item.change_index for item in found.values()), default=0)
            promises.ATOMIC.check_equal(found, execute(before, operations, index)[0], what)
            promises.DEADLINE.check(index < fence, f"{what}, and was applied after entry {fence}")
            self.timeline.record(fence, found)

    def read_back(self):
        found = self.api.listing(self.timeline.prefix)
        promises.DURABLE.check_equal(found, self.timeline.now.state, self.timeline.prefix)
