"""A headless Chromium that reaches only loopback, and that a test uses as a person does."""
from __future__ import annotations

import contextlib
import http.client
import json
import os
import pathlib
from typing import Any, Callable

from common import plain_environment
from rig.checks import PATIENCE, expect, wait_for
from rig.ports import HOST, take_ports
from rig.process import Process

ARGUMENTS = ["headless", "disable-gpu", "no-first-run", "disable-background-networking",
             "disable-component-update", "no-proxy-server", "window-size=1280,1000",
             f"host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE {HOST}"]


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
        session = self.ask("/session", capabilities={"alwaysMatch": options})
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

    def click(self, selector: str) -> None:
        self.act(selector, "click")

    def type(self, selector: str, text: str) -> None:
        self.act(selector, "value", text=text)

    def wait_text(self, selector: str, part: str) -> None:
        self.wait(lambda: part in self.text(selector), f"{selector} says {part}")

    def wait(self, condition: Callable[[], object], what: str) -> None:
        wait_for([self.driver], condition, what, PATIENCE)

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
