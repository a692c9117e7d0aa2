#!/usr/bin/env python3
"""Where the time of all cores goes, by `perf record`. For the benches, or for so many seconds:

    tests/bench/sampling.py 3
"""
import collections
import contextlib
import re
import signal
import subprocess
import sys
import tempfile
import time

PARTS = {"kernel": "kernel", "RocksDB": "librocksdb",
         "C and C++ library": r"lib(c\.|stdc|jemalloc)|ld-|vdso", "the program": ""}
SAMPLE = re.compile(r" *(.*?) +(\d+)/(\d+) +([\d.]+): +\w+ \((.*)\)")


def thread_of(name, is_main):
    if is_main:
        return "loop"
    return "flushes, compactions" if name.startswith("rocksdb") else "log, workers"


def print_shares(title, counts):
    total = sum(parts.total() for parts in counts.values())
    print(f"\n| {title}, % of all cores | {' | '.join(PARTS)} | all |")
    print("|---" * (len(PARTS) + 2) + "|")
    for who, parts in sorted(counts.items()):
        shares = [100 * count / total for count in [*(parts[p] for p in PARTS), parts.total()]]
        if shares[-1] >= 1:
            print(f"| {who} | {' | '.join(f'{share:.0f}' for share in shares)} |", flush=True)


@contextlib.contextmanager
def sampled(title, roles=lambda: {}):
    """Prints a table behind `with`. `roles` is called then and gives the names of processes by id."""
    with tempfile.TemporaryDirectory() as folder:
        data = f"{folder}/samples"
        perf = subprocess.Popen(["perf", "record", "--quiet", "--all-cpus", "--event=cpu-clock",
                                 "--freq=997", "--clockid=monotonic", "--output", data])
        try:
            time.sleep(1)
            begun = time.monotonic()
            yield
            ended = time.monotonic()
        finally:
            perf.send_signal(signal.SIGINT)
            perf.wait()
        samples = subprocess.check_output(
            ["perf", "script", "--input", data, "--fields=comm,pid,tid,time,ip,dso"], text=True)
    known = roles()
    counts = collections.defaultdict(collections.Counter)
    for name, process, thread, at, file in SAMPLE.findall(samples):
        if not begun <= float(at) <= ended:
            continue
        who = "idle" if process == "0" else name.split("/")[0]
        if int(process) in known:
            who = f"{known[int(process)]}: {thread_of(name, process == thread)}"
        counts[who][next(part for part, files in PARTS.items() if re.search(files, file))] += 1
    print_shares(title, counts)


if __name__ == "__main__":
    if len(sys.argv) != 2 or not sys.argv[1].isdigit():
        raise SystemExit(__doc__)
    with sampled("this machine"):
        time.sleep(int(sys.argv[1]))
