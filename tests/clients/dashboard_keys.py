"""The dashboard's list of keys, its editor and its figures, on one node."""
from __future__ import annotations

import json
import threading

from browser import DOWN, ENTER, ESCAPE, RIGHT
from common import same
from dashboard_visit import Visit
from front import Exchange, Front
from rig.checks import PATIENCE, expect


def writes_through(front: Front) -> list[str]:
    return [each.command for each in front.requests if each.command != "GET"]


def a_size_has_one_suffix(visit: Visit) -> None:
    sizes = {1010: "1,010 B", 1536: "1.5 KiB", 1023 << 10: "1,023 KiB",
             (1000 << 10) - 100: "1,000 KiB"}
    for number, size in enumerate(sizes):
        key = f"pub/size/{number}"
        visit.put(key, "v" * (size - 128 - len(key)))  # The list counts each key's overhead.
    visit.open(f"http://{visit.node.http}/ui#pub/size/")
    visit.browser.wait(lambda: visit.browser.text("#keys").count("no ttl") == len(sizes),
                       "the keys are listed")
    same([shown for shown in sizes.values() if shown not in visit.browser.text("#keys")], [])


def the_list_and_the_open_key_follow_each_change(visit: Visit) -> None:
    browser = visit.browser
    for key in ("follow/key", "follow/group/0"):
        visit.put(key, "first")
    with visit.as_admin("follow/&follow/key"):
        browser.wait_text("#keys", "1 key ·")
        for number in range(1, 31):
            visit.put(f"follow/group/{number}", "")
        browser.wait_text("#keys", "31 keys ·")
        browser.replace("#value", "x" * 30)
        browser.type("#ttl", "90m")
        browser.click("#save")
        browser.wait_text("#keys", "178 B · 8")  # The minutes have begun to pass.
        visit.node.ask("POST", "/v1/kv/follow/key?op=touch&ttl=0")  # A watch would not report it.
        browser.wait_text("#keys", "168 B · no ttl")
        browser.wait(lambda: not browser.text("#lives"), "the key does not expire")

        def shows_it_under_load() -> bool:
            for number in range(100):
                visit.node.ask("PUT", f"/v1/kv/load/{number}", "")
            visit.put("follow/key", "second")
            return browser.text("#value") == "second"

        browser.wait(shows_it_under_load, "the open key changes")


def a_long_list_continues(visit: Visit) -> None:
    browser = visit.browser
    puts = [{"op": "put", "key": f"many/{number:03}", "value": ""} for number in range(120)]
    same(visit.node.ask("POST", "/v1/batch?timeout=1m", json.dumps(puts)).status, 200)
    with visit.as_admin("many/"):
        browser.wait_text("#keys li:last-child", "099")
        browser.click("#more")
        browser.wait_text("#keys li:nth-child(120)", "119")
        expect(not browser.has("#more"), "the list has no end")


def a_tab_from_the_background_is_marked_and_reads_again(visit: Visit) -> None:
    browser, may_answer = visit.browser, threading.Event()
    may_answer.set()

    def serve(exchange: Exchange) -> None:
        may_answer.wait(PATIENCE)
        exchange.relay()

    def titles() -> list[str]:
        tabs = browser.ask("/goog/cdp/execute", cmd="Target.getTargets", params={})["targetInfos"]
        return [tab["title"] for tab in tabs]

    visit.put("tab/old", "text")
    with visit.as_admin("tab/&tab/old", serve):
        browser.wait_text("#value", "text")
        browser.wait_text("#keys", "old")
        with browser.other_tab():
            browser.wait(lambda: "Not up to date. kvserver" in titles(), "the tab's title changes")
            visit.node.ask("DELETE", "/v1/kv/tab/old")
            visit.put("tab/new", "")
            may_answer.clear()
        visit.expect_nothing_live()
        may_answer.set()
        browser.wait_text("#about", "There is no such key")
        browser.wait_text("#keys li:only-child", "new")
        visit.await_all_live()


