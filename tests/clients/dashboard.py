#!/usr/bin/env python3
"""dashboard.py KVSERVER [CASE...]: the dashboard behind a proxy, with rights to one prefix."""
from __future__ import annotations

import contextlib
import shutil
import sys
from typing import NamedTuple

from browser import Browser
from common import same
from front import Front
from rig.checks import expect, run_cases, skip
from rig.cluster import Cluster
from rig.node import Node
from rig.process import scratch

ADMIN, SHOP = "9d1c5e0b7a3f4862c1d0", "5f1c9a7e3b6d2840a7e9"
TOKENS = f"admin {ADMIN}\nwrite {SHOP} prefix=shop/\nanonymous read prefix=pub/\n"


class Visit(NamedTuple):
    browser: Browser
    node: Node

    def put(self, key: str, value: str) -> None:
        status = self.node.ask("PUT", f"/v1/kv/{key}?timeout=1m", value).status
        expect(status in (200, 201), f"the write gets {status}")

    def enter_token(self, token: str) -> None:
        self.browser.click("#sign-in")
        self.browser.type("[name=token]", token)
        self.browser.click("dialog[open] button")

    def await_refreshes(self, front: Front) -> None:
        """Waits until the page has asked for the status three more times."""
        def count() -> int:
            return sum(each.path.endswith("/v1/status") for each in front.requests)

        goal = count() + 3
        self.browser.wait(lambda: count() >= goal, "the page refreshes")


def it_works_behind_a_proxy_with_a_path(visit: Visit) -> None:
    browser = visit.browser
    visit.put("pub/page", "text")
    with Front(visit.node, path="/tools/kv") as front:
        for ending in ("/", "/ui/"):
            browser.open(front.url + ending + "#pub/&pub/page")
            expect(browser.run("return location.pathname").startswith("/tools/kv/ui"),
                   "the redirect leaves the proxy's path")
            browser.wait_text("#health", "It works")
            browser.wait_text("#value", "text")
        browser.click("#delete")
        browser.wait_text("#command", f"'{front.url}/v1/kv/pub/page'")
        same([each.path for each in front.requests if not each.path.startswith(front.path)], [])


def it_asks_for_no_token_while_one_prefix_may_be_read(visit: Visit) -> None:
    browser = visit.browser
    with Front(visit.node) as front:
        browser.open(front.url + "/ui")
        visit.await_refreshes(front)
        same(browser.text("dialog[open]"), "")
        browser.wait_text("#found", "keys that begin with pub/")
        visit.enter_token(ADMIN)
        visit.put("other", "")
        browser.wait_text("#keys", "other")
        same([browser.text("#found"), browser.text("#sign-in")], ["", ""])


def a_token_for_one_prefix_lists_follows_and_saves(visit: Visit) -> None:
    browser = visit.browser
    visit.put("shop/price", "1")
    with Front(visit.node, path="/kv") as front:
        browser.open(front.url + "/ui")
        visit.enter_token(SHOP)
        browser.wait_text("#found", "shop/")
        lists = sum("/v1/kv?" in each.path for each in front.requests)
        visit.await_refreshes(front)
        same(sum("/v1/kv?" in each.path for each in front.requests), lists)
        browser.type("#find", "shop/")  # Each shorter prefix is refused.
        browser.click("#keys a")
        browser.wait_text("#value", "1")
        browser.wait(lambda: any("/v1/watch" in each.path and "shop" in each.path
                                 for each in front.requests), "the page watches the prefix")
        visit.put("shop/price", "2")
        browser.wait_text("#value", "2")
        browser.type("#value", "0")
        browser.click("#save")
        browser.wait(lambda: visit.node.ask("GET", "/v1/kv/shop/price").body == b"20", "it saves")
        browser.open(front.url + "/ui#pub/")  # The watch moves to the other prefix.
        visit.put("pub/first", "")
        browser.wait_text("#keys", "first")
        visit.put("pub/second", "")
        browser.wait_text("#keys", "second")
        same(browser.text("dialog[open]"), "")


def a_size_has_one_suffix(visit: Visit) -> None:
    sizes = {1010: "1,010 B", 1536: "1.5 KiB", 1023 << 10: "1,023 KiB",
             (1000 << 10) - 100: "1,000 KiB"}
    for number, size in enumerate(sizes):
        key = f"pub/size/{number}"
        visit.put(key, "v" * (size - 128 - len(key)))  # The list counts each key's overhead.
    visit.browser.open(f"http://{visit.node.http}/ui#pub/size/")
    visit.browser.wait(lambda: visit.browser.text("#keys").count("no ttl") == len(sizes),
                       "the keys are listed")
    same([shown for shown in sizes.values() if shown not in visit.browser.text("#keys")], [])


CASES = [it_works_behind_a_proxy_with_a_path, it_asks_for_no_token_while_one_prefix_may_be_read,
         a_token_for_one_prefix_lists_follows_and_saves, a_size_has_one_suffix]


def main(kvserver: str, *only: str) -> str | int:
    if not shutil.which("chromedriver"):
        return skip("chromedriver is missing; tests/run --long installs it")
    with scratch() as folder, contextlib.closing(Browser(folder)) as browser:
        (folder / "tokens").touch(0o600)
        (folder / "tokens").write_text(TOKENS)
        cluster = Cluster(kvserver, folder, ["--token-file=tokens"], size=1)
        (node,) = cluster.nodes
        node.token = ADMIN
        cluster.found()
        return run_cases(CASES, Visit(browser, node), only)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if sys.argv[1:] else __doc__)
