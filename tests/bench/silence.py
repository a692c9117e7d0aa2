#!/usr/bin/env python3
"""How long the leader is silent when 1,000 clients send the same expensive request at once.

    tests/bench/silence.py build/bench/kvserver/kvserver \\
        build/bench/tests/kvserver/overload/libsends_shim.so

It sends the cases of tests/kvserver/overload with both stores, without and with I/O threads.
A silence is the processor time of the leader's main thread between two messages to its follower, so
it includes up to one heartbeat interval of 10 ms. The last line has the longest.

Elapsed time would include the machine's other processes. The longest silences come from values of
NUL bytes, because JSON needs six characters for each.
"""
import argparse
import itertools

from herds import CASES, herds_at


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver")
    parser.add_argument("shim")
    parser.add_argument("--clients", type=int, default=1000)
    parser.add_argument("--stores", default="memory,rocksdb")
    parser.add_argument("--io-threads", default="0,2")
    parser.add_argument("--timeout", default="1s", help="after it, waiting requests get 503")
    parser.add_argument("--only", default="", help="a part of the names of the cases")
    options = parser.parse_args()
    silences = []
    for store, threads in itertools.product(options.stores.split(","),
                                            options.io_threads.split(",")):
        flags = (f"--store={store}", f"--io-threads={threads}")
        print(*flags)
        with herds_at(options.kvserver, options.shim, *flags) as herds:
            for case in CASES:
                if options.only in (name := f"{case.route}, {case.name}"):
                    outcome = herds.send(case, options.clients, options.timeout)
                    print(f"  {name:42}{outcome}", flush=True)
                    silences.append(outcome.silence)
    print(f"{max(silences) * 1000:.0f} ms")


if __name__ == "__main__":
    main()
