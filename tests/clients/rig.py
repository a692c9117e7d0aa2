"""A server, and what the script beside it needs to run its cases on it."""
import argparse
import contextlib
import os
import pathlib
import signal
import sys
import tempfile
import time
import traceback

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
CLIENTS = ROOT / "kvserver/clients"
sys.path.append(str(ROOT / "tests/promises"))

from cluster import PATIENCE, Cluster  # noqa: E402
from compat import HOST, Wrong, expect, wait_ready  # noqa: E402

__all__ = ["HOST", "PATIENCE", "Wrong", "expect"]


@contextlib.contextmanager
def plain_node(kvserver):
    """One node without TLS and tokens."""
    with tempfile.TemporaryDirectory(prefix="clients-") as folder:
        with Cluster(kvserver, folder, []) as cluster:
            node = cluster.nodes[0].start("--bootstrap")
            wait_ready([node], PATIENCE)
            yield node


def environment(**variables):
    """Without the caller's settings for kvserver, curl and proxies."""
    kept = {name: value for name, value in os.environ.items()
            if not name.startswith("KV_") and not name.lower().endswith("_proxy")}
    return {**kept, "PYTHONDONTWRITEBYTECODE": "1", "CURL_HOME": str(HERE), "HOME": str(HERE),
            **variables}


def same(actual, expected):
    expect(actual == expected, f"{actual!r:.600} instead of {expected!r:.600}")


def raised(kind, function, *arguments, **options):
    try:
        result = function(*arguments, **options)
    except kind as error:
        return error
    raise Wrong(f"{result!r:.600} instead of {kind.__name__} for {arguments!r:.200}")


def argument_parser(description, cases):
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("kvserver")
    parser.add_argument("--only", nargs="+", choices=[case.__name__ for case in cases])
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    return parser


def run_cases(cases, only, *arguments):
    """Returns the exit status."""
    failed = []
    for case in cases:
        if only and case.__name__ not in only:
            continue
        begun = time.monotonic()
        try:
            case(*arguments)
            print(f"{case.__name__}: passed in {time.monotonic() - begun:.1f} s", flush=True)
        except Exception:
            print(f"{case.__name__}: FAILED\n{traceback.format_exc()}", flush=True)
            failed.append(case.__name__)
    return f"failed: {', '.join(failed)}" if failed else 0
