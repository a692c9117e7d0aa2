"""The dashboard while nodes are dead, hang or have no majority."""
from __future__ import annotations

import json
import pathlib
import re
import signal
import sys

from common import same
from dashboard_visit import ADMIN, WRITING_BUTTONS, Visit
from front import Exchange
from rig.checks import expect
from rig.ports import HOST

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "kvserver/operator"))

from nginx import Nginx  # noqa: E402

RECORD_HEADLINES = """
const health = document.querySelector('#health');
window.headlines = [];
new MutationObserver(() => headlines.push(health.textContent)).observe(health, {childList: true});
"""


def a_dead_node_leaves_nothing_that_looks_live(visit: Visit) -> None:
    browser = visit.browser
    with visit.cluster(3) as cluster:
        leader = cluster.leader()
        for key in ("user/ann", "user/bob"):
            visit.put(key, "old", node=leader)
        visit.open(f"http://{leader.http}/ui#user/&user/ann")
        browser.wait_text("#value", "old")
        browser.type("#value", " and typed")
        leader.stop(kill=True)
        browser.wait_text("#reason", "stays open for your unsaved changes")
        same(browser.text("#health"), f"Node {leader.number} does not answer.")
        visit.expect_nothing_live()
        browser.type("#find", "bob")
        browser.wait_text("#found", "The search has failed. The node cannot be reached.")
        for node in cluster.others(leader):
            node.stop(kill=True)
        browser.wait_text("#reason", "No other node can be reached")

        for node in cluster.nodes:
            node.start()
        browser.wait_text("#health", "Healthy.")
        visit.await_all_live()
        browser.wait_text("#keys", "bob")
        same(browser.text("#value"), "old and typed")


def a_node_that_hangs_counts_as_dead(visit: Visit) -> None:
    browser = visit.browser
    with visit.cluster(1) as cluster:
        (node,) = cluster.nodes
        visit.put("name", "ann", node=node)
        visit.open(f"http://{node.http}/ui#&name")
        browser.click("#delete")
        node.process.send_signal(signal.SIGSTOP)
        browser.wait_text("#health", "Node 1 does not answer.")
        visit.expect_nothing_live()
        expect(browser.has("#yes:disabled"), "the open dialog can be confirmed")
        browser.wait_text("#obstacle", "has not answered")
        node.process.send_signal(signal.SIGCONT)
        browser.click("#yes")
        browser.wait_text("#about", "There is no such key")


def without_a_majority_it_says_that_reads_and_writes_fail(visit: Visit) -> None:
    browser = visit.browser
    with visit.cluster(3) as cluster:
        leader = cluster.leader()
        first, second = cluster.others(leader)
        visit.put("user/ann", "old", node=leader)
        visit.open(f"http://{leader.http}/ui#user/&user/ann")
        browser.wait_text("#value", "old")
        browser.type("#value", "er")
        browser.run(RECORD_HEADLINES)
        for node in (first, second):
            node.stop(kill=True)
        browser.wait_text("#health", "There is no majority, so reads and writes fail. "
                          f"Node {first.number} does not answer. Node {second.number} does not")
        same([text for text in browser.run("return headlines")
              if text.count("does not answer") == 2 and "no majority" not in text], [])
        for part in ("figures", "list", "one"):
            browser.wait_text(f"#{part}-age", "s ago. There is no majority")
        expect(not browser.has(WRITING_BUTTONS), "a button that writes is enabled")

        # The node's own copy can still be looked at, but it proves no key's absence.
        visit.open(f"http://{leader.http}/ui#none&user/ann")
        browser.wait_text("#value", "old")
        for part in ("list", "one"):
            browser.wait_text(f"#{part}-age", "Not live: its age is unknown.")
        same(browser.text("#found"), "")
        first.start()
        visit.await_all_live()
        browser.wait_text("#found", "No such key.")


def with_a_dead_member_it_predicts_removals_and_fits_a_phone(visit: Visit) -> None:
    browser = visit.browser
    with visit.cluster(3) as cluster, browser.screen(320, 640):
        leader = cluster.leader()
        living, dead = cluster.others(leader)
        visit.put("user/ann", "old", node=leader)
        dead.stop(kill=True)
        visit.open(f"http://{leader.http}/ui#user/&user/ann")
        browser.wait_text("#health", f"Node {dead.number} does not answer.")
        browser.wait_text("#value", "old")
        same(browser.run("const page = document.documentElement;"
                         "return page.scrollWidth - page.clientWidth"), 0)
        heights = browser.run("return [...document.querySelectorAll('button')]"
                              ".map((each) => each.offsetHeight).filter(Boolean)")
        expect(min(heights) >= 44, f"the buttons are {heights} pixels high")
        (follower,) = {leader, living} - {cluster.leadership([leader, living])[0]}
        browser.click(f"[aria-label='remove node {follower.number}']")
        browser.wait_text("#consequence", f"Node {dead.number} does not answer. Without node")
        browser.click("#yes")
        browser.wait_text("#objection", f"node {follower.number} failed, and changed nothing")
        browser.click("#no")
        browser.click(f"[aria-label='remove node {dead.number}']")
        browser.wait_text("#consequence", "Afterwards: 2 voters. One failure stops the cluster.")


