#!/usr/bin/env python3
"""foreign_pages.py KVSERVER: in Chromium, another origin's page cannot write by speculation, but
a prerendered dashboard can read."""
import contextlib
import functools
import http.server
import json
import shutil
import sys
import threading

from browser import Browser
from common import same
from rig.checks import skip
from rig.cluster import Cluster
from rig.ports import HOST
from rig.process import scratch


def check(browser, node, site):
    url = f"http://{node.http}"
    node.ask("PUT", "/v1/kv/kept?timeout=1m", "1")

    def answers():
        lines = node.ask("GET", "/metrics").body.decode().splitlines()
        return sum(int(line.split()[-1]) for line in lines if 'route="plain",status=' in line)

    for kind in ("prefetch", "prerender"):
        for path in ("set?key=kept&value=2", "del?key=kept"):
            rules = {kind: [{"urls": [f"{url}/{path}"], "referrer_policy": "no-referrer"}]}
            page, before = f"{kind}-{path[:3]}.html", answers()
            (node.folder / page).write_text(
                f'<script type="speculationrules">{json.dumps(rules)}</script>')
            browser.open(f"{site}/{page}")
            browser.wait(lambda: answers() > before, f"{page} reaches the node")
            same((page, node.ask("GET", "/v1/kv/kept").body), (page, b"1"))
    for path in ("set?key=kept&value=2", "del?key=kept"):  # As a link in a mail is opened.
        before = answers()
        browser.open(f"{url}/{path}")
        same((path, answers() > before, node.ask("GET", "/v1/kv/kept").body), (path, True, b"1"))


def check_prerender(node):
    """Without TLS, a page from another machine sends only `Referer`, and no `Sec-Fetch-Site`."""
    own, other = f"http://{node.http}/ui", f"http://{HOST}:1/ui"
    read, write = "/v1/kv?key=kept", "/del?key=kept"
    for target, headers, status in [(read, {"Sec-Fetch-Site": "same-origin"}, 200),
                                    (read, {"Referer": own}, 200),
                                    (read, {"Referer": other}, 403), (read, {}, 403),
                                    (read, {"Sec-Fetch-Site": "none", "Referer": own}, 403),
                                    (write, {"Sec-Fetch-Site": "same-origin"}, 403)]:
        reply = node.ask("GET", target, headers={"Sec-Purpose": "prefetch;prerender", **headers})
        same((target, headers, reply.status), (target, headers, status))


def main(kvserver):
    if not shutil.which("chromedriver"):
        return skip("chromedriver is missing; tests/run --long installs it")
    with scratch() as folder, contextlib.closing(Browser(folder)) as browser:
        cluster = Cluster(kvserver, folder, size=1)
        cluster.found()
        files = functools.partial(http.server.SimpleHTTPRequestHandler, directory=folder)
        site = http.server.ThreadingHTTPServer((HOST, 0), files)
        threading.Thread(target=site.serve_forever, daemon=True).start()
        check(browser, cluster.nodes[0], f"http://{HOST}:{site.server_port}")
        check_prerender(cluster.nodes[0])
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if sys.argv[1:] else __doc__)
