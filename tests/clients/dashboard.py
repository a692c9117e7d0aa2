#!/usr/bin/env python3
"""dashboard.py KVSERVER SHIM [CASE...]: the dashboard in a browser. Its cases are dashboard_*.py.

Catches a page that shows old data as current, hides a failure, or loses what the user has typed.
"""
from __future__ import annotations

import contextlib
import shutil
import sys

import dashboard_access
import dashboard_keys
import dashboard_outages
import dashboard_problems
import dashboard_saves
from browser import Browser
from dashboard_visit import ADMIN, SHOP, Visit, founded
from rig.checks import run_cases, skip
from rig.process import scratch

TOKENS = f"admin {ADMIN}\nwrite {SHOP} prefix=shop/\nanonymous read prefix=pub/\n"
CASES = (dashboard_access.CASES + dashboard_keys.CASES + dashboard_saves.CASES
         + dashboard_outages.CASES + dashboard_problems.CASES)


def main(kvserver: str, shim: str, *only: str) -> str | int:
    for tool in ("chromedriver", "nginx"):
        if not shutil.which(tool):
            return skip(f"{tool} is missing; tests/run --long installs it")
    with scratch() as folder, contextlib.closing(Browser(folder)) as browser, \
            founded(kvserver, folder, 1, TOKENS) as cluster:
        return run_cases(CASES, Visit(browser, cluster.nodes[0], shim), only)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if sys.argv[2:] else __doc__)