def the_focus_stays_in_the_row_of_a_new_leader(visit: Visit) -> None:
    browser = visit.browser
    with visit.cluster(3) as cluster:
        leader = cluster.leader()
        successor = cluster.others(leader)[0].number
        visit.open(f"http://{leader.http}/ui")
        browser.click(f"[aria-label='make leader: node {successor}']")
        browser.click("#yes")
        browser.wait_for(f"#members tr:nth-child({successor}).leads:focus")


def behind_the_nginx_of_the_manual_a_dead_node_is_shown(visit: Visit) -> None:
    browser = visit.browser
    with visit.cluster(3) as cluster:
        first, second, _ = cluster.nodes
        proxy = f"http://{HOST}:{Nginx(cluster).port}"
        visit.put("user/ann", "old", node=first)
        visit.open(f"{proxy}/kv/ui#user/&user/ann")  # This path leads to the first node alone.
        browser.wait_text("#value", "old")
        visit.await_all_live()
        first.stop(kill=True)
        browser.wait_text("#reason", "502 Bad Gateway")
        same(browser.text("#health"), "Node 1 does not answer.")
        browser.wait_for("html[data-state=bad]")
        visit.expect_nothing_live()
        visit.put("user/ann", "new", node=second)
        first.start()
        browser.wait_text("#value", "new")
        visit.await_all_live()
        same(browser.run("return location.origin"), proxy)

        # The balancer sends each request to another node, and their counters differ.
        for _ in range(50):
            second.ask("GET", "/v1/kv/user/ann")
        visit.open(f"{proxy}/ui#user/&user/ann")
        browser.wait(lambda: browser.text("#reads") not in ("", "–"), "there is a rate")
        same(browser.text("#reads"), "0")
        first.stop(kill=True)
        browser.wait_text("#health", "Node 1 does not answer. One more failure stops the cluster.")
        visit.put("user/ann", "newest", node=second)
        browser.wait_text("#value", "newest")


def after_a_move_the_prompt_for_the_token_names_the_dead_node(visit: Visit) -> None:
    browser = visit.browser
    with visit.cluster(3, f"admin {ADMIN}\n", ["--join-token-file=tokens"]) as cluster:
        first = cluster.nodes[0]
        visit.open(f"http://{first.http}/ui#user/")
        visit.answer_prompt(ADMIN)
        browser.wait_text("#health", "Healthy.")
        browser.run("const reason = document.querySelector('#reason');"
                    "new MutationObserver(() => { window.name += reason.textContent; })"
                    ".observe(reason, {childList: true})")
        first.stop(kill=True)
        browser.wait_text("#prompt-reason", "Node 1 stopped answering, so the page moved here.")
        named = re.findall(r"Switching to (\S+)", browser.run("return window.name"))[-1]
        same([named, browser.run("return location.hash")],
             [browser.run("return location.host"), "#user%2f"])


def a_node_of_the_last_release_is_not_called_healthy(visit: Visit) -> None:
    """A load balancer may pass the requests of a new page to an old node."""
    def serve(exchange: Exchange) -> None:
        if exchange.path != "/v1/status":
            return exchange.relay()
        status = visit.node.status()
        del status["problems"]
        exchange.answer(200, json.dumps(status).encode())

    with visit.as_admin("", serve):
        visit.browser.wait_text("#health", "This node runs an older release")


CASES = [a_dead_node_leaves_nothing_that_looks_live, a_node_that_hangs_counts_as_dead,
         without_a_majority_it_says_that_reads_and_writes_fail,
         with_a_dead_member_it_predicts_removals_and_fits_a_phone,
         the_focus_stays_in_the_row_of_a_new_leader,
         behind_the_nginx_of_the_manual_a_dead_node_is_shown,
         after_a_move_the_prompt_for_the_token_names_the_dead_node,
         a_node_of_the_last_release_is_not_called_healthy]