def the_rate_of_writes_counts_no_expiries(visit: Visit) -> None:
    browser = visit.browser
    with visit.cluster(1) as cluster:
        (node,) = cluster.nodes
        visit.open(f"http://{node.http}/ui")
        browser.wait(lambda: browser.text("#writes") == "0", "there is a rate")
        # A key expires in each of the next seconds, for as long as the test may wait.
        for start in (1, 1 + PATIENCE // 2):
            puts = [{"op": "put", "key": f"k/{ttl}", "value": "", "ttl": ttl}
                    for ttl in range(start, start + PATIENCE // 2 + 2)]
            same(node.ask("POST", "/v1/batch?timeout=1m", json.dumps(puts)).status, 200)

        def counts_a_write() -> bool:
            visit.put("plain", "", node=node)
            return browser.text("#writes") not in ("0", "–")

        browser.wait(counts_a_write, "a write counts")
        browser.wait(lambda: browser.text("#writes") == "0", "the rate falls")
        expect(browser.text("#expired") != "0", "no key has expired")
        same(browser.text("#reads"), "0")


def each_failed_request_is_shown_with_its_effect(visit: Visit) -> None:
    browser, failing = visit.browser, {"part": "", "applied": "no"}

    def serve(exchange: Exchange) -> None:
        if failing["part"] and failing["part"] in f"{exchange.command} {exchange.path}":
            body = json.dumps({"detail": "it is busy"}).encode()
            exchange.begin(503, {"Content-Length": str(len(body)), "X-Raft-Node": "1",
                                 "X-KV-Applied": failing["applied"]})
            exchange.wfile.write(body)
        else:
            exchange.relay()

    for key in ("fail/a", "fail/b"):
        visit.put(key, "text")
    with visit.as_admin("fail/", serve):
        failing["part"] = "count=true"
        browser.click("#clear")
        browser.wait_text("#list-failure", "fail/ failed, and changed nothing. It is busy.")
        failing.update(part="DELETE", applied="unknown")
        browser.click("#clear")
        browser.click("#yes")
        browser.wait_text("#objection", "may or may not have taken effect. It is busy.")
        browser.click("#no")
        failing["part"] = "prefix=fail%2fb"
        browser.click("#keys li:last-child a")
        browser.wait_text("#one-age", "The key cannot be read. It is busy.")
        browser.type("#find", "b")
        browser.wait_text("#found", "The search has failed. It is busy.")
        failing["part"] = ""
        browser.wait_text("#value", "text")
        browser.type("#ttl", "soon")
        browser.click("#save")
        browser.wait_text("#refused", "Saving fail/b failed, and changed nothing.")
        browser.click("#discard")
        browser.run("const field = document.querySelector('#find'); field.value = 'k'.repeat(4097);"
                    "field.dispatchEvent(new Event('input'))")
        browser.wait_text("#found", "A key has at most 4,096 bytes, not 4,097.")


def a_closed_dialog_still_reports_and_runs_once(visit: Visit) -> None:
    browser, may_answer = visit.browser, threading.Event()

    def serve(exchange: Exchange) -> None:
        if exchange.command == "POST":
            may_answer.wait(PATIENCE)  # The connection then closes without a response.
        else:
            exchange.relay()

    with visit.as_admin("", serve) as front:
        browser.click("#compare")
        browser.double_click("#yes", 0)
        browser.press(ENTER)
        browser.click("#no")
        browser.wait_for("#compare[aria-disabled]")
        browser.act("#compare", "click")
        expect(not browser.has("#dialog"), "the running action can begin again")
        may_answer.set()
        browser.wait_text("#cluster-failure", "The comparison may or may not have taken effect.")
        same(writes_through(front), ["POST"])


def text_that_is_typed_during_a_save_stays(visit: Visit) -> None:
    browser, may_write = visit.browser, threading.Event()

    def serve(exchange: Exchange) -> None:
        if exchange.command == "PUT":
            may_write.wait(PATIENCE)
        exchange.relay()

    with visit.as_admin("&typing", serve) as front:
        browser.type("#value", "first")
        browser.click("#save")
        browser.wait(lambda: writes_through(front), "the save begins")
        browser.type("#value", " and more")
        browser.type("#ttl", "1h" + ENTER)  # The running save keeps this one from beginning.
        may_write.set()
        browser.wait_text("#about", "written 1 time")
        browser.wait_for("#save:not([aria-disabled])")
        same([browser.text("#value"), browser.text("#ttl"), browser.has("#theirs")],
             ["first and more", "1h", False])
        browser.click("#save")
        same(visit.await_value("typing", "first and more")["X-KV-Version"], "2")


def a_double_click_saves_once(visit: Visit) -> None:
    browser = visit.browser
    with visit.as_admin("&twice") as front:
        for count, pause_ms in enumerate((0, 300), 1):
            browser.type("#value", "x")
            browser.double_click("#save", pause_ms)
            browser.wait_text("#about", f"written {count} time")
            browser.wait_for("#save:disabled:not([aria-disabled])")
            same([writes_through(front), browser.has("#theirs"), browser.text("#refused")],
                 [["PUT"] * count, False, ""])


def a_save_whose_response_is_lost_is_no_conflict(visit: Visit) -> None:
    browser = visit.browser

    def serve(exchange: Exchange) -> None:
        if exchange.command != "PUT":
            return exchange.relay()
        exchange.forward()
        if exchange.body == b"repeated":
            exchange.relay()

    with visit.as_admin("&lost", serve):
        for count, text in enumerate(("unanswered", "repeated"), 1):
            browser.replace("#value", text)
            browser.click("#save")
            browser.wait_text("#about", f"written {count} time")
            browser.wait_for("#save:disabled:not([aria-disabled])")
            same([browser.text("#value"), browser.has("#theirs"), browser.text("#refused")],
                 [text, False, ""])


def a_long_key_leaves_room_for_its_value(visit: Visit) -> None:
    browser, key = visit.browser, "long/" + "k" * 4088 + "end"
    visit.put(key, "text")
    with visit.as_admin("long/"), browser.screen(320, 640):
        browser.wait_text("#keys a", "kend")
        browser.click("#keys a")
        browser.wait_text("#value", "text")
        same(browser.text("#name"), key)
        browser.click("#delete")
        for part in ("#keys li", "#name", "#question"):
            height = browser.run("return document.querySelector(arguments[0]).offsetHeight", part)
            expect(0 < height < 160, f"{part} is {height} pixels high")


def the_keyboard_never_loses_the_focus(visit: Visit) -> None:
    browser = visit.browser
    for key in ("keys/group/a", "keys/group/b"):
        visit.put(key, '{"n":1}')
    with visit.as_admin("keys/"):
        browser.type("#keys a", ENTER)
        browser.wait_text("#keys a:not(.group):focus", "a")
        browser.press(DOWN)
        browser.press(ENTER)
        browser.wait_text("#name:focus", "keys/group/b")
        browser.type("[value=JSON]", RIGHT)
        browser.wait_for("[value=Text]:checked:focus")
        browser.press(RIGHT)
        browser.wait_for("[value=Hex]:checked:focus")
        same(browser.text("#value"), "7b 22 6e 22 3a 31 7d")
        browser.press(ESCAPE)
        browser.wait_text("#keys a:focus", "b")
        browser.type("#value", " 20")
        browser.type("#save:enabled", ENTER)
        visit.await_value("keys/group/b", '{"n":1} ')
        browser.wait_for("#one:focus")
        browser.type("#delete:enabled", ENTER)
        browser.type("#yes:enabled", ENTER)
        browser.wait_text("#about", "There is no such key")
        browser.wait_for("#one:focus")


def a_pin_is_shown_and_kept(visit: Visit) -> None:
    browser = visit.browser
    with visit.cluster(1) as cluster:
        (node,) = cluster.nodes
        visit.put("lock", "held", "ttl=1h&pin=true", node)
        visit.put("page", "text", "ttl=1h", node)
        visit.put("name", "ann", node=node)
        visit.open(f"http://{node.http}/ui#&lock")
        browser.wait_text("#lives", "Pinned")
        browser.wait_text("#keys li", "pinned")
        same(browser.text("#keys").count("pinned"), 1)
        browser.wait_text("#unevictable", f"{2 * 132 + 4 + 132 + 3} B cannot be evicted")
        for text, ttl, least, most in (("kept", "", 1800, 3600), ("longer", "2h", 3601, 7200)):
            browser.replace("#value", text)
            browser.type("#ttl", ttl)
            browser.click("#save")
            headers = visit.await_value("lock", text, node)
            same(headers.get("X-KV-Pin"), "true")
            expect(least <= int(headers["X-KV-TTL"]) <= most, f"the key has {headers}")
            browser.wait_for("#save:disabled:not([aria-disabled])")

        # The save is a conditional write, which a short time to live would pin by default.
        visit.open(f"http://{node.http}/ui#&page")
        browser.replace("#value", "brief")
        browser.type("#ttl", "60")
        browser.click("#save")
        same(visit.await_value("page", "brief", node).get("X-KV-Pin"), None)


def odd_names_can_be_told_apart_and_searched(visit: Visit) -> None:
    browser, ends = visit.browser, "k" * 100
    for name in ("%20%20", f"{ends}a{ends}", f"{ends}b{ends}", "%ff/ann", "%ff/bob"):
        visit.put(f"odd/{name}", "")
    with visit.as_admin("odd/"):
        for part in ("␣␣", "kkkkakkkk", "kkkkbkkkk"):
            browser.wait_text("#keys", part)
        browser.click("#keys .group")
        browser.wait_text("#keys", "ann")
        browser.type("#find", "b")
        browser.wait_text("#keys li:only-child", "bob")


def a_time_is_not_rounded_down_by_a_third(visit: Visit) -> None:
    visit.put("pub/hours", "", "ttl=179m")
    visit.open(f"http://{visit.node.http}/ui#pub/&pub/hours")
    visit.browser.wait_text("#lives", "Expires in 2 h 5")


def on_a_phone_the_results_follow_the_search_and_a_key_closes(visit: Visit) -> None:
    browser = visit.browser
    visit.put("phone/key", "text")
    with visit.as_admin("phone/&phone/key"), browser.screen(320, 640):
        browser.wait_text("#value", "text")
        tops = browser.run("return ['one', 'find', 'list'].map((id) =>"
                           "document.getElementById(id).getBoundingClientRect().top)")
        same(tops, sorted(tops))
        browser.click("#close")
        browser.wait(lambda: not browser.has("#one"), "the key closes")


def at_cluster_version_4_a_save_keeps_the_deadline(visit: Visit) -> None:
    browser = visit.browser
    with visit.cluster(1, flags=["--hold-version=4"]) as cluster:
        (node,) = cluster.nodes
        visit.put("session", "ann", "ttl=1h", node)
        visit.open(f"http://{node.http}/ui#&session")
        browser.wait_text("#version", "cluster version 4")
        browser.replace("#value", "bob")
        browser.click("#save")
        left = int(visit.await_value("session", "bob", node)["X-KV-TTL"])
        expect(1800 < left <= 3600, f"the key has {left} s left")


CASES = [a_size_has_one_suffix, the_list_and_the_open_key_follow_each_change, a_long_list_continues,
         a_tab_from_the_background_is_marked_and_reads_again,
         the_rate_of_writes_counts_no_expiries, each_failed_request_is_shown_with_its_effect,
         a_closed_dialog_still_reports_and_runs_once, text_that_is_typed_during_a_save_stays,
         a_double_click_saves_once, a_save_whose_response_is_lost_is_no_conflict,
         a_long_key_leaves_room_for_its_value, the_keyboard_never_loses_the_focus,
         a_pin_is_shown_and_kept, odd_names_can_be_told_apart_and_searched,
         a_time_is_not_rounded_down_by_a_third,
         on_a_phone_the_results_follow_the_search_and_a_key_closes,
         at_cluster_version_4_a_save_keeps_the_deadline]
