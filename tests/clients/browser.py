"""A headless Chromium that reaches only loopback, and that a test uses as a person does."""
from __future__ import annotations

import contextlib
import http.client
import json
import os
import pathlib
import time
from typing import Any, Callable, Iterator

from common import plain_environment
from rig.checks import PATIENCE, Wrong, expect, wait_for
from rig.ports import HOST, take_ports
from rig.process import Process

ARGUMENTS = ["headless", "disable-gpu", "no-first-run", "disable-background-networking",
             "disable-component-update", "no-proxy-server", "window-size=1280,1000",
             f"host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE {HOST}"]
ENTER, ESCAPE, RIGHT, DOWN = "\ue007", "\ue00c", "\ue014", "\ue015"  # WebDriver's codes of keys.


class Browser:
    """It speaks WebDriver to chromedriver. CSS selectors name the elements."""

    def __init__(self, folder: pathlib.Path) -> None:
        (self.port,), self.session = take_ports(1), ""
        self.driver = Process(folder, "chromedriver").launch(
            ["chromedriver", f"--port={self.port}"],
            env=plain_environment(folder, TMPDIR=str(folder)))
        self.wait(lambda: self.send("GET", "/status")[0] == 200, "chromedriver answers")
        # The rig may choose any port, and root's Chromium has no sandbox.
        arguments = ARGUMENTS + ["explicitly-allowed-ports=10080"]
        options = {"goog:chromeOptions": {"args": arguments + ["no-sandbox"] * (os.geteuid() == 0)}}
        wanted = {**options, "acceptInsecureCerts": True}  # The rig signs its own certificates.
        session = self.ask("/session", capabilities={"alwaysMatch": wanted})
        self.session = "/session/" + session["sessionId"]

    def close(self) -> None:
        self.send("DELETE", "")

    def open(self, url: str) -> None:
        self.ask("/url", url=url)

    def run(self, script: str, *arguments: object) -> Any:
        return self.ask("/execute/sync", script=script, args=arguments)

    def text(self, selector: str) -> str:
        """Is empty if the element cannot be seen."""
        return self.run("const found = document.querySelector(arguments[0]);"
                        "return found?.checkVisibility() ? found.value || found.innerText : ''",
                        selector)

    def has(self, selector: str) -> bool:
        """Whether such an element can be seen."""
        return self.run("return [...document.querySelectorAll(arguments[0])]"
                        ".some((each) => each.checkVisibility())", selector)

    def click(self, selector: str) -> None:
        self.act(selector + ":not(:disabled, [aria-disabled])", "click")

    def double_click(self, selector: str, pause_ms: int) -> None:
        self.wait_for(selector + ":enabled")
        element = self.run("const found = document.querySelector(arguments[0]);"
                           "found.scrollIntoView(); return found", selector)
        click = [{"type": "pointerDown", "button": 0}, {"type": "pointerUp", "button": 0}]
        steps = [{"type": "pointerMove", "origin": element, "x": 0, "y": 0}, *click,
                 {"type": "pause", "duration": pause_ms}, *click]
        self.ask("/actions", actions=[{"type": "pointer", "id": "mouse", "actions": steps}])

    def type(self, selector: str, text: str) -> None:
        self.act(selector, "value", text=text)

    def replace(self, selector: str, text: str) -> None:
        self.type(selector, "\ue009a\ue000" + text)  # Ctrl-A selects the old text.

    def press(self, key: str) -> None:
        """The key goes to the element that has the focus."""
        steps = [{"type": "keyDown", "value": key}, {"type": "keyUp", "value": key}]
        self.ask("/actions", actions=[{"type": "key", "id": "keyboard", "actions": steps}])

    @contextlib.contextmanager
    def screen(self, width: int, height: int) -> Iterator[None]:
        """A window cannot be as narrow as a phone, so the browser emulates the screen."""
        self.ask("/goog/cdp/execute", cmd="Emulation.setDeviceMetricsOverride",
                 params={"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})
        try:
            yield
        finally:
            self.ask("/goog/cdp/execute", cmd="Emulation.clearDeviceMetricsOverride", params={})

    @contextlib.contextmanager
    def other_tab(self) -> Iterator[None]:
        """Puts the page into the background."""
        page = self.send("GET", "/window")[1]
        self.ask("/window", handle=self.ask("/window/new", type="tab")["handle"])
        try:
            yield
        finally:
            self.send("DELETE", "/window")
            self.ask("/window", handle=page)

    def wait_for(self, selector: str) -> None:
        self.wait(lambda: self.has(selector), f"there is {selector}")

    def wait_text(self, selector: str, part: str) -> None:
        self.wait(lambda: part in self.text(selector), f"{selector} says {part}")

    def wait(self, condition: Callable[[], object], what: str) -> None:
        def holds() -> object:
            time.sleep(0.05)  # Each look costs the browser processor time.
            return condition()

        try:
            wait_for([self.driver], holds, what, PATIENCE)
        except Wrong as error:
            raise Wrong(f"{error}; the page says:\n{self.text('body'):.3000}") from None

    def act(self, selector: str, action: str, **body: object) -> None:
        """Waits until the element is there, and nothing covers it."""
        def has_acted() -> bool:
            status, found = self.send("POST", "/element", using="css selector", value=selector)
            path = f"/element/{next(iter(found.values()))}/{action}"
            return status == 200 and self.send("POST", path, **body)[0] == 200

        self.wait(has_acted, f"{selector} takes {action}")

    def ask(self, path: str, **body: object) -> Any:
        status, value = self.send("POST", path, **body)
        expect(status == 200, f"{path}: {value!r:.500}")
        return value

    def send(self, method: str, path: str, **body: object) -> tuple[int, Any]:
        with contextlib.closing(http.client.HTTPConnection(HOST, self.port, PATIENCE)) as driver:
            driver.request(method, self.session + path,
                           json.dumps(body) if method == "POST" else None)
            response = driver.getresponse()
            return response.status, json.load(response)["value"]
