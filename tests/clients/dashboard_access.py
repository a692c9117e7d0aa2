"""The dashboard behind a proxy, with TLS and with tokens."""
from __future__ import annotations

from common import same
from dashboard_visit import ADMIN, READER, SHOP, Visit
from front import Exchange, Front
from rig.checks import expect
from rig.tls import tls_flags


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

        def stops_listing() -> bool:
            before = len(front.requests)
            visit.await_refreshes(front)
            return not any("/v1/kv?" in each.path for each in front.requests[before:])

        browser.wait(stops_listing, "the page stops repeating the refused request")
        browser.type("#find", "shop/")  # Each shorter prefix is refused.
        browser.wait_text("#keys", "price")
        browser.click("#keys a")
        browser.wait_text("#value", "1")
        visit.put("shop/price", "2")
        browser.wait_text("#value", "2")
        browser.type("#value", "0")
        browser.click("#save")
        browser.wait(lambda: visit.node.ask("GET", "/v1/kv/shop/price").body == b"20", "it saves")
        browser.open(front.url + "/ui#pub/")
        visit.put("pub/first", "")
        browser.wait_text("#keys", "first")
        visit.put("pub/second", "")
        browser.wait_text("#keys", "second")
        same(browser.text("dialog[open]"), "")


def a_wrong_token_is_refused_in_words_and_replaces_no_right_one(visit: Visit) -> None:
    browser = visit.browser
    tokens = f"admin {ADMIN}\nread {READER}\n"
    with visit.cluster(1, tokens, tls_flags(visit.node.folder)) as cluster:
        (node,) = cluster.nodes
        visit.put("name", "ann", node=node)
        visit.open(f"https://{node.http}/ui#&name")
        browser.wait_text("#prompt", "role read is needed")
        expect("Bearer" not in browser.text("#prompt"), "the prompt has advice for programs")
        for wrong in ("wrong", f"\u201c{READER}\u201d", f"{READER}\u200b", "\u0430" + READER[1:]):
            visit.answer_prompt(wrong)
            browser.wait_text("#prompt-failure", "does not know this token")
            same("outside ASCII" in browser.text("#prompt-failure"), wrong != "wrong")
        browser.click("#prompt-no")
        browser.wait_text("#health", "This page needs a token.")
        browser.click("#enter")
        visit.answer_prompt(f" {READER} ")
        browser.wait_text("#value", "ann")

        browser.type("#value", "e")
        browser.click("#save")
        browser.wait_text("#prompt", "this one has read")
        visit.answer_prompt(ADMIN[:-1])
        browser.wait_text("#prompt-failure", "does not know this token")
        browser.click("#prompt-no")
        browser.wait_text("#refused", "Saving name failed, and changed nothing. A token with")
        visit.put("later", "", node=node)
        browser.wait_text("#keys", "later")
        browser.click("#save")
        visit.answer_prompt(ADMIN)
        visit.await_value("name", "anne", node)
        browser.wait(lambda: not browser.has("#discard"), "the text is saved")

        browser.click("#sign-out")
        browser.wait_text("#health", "This page needs a token.")
        same([browser.has("#explorer"), browser.run("return sessionStorage.length")], [False, 0])


def a_revoked_token_leaves_nothing_that_looks_live(visit: Visit) -> None:
    browser = visit.browser
    with visit.cluster(1, f"admin {ADMIN}\nread {READER}\n") as cluster:
        (node,) = cluster.nodes
        visit.put("name", "ann", node=node)
        visit.open(f"http://{node.http}/ui#&name")
        visit.answer_prompt(READER)
        browser.wait_text("#value", "ann")
        (cluster.folder / "tokens").write_text(f"admin {ADMIN}\n")
        browser.wait_text("#health", "The token is refused.")
        browser.wait_text("#prompt", "does not know this token")
        visit.expect_nothing_live()
        visit.answer_prompt(ADMIN)
        visit.await_all_live()


def a_refusal_in_plain_text_is_quoted_too(visit: Visit) -> None:
    def serve(exchange: Exchange) -> None:
        if exchange.path == "/metrics":
            exchange.headers.replace_header("Authorization", "Bearer unknown")
        exchange.relay()

    with visit.as_admin("", serve):
        visit.browser.wait_for("#prompt")
        same(visit.browser.text("#prompt-reason"), "A token with the role read is needed.")


CASES = [it_works_behind_a_proxy_with_a_path, it_asks_for_no_token_while_one_prefix_may_be_read,
         a_token_for_one_prefix_lists_follows_and_saves,
         a_wrong_token_is_refused_in_words_and_replaces_no_right_one,
         a_revoked_token_leaves_nothing_that_looks_live, a_refusal_in_plain_text_is_quoted_too]
