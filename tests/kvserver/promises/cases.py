"""Runs cases that each need a cluster of their own, and has the steps that they share."""
import argparse
import contextlib
import os
import shutil
import signal
import tempfile
import time

from api import is_delayed, new_key
from checked_cluster import CheckedCluster
from promises import Inconclusive
from rig.checks import PATIENCE, Wrong, expect
from rig.process import last_lines
from rig.tls import tls_flags
from trial import reach_verdict


def put(node, key, value):
    """Repeats the write while the cluster has no leader or the node cannot serve."""
    until, once = time.monotonic() + PATIENCE, {"Idempotency-Key": new_key()}
    while is_delayed(reply := node.ask("PUT", f"/v1/kv/{key}?timeout=30s", value, once)):
        expect(time.monotonic() < until, f"{node} does not take {key}: {reply.body}")
        time.sleep(0.05)
    expect(reply.status < 300, f"{node} refuses {key}: {reply.body}")
    return reply


def member_of(asked, node):
    members = asked.ask("GET", "/v1/cluster").json()["members"]
    return next(member for member in members if member["id"] == node.number)


def wait_compacted(cluster, node, index):
    """Writes until the node's log no longer has that entry."""
    cluster.wait(lambda: node.status()["first_index"] > index
                 or not put(node, "filler", os.urandom(20_000)), f"{node} compacts its log")


@contextlib.contextmanager
def own_cluster(kvserver, flags, shims=(), tls=False):
    """A cluster in a new folder, which stays only as evidence of a failure."""
    folder = tempfile.mkdtemp(prefix="case-")
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(shutil.rmtree, folder)
        flags = [*flags, *(tls_flags(folder) if tls else ())]
        with CheckedCluster(kvserver, folder, flags, shims) as cluster:
            try:
                yield cluster
            except Inconclusive:
                raise
            except Exception:
                cleanup.pop_all()
                print(*last_lines(cluster.nodes, 15), f"logs and data are in {folder}", sep="",
                      flush=True)
                raise


def run_case(options, case, flags):
    def once():
        store = f"--store={options.store}"
        with own_cluster(options.kvserver, [store, *flags], options.shim, options.tls) as cluster:
            case(cluster)

    expect(reach_verdict(once, print), "the machine is too busy for a verdict")


def run(description, cases):
    """`cases` has the flags of the nodes for each function. Returns the exit status."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("kvserver")
    parser.add_argument("--store", choices=("memory", "rocksdb"), default="memory")
    parser.add_argument("--tls", action="store_true")
    parser.add_argument("--shim", action="append", default=[], type=os.path.abspath)
    parser.add_argument("--only", nargs="+", choices=[case.__name__ for case in cases])
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    for case, flags in cases.items():
        if not options.only or case.__name__ in options.only:
            try:
                run_case(options, case, flags)
            except Wrong as wrong:
                return f"{case.__name__}: FAILED: {wrong}"
            print(f"{case.__name__}: passed", flush=True)
    return 0
