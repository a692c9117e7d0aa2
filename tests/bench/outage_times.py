#!/usr/bin/env python3
"""Measures the pages of Django and Keyv sites while nodes are out, with default settings.

    tests/bench/outage_times.py KVSERVER [--clients FOLDER] [--faults NAME...] [--counts N...]

The rows and the sites are those of tests/clients/outages.py, at 100 pages a second. The times are
of the pages that begin after the first failure, or else after the fault. `back` is the time from
the cluster's return to the end of the last failed page. Meanwhile, six visitors ask gunicorn's two
synchronous workers for a page with six calls of `get_or_set`. Django and gunicorn are Debian's.
"""
import argparse
import json
import statistics
import sys
import threading
import time
import urllib.request
from pathlib import Path

from rig.checks import BROKEN_CONNECTION
from rig.ports import HOST, take_ports
from rig.process import Process, environment

TESTS = Path(__file__).resolve().parents[1]
sys.path.append(str(TESTS / "clients"))

from outages import COUNTS, FAULTS, PYTHON, Page, Row, failed_calls, for_each_row  # noqa: E402

SECONDS = 20  # For so long the nodes stay out after the first failure.
SITE = """
import json, os
from kvserver_client.django import DjangoCache
cache = DjangoCache(json.loads(os.environ["NODES"]), {"OPTIONS": {"IGNORE_EXCEPTIONS": True}})

def application(request, respond):
    parts = [cache.get_or_set(f"part{number}", b"html") for number in range(6)]
    respond("200 OK", [])
    return parts
"""


class Gunicorn:
    def __init__(self, row):
        folder, (self.port,) = row.cluster.folder, take_ports(1)
        (folder / "six.py").write_text(SITE)
        self.server = Process(folder, f"gunicorn-{row.count}").launch(
            [PYTHON, "-B", "-m", "gunicorn", f"--bind={HOST}:{self.port}", "--workers=2", "six"],
            env=environment(PYTHONPATH=str(folder.parent),
                            NODES=json.dumps([node.http for node in row.nodes])))
        self.pages, self.is_over = [], threading.Event()
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        row.cluster.wait(lambda: not self.visit().failed_calls, "gunicorn runs")
        for _ in range(6):
            threading.Thread(target=self.browse, daemon=True).start()

    def visit(self):
        begun = time.time()
        try:
            self.opener.open(f"http://{HOST}:{self.port}/").read()
            return Page(begun, time.time(), 0)
        except BROKEN_CONNECTION:
            return Page(begun, time.time(), 1)

    def browse(self):
        while not self.is_over.wait(0.25):
            self.pages.append(self.visit())

    def stop(self):
        """Returns the number of workers that it has killed."""
        self.is_over.set()
        self.server.stop()
        return self.server.logged().count("WORKER TIMEOUT")


def times(pages, begun, ended):
    seconds = [page.ended - page.begun for page in pages if begun < page.begun < ended] or [0]
    return f"median {1000 * statistics.median(seconds):6.1f} ms, longest {max(seconds):4.1f} s"


def measure(cluster, fault, count):
    with Row(cluster, fault, count, 100) as row:
        gunicorn = Gunicorn(row)
        try:
            with row.nodes_out():
                faulted = time.time()
                if count > 1:
                    row.await_pages(failed_calls, "a call fails")
                begun = time.time() if count > 1 else faulted
                time.sleep(SECONDS if count > 1 else SECONDS / 4)
                ended = time.time()
            returned = time.time()
            row.await_service()
            served = [page for page in gunicorn.pages if page.begun > faulted - 1]
        finally:
            killed = gunicorn.stop()
    lines = []
    for site in row.sites:
        back = max([returned, *(page.ended for page in site.pages if page.failed_calls)]) - returned
        lines.append(f"{site.name:20} {times(site.pages, begun, ended)}, "
                     f"{failed_calls(site.pages):4} failed calls, back after {back:.1f} s")
    lines.append(f"{'gunicorn':20} {times(served, faulted - 1, ended)}, "
                 f"{failed_calls(served):4} failed pages, {killed} killed workers")
    print("".join(f"{str(row):11} {line}\n" for line in lines), end="", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver")
    parser.add_argument("--clients", default=TESTS.parent / "kvserver/clients", metavar="FOLDER")
    faults = {fault.__name__: fault for fault in FAULTS}
    parser.add_argument("--faults", nargs="+", choices=faults, default=faults)
    parser.add_argument("--counts", nargs="+", type=int, choices=COUNTS, default=COUNTS)
    args = parser.parse_args()
    for name in args.faults:  # One at a time, so that the rows do not slow each other.
        for_each_row(args.kvserver, args.clients, measure, [faults[name]], args.counts)


if __name__ == "__main__":
    main()
