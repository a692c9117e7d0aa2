"""A save in the dashboard changes only what its user has changed."""
from __future__ import annotations

import pathlib
import sys

from common import same
from dashboard_visit import ADMIN, Visit
from rig.checks import PATIENCE, expect
from rig.node import Node

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "kvserver/clients"))

from cache import Cache  # noqa: E402
from lock import Lock  # noqa: E402


def save(visit: Visit, button: str = "#save") -> None:
    visit.browser.click(button)
    visit.browser.wait(lambda: visit.browser.has("#save:disabled:not([aria-disabled])")
                       and not visit.browser.has("#discard"), "the draft is saved")


def expect_key(node: Node, key: str, value: str, minutes: int, is_pinned: bool) -> str:
    """The key has at most these minutes left, and more than half of them. Returns its ETag."""
    reply = node.ask("GET", f"/v1/kv/{key}")
    same([reply.body.decode(), "X-KV-Pin" in reply.headers], [value, is_pinned])
    left = int(reply.headers.get("X-KV-TTL", 0))
    expect(30 * minutes <= left <= 60 * minutes, f"{key} has {left} s left, not {minutes} min")
    return reply.headers["ETag"]


def the_holder_of_an_edited_lock_goes_on(visit: Visit) -> None:
    browser, node = visit.browser, visit.node
    cache = Cache(node.http, token=ADMIN, patience=PATIENCE, timeout=PATIENCE)
    with Lock(cache, "report", ttl="30m", value="worker-7") as lock, \
            visit.as_admin("lock/&lock/report"):
        etag = f'"{lock.number}"'
        browser.wait_text("#value", "worker-7")
        browser.type("#value", "x\ue003")  # A backspace takes the letter back.
        browser.type("#ttl", "10h")
        save(visit)
        same(expect_key(node, "lock/report", "worker-7", 600, True), etag)
        for is_pinned in (False, True):
            browser.click("#pin")
            save(visit)
            same(expect_key(node, "lock/report", "worker-7", 600, is_pinned), etag)
        lock.renew()
        lock.set("report", "done")
    same([cache.get("report"), cache.get("lock/report")], [b"done", None])
    cache.close()


def a_new_deadline_overwrites_no_other_value(visit: Visit) -> None:
    browser = visit.browser
    visit.put("owner", "ann", "ttl=1h")
    with visit.as_admin("&owner"):
        browser.wait_text("#value", "ann")
        browser.type("#ttl", "10h")
        visit.put("owner", "bob", "ttl=1h")
        browser.wait_text("#insist", "Apply my change to it")
        browser.click("#save")
        browser.wait_text("#refused", "The key was changed or has gone meanwhile.")
        etag = expect_key(visit.node, "owner", "bob", 60, False)
        save(visit, "#insist")
        same(expect_key(visit.node, "owner", "bob", 600, False), etag)


def a_key_that_has_expired_returns_with_a_ttl_and_its_pin(visit: Visit) -> None:
    browser, node = visit.browser, visit.node

    def expire() -> None:
        node.ask("POST", "/v1/kv/lease?op=touch&ttl=1ms&timeout=1m")
        browser.wait_text("#about", "There is no such key")

    def add_again(button: str, text: str) -> None:
        browser.click(button)
        browser.wait_text("#refused", "The key had a time to live. Enter a new one")
        same(node.ask("GET", "/v1/kv/lease").status, 404)
        browser.type("#ttl", "2h")
        save(visit)
        expect_key(node, "lease", text, 120, True)

    visit.put("lease", "old", "ttl=2h&pin=true")
    with visit.as_admin("&lease"):
        browser.wait_text("#lives", "Pinned")
        browser.replace("#value", "during")
        expire()
        browser.wait_text("#meanwhile", "has expired")
        add_again("#insist", "during")
        expire()
        browser.type("#value", "after")
        add_again("#save", "after")
        browser.type("#value", " all")
        expire()
        same(browser.text("#take"), "Discard my changes")
        browser.click("#take")
        browser.type("#value", "anew")
        add_again("#save", "anew")


def a_new_value_can_drop_its_pin_also_at_version_5(visit: Visit) -> None:
    browser = visit.browser
    with visit.cluster(1, flags=["--hold-version=5"]) as cluster:
        (node,) = cluster.nodes
        visit.put("code", "old", "ttl=1h&pin=true", node)
        visit.open(f"http://{node.http}/ui#&code")
        browser.wait_text("#version", "cluster version 5")
        browser.click("#pin:checked")
        browser.click("#save")
        browser.wait_text("#refused", "only together with a new value")
        browser.replace("#value", "new")
        save(visit)
        expect_key(node, "code", "new", 60, False)


def a_conflict_is_readable_and_explained(visit: Visit) -> None:
    browser = visit.browser
    visit.put("json", '{"a":1}')
    with visit.as_admin("&json"):
        browser.wait_text("#value", '"a": 1')
        browser.type("#value", " ")
        browser.click("#delete")
        visit.put("json", '{"a":3}\n')
        browser.wait_text("#other", '{"a":3}')
        browser.click("#yes")
        browser.wait_text("#objection", "The key was changed or has gone meanwhile.")
        same(browser.text("#yes"), "Delete it anyway")
        browser.click("#yes")
        browser.wait_text("#about", "There is no such key")


def keys_of_dots_can_be_saved_and_deleted(visit: Visit) -> None:
    browser = visit.browser
    for key in (".", ".."):
        with visit.as_admin(f"&{key}"):
            browser.type("#value", "dots")
            save(visit)
            browser.type("#ttl", "1h")
            save(visit)
            expect_key(visit.node, key, "dots", 60, False)
            browser.click("#delete")
            browser.click("#yes")
            browser.wait_text("#about", "There is no such key")


def a_large_value_is_shown_only_on_demand(visit: Visit) -> None:
    browser, value = visit.browser, "word " * 20_001
    visit.put("large", value)
    with visit.as_admin("&large"):
        browser.wait_for("#show")
        expect(not browser.has("#value"), "the value is shown")
        browser.type("#ttl", "1h")
        save(visit)
        expect_key(visit.node, "large", value, 60, False)
        browser.click("#show")
        same(browser.text("#value"), value)


CASES = [the_holder_of_an_edited_lock_goes_on, a_new_deadline_overwrites_no_other_value,
         a_key_that_has_expired_returns_with_a_ttl_and_its_pin,
         a_new_value_can_drop_its_pin_also_at_version_5, a_conflict_is_readable_and_explained,
         keys_of_dots_can_be_saved_and_deleted, a_large_value_is_shown_only_on_demand]
