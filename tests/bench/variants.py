#!/usr/bin/env python3
"""What TLS, more nodes or large values cost, against three nodes with values of 128 bytes.

    tests/bench/variants.py build/bench/kvserver/kvserver --tls   # needs wrk
    tests/bench/variants.py build/bench/kvserver/kvserver --nodes=5
    tests/bench/variants.py build/bench/kvserver/kvserver --value-bytes=102400

The last lines have ratios of the leader's processor time per request. For large values, the last
line has the bytes that the leader writes to its disk for each byte of a value.
"""
import argparse

from measure import MeasuredCluster, reported


def leader_times(binary: str, nodes: int, tls: bool) -> dict[str, float]:
    with MeasuredCluster.running(binary, size=nodes, tls=tls) as cluster:
        return {method: reported(f"{method}, {nodes} nodes{', TLS' if tls else ''}",
                                 cluster.measure(method, 64, seconds=3, keys=200)).loaded["cpu_us"]
                for method in ("PUT", "GET")}


def disk_bytes_per_byte(binary: str, value_bytes: int) -> float:
    with MeasuredCluster.running(binary) as cluster:
        for _ in range(2):  # The first run lasts until the log is flushed regularly.
            result = reported(
                "PUT", cluster.measure("PUT", 16, seconds=3, value_bytes=value_bytes, keys=100))
    return result.loaded["disk_bytes"] / value_bytes


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver")
    variant = parser.add_mutually_exclusive_group(required=True)
    variant.add_argument("--tls", action="store_true")
    variant.add_argument("--nodes", type=int)
    variant.add_argument("--value-bytes", type=int)
    options = parser.parse_args()
    if options.value_bytes:
        print(f"{disk_bytes_per_byte(options.kvserver, options.value_bytes):.2f}")
        return
    usual = leader_times(options.kvserver, 3, False)
    for method, time in leader_times(options.kvserver, options.nodes or 3, options.tls).items():
        print(f"{method}: {time / usual[method]:.2f}")


if __name__ == "__main__":
    main()
