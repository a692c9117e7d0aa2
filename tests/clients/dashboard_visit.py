"""What the cases of dashboard.py share: a browser, a node with tokens, and the usual steps."""
from __future__ import annotations

import contextlib
import pathlib
import tempfile
from typing import Callable, ContextManager, Iterator, NamedTuple, Sequence

from browser import Browser
from common import same
from front import Exchange, Front
from rig.checks import expect
from rig.cluster import Cluster
from rig.node import Node

ADMIN, READER, SHOP = "9d1c5e0b7a3f4862c1d0", "a3e7c1905b2d4f68a1c3", "5f1c9a7e3b6d2840a7e9"
PARTS = ("cluster", "figures", "list", "one")  # Each has an element PART-age.
WRITING_BUTTONS = ":is(#cluster button, #clear, #save, #insist, #delete):enabled"


@contextlib.contextmanager
def founded(kvserver: str, parent: pathlib.Path, size: int, tokens: str = "",
            flags: Sequence[str] = (), shims: Sequence[str] = ()) -> Iterator[Cluster]:
    folder = pathlib.Path(tempfile.mkdtemp(dir=parent))
    if tokens:
        (folder / "tokens").touch(0o600)
        (folder / "tokens").write_text(tokens)
        flags = [*flags, "--token-file=tokens"]
    with Cluster(kvserver, folder, flags, shims, size=size) as cluster:
        for node in cluster.nodes:
            node.token = ADMIN if tokens else None
        cluster.found()
        yield cluster


class Visit(NamedTuple):
    browser: Browser
    node: Node
    shim: str  # The library with which a node's disk seems full.

    def cluster(self, size: int, tokens: str = "",
                flags: Sequence[str] = ()) -> ContextManager[Cluster]:
        """For a case that ends nodes, or needs other flags."""
        return founded(self.node.binary, self.node.folder, size, tokens, flags, [self.shim])

    def open(self, url: str) -> None:
        self.browser.open("about:blank")  # Else a URL that differs after "#" would load nothing.
        self.browser.open(url)

    @contextlib.contextmanager
    def as_admin(self, place: str,
                 serve: Callable[[Exchange], object] = Exchange.relay) -> Iterator[Front]:
        """Opens the page through a proxy that adds the token."""
        def sign(exchange: Exchange) -> None:
            exchange.headers["Authorization"] = f"Bearer {ADMIN}"
            serve(exchange)

        with Front(self.node, sign) as front:
            self.open(f"{front.url}/ui#{place}")
            yield front

    def put(self, key: str, value: str, query: str = "", node: Node | None = None) -> None:
        node = node or self.node
        self.browser.wait(
            lambda: node.ask("PUT", f"/v1/kv/{key}?timeout=1m&{query}", value).status in (200, 201),
            f"{key:.50} is written")

    def await_value(self, key: str, value: str, node: Node | None = None) -> dict[str, str]:
        """Returns the headers of the key's read."""
        node = node or self.node
        self.browser.wait(lambda: node.ask("GET", f"/v1/kv/{key}").body == value.encode(),
                          f"{key:.50} has the value {value:.50}")
        return dict(node.ask("GET", f"/v1/kv/{key}").headers)

    def answer_prompt(self, token: str) -> None:
        self.browser.replace("#prompt[open] #token", token)
        self.browser.click("#prompt-yes")

    def enter_token(self, token: str) -> None:
        self.browser.click("#sign-in")
        self.answer_prompt(token)

    def await_refreshes(self, front: Front) -> None:
        """Waits until the page has asked for the status three more times."""
        def count() -> int:
            return sum(each.path.endswith("/v1/status") for each in front.requests)

        goal = count() + 3
        self.browser.wait(lambda: count() >= goal, "the page refreshes")

    def await_all_live(self) -> None:
        self.browser.wait(lambda: self.browser.has("#add:enabled") and not self.browser.has(".age"),
                          "all data is live")

    def expect_nothing_live(self) -> None:
        notes = {part: self.browser.text(f"#{part}-age") for part in PARTS}
        expect(all(note.startswith("Not live") for note in notes.values()), f"the notes: {notes}")
        expect(" ago" in notes["cluster"], "the members have no age")
        same({"leader", "ok", "now"} & set(self.browser.text("#members").split()), set())
        expect(not self.browser.has(WRITING_BUTTONS), "a button that writes is enabled")
