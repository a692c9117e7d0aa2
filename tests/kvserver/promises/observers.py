"""Clients that read an owner's keys while it writes them, and compare them with its timeline."""
import contextlib
import json
import time

import backup
import promises
from api import batch, describe, entries_of, is_transient, items_of
from api import on_key, request
from model import Item, changes
from owner import KEYS
from rig.checks import BROKEN_CONNECTION, expect


def check_among(promise, found, moments, what, view=lambda state: state):
    """`found` must be the view of one of these moments, unless the timeline has forgotten them."""
    if moments:
        holds = any(view(moment.state) == found for moment in moments)
        promise.check(holds, holds or f"{what} shows {found}, which is none of {moments[:5]}")


class Reader:
    pause = 0.05

    def __init__(self, api, timelines):
        self.api, self.random, self.timelines = api, api.random, timelines

    def step(self):
        choices = {self.get: 8, self.get_several: 4, self.get_in_batch: 2, self.page: 4,
                   self.stale_page: 6, self.poll: 2, self.back_up: 0.5}
        timeline = self.random.choice(self.timelines)
        keys = [f"{timeline.prefix}{n}" for n in self.random.sample(range(KEYS), KEYS - 1)]
        self.random.choices(list(choices), choices.values())[0](timeline, keys)

    def read(self, promise, timeline, read, parse, view=lambda state: state, statuses=(200,)):
        """A linearizable read shows a state between its start and its end."""
        start, node = timeline.now, self.api.any_node()
        reply = self.api.send(read, node)
        if not is_transient(reply):
            expect(reply.status in statuses, f"{read.target}: {describe(reply)}")
            if reply.status != 410:
                what = f"{read.target} on {node}"
                check_among(promise, parse(reply), timeline.since(start), what, view)

    def get(self, timeline, keys, promise=promises.LINEARIZABLE, statuses=(200, 404), **query):
        def parse(reply):
            if reply.status == 404:
                return None
            numbers = map(reply.headers.get, ("X-KV-Create-Index", "ETag", "X-KV-Version"))
            return Item(reply.body.decode(), *(int(number.strip('"')) for number in numbers))

        read = on_key("GET", keys[0], timeout=1, **query)
        self.read(promise, timeline, read, parse, lambda state: state.get(keys[0]), statuses)

    def poll(self, timeline, keys):
        query = {"index": timeline.now.index, "wait": 0.15}
        self.get(timeline, keys, promises.LONG_POLL, (200, 404, 410), **query)

    def get_several(self, timeline, keys):
        self.read(
            promises.ONE_STATE, timeline, request("GET", "/v1/kv", key=keys, timeout=1),
            lambda reply: [item and Item.of(item) for item in reply.json()["items"]],
            lambda state: [state.get(key) for key in keys],
        )

    def get_in_batch(self, timeline, keys):
        self.read(
            promises.ONE_STATE, timeline, batch([{"op": "get", "key": k} for k in keys], timeout=1),
            lambda reply: [result.get("value") for result in reply.json()["results"]],
            lambda state: [state[key].value if key in state else None for key in keys],
            statuses=(200, 410),  # A follower may have repeated it after a value had changed.
        )

    def page(self, timeline, keys):
        limit, reverse = self.random.randint(2, KEYS), self.random.random() < 0.5
        query = {"prefix": timeline.prefix, "limit": limit, "reverse": reverse, "timeout": 1}

        def parse(reply):
            # A page may end early where many keys were deleted, and then says where to go on.
            nonlocal limit
            page = reply.json()
            limit = min(limit, page["count"]) if "next" in page else limit
            return list(items_of(page).items())

        self.read(
            promises.ONE_STATE, timeline, request("GET", "/v1/kv", **query), parse,
            lambda state: sorted(state.items(), reverse=reverse)[:limit],
        )

    def stale_page(self, timeline, keys):
        node = self.api.any_node()
        if page := stale_page(self.api, node, timeline):
            what = f"{node} at index {page['index']}"
            check_among(promises.STALE, items_of(page), timeline.since_index(page["index"]), what)

    def back_up(self, timeline, keys):
        def parse(reply):
            items = backup.items_in(reply.body)
            return {key: items[key] for key in items if key.startswith(timeline.prefix)}

        self.read(promises.ONE_STATE, timeline, request("GET", "/v1/snapshot", timeout=1), parse)


def stale_page(api, node, timeline):
    """All of the timeline's keys as this node has them, or None."""
    reply = api.send(request("GET", "/v1/kv", prefix=timeline.prefix, consistency="stale"), node)
    return None if is_transient(reply) or "next" in reply.json() else reply.json()


class Watcher:
    """Follows a timeline moment by moment, and resumes on another node about once a second."""

    pause = 0.05

    def __init__(self, api, timeline):
        self.api, self.timeline = api, timeline
        self.start_anew()

    def start_anew(self):
        self.moment = self.timeline.now
        self.index = self.moment.index

    def step(self):
        node = self.api.any_node()
        process, until = node.process, time.monotonic() + self.api.random.uniform(0.2, 1)
        watching = self.api.watch(node, self.timeline.prefix, self.index + 1, patience=0.5)
        with contextlib.suppress(*BROKEN_CONNECTION), watching as watch:
            if watch.status == 410:
                return self.refused(json.load(watch))
            expect(watch.status in (200, 409, 500, 503, 504, 507), f"a watch gets {watch.status}")
            for events in entries_of(watch) if watch.status == 200 else ():
                if events[-1]["event"] == "overflow" or not self.follow(events, node):
                    return self.start_anew()
                if time.monotonic() > until and events[-1]["event"] != "progress":
                    return self.check_readable(node, process)

    def refused(self, problem):
        if self.api.cluster.is_upgraded:
            is_forgotten = problem["oldest_index"] > self.index + 1
            promises.EVERY_CHANGE.check(is_forgotten, f"resuming after {self.index}: {problem}")
        self.start_anew()

    def follow(self, events, node):
        """False if the timeline has forgotten the moment to compare with."""
        what = f"after index {self.index} and {self.moment}, {node} sends {events}"
        self.index = events[-1]["id"]
        if events[-1]["event"] == "progress":
            return True
        moments = self.timeline.since(self.moment)
        if not moments:
            return False
        promises.EVERY_CHANGE.check(len(moments) > 1, f"{what}, but nothing was written")
        told = [
            (each["key"], Item.of({**each, "change_index": each["index"]}))
            if each["event"] == "put" else (each["key"], None)
            for each in events
        ]
        expected = changes(self.moment.state, moments[1].state)
        promises.EVERY_CHANGE.check_equal(sorted(told), sorted(expected.items()), what)
        self.moment = moments[1]
        return True

    def check_readable(self, node, process):
        page = stale_page(self.api, node, self.timeline)
        if page and node.process is process:  # After a restart it replays its log.
            moments = self.timeline.since(self.moment)
            check_among(promises.READABLE, items_of(page), moments, f"after its event, {node}")
