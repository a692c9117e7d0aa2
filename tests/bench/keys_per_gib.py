#!/usr/bin/env python3
"""How many keys a full cache holds for each GiB of a node's peak memory, beside Valkey.

    tests/bench/keys_per_gib.py KVSERVER --valkey DIRECTORY_OF_VALKEY
    tests/bench/keys_per_gib.py KVSERVER --values 16384 --host 3200 --phases slow-backup

Each cache gets the limit --data (--max-data, maxmemory), is filled, and plays these --phases:

    install       A follower is down while half of the keys are written at full speed
                  ("overwrites"). It then returns by a snapshot, or a full sync.
    backup        A client reads a backup at full speed. Valkey runs BGSAVE.
    comparison    The replicas compare their data.
    restart       A follower restarts.

These phases are played only if they are named, and only by kvserver:

    slow-backup   Every key is overwritten at full speed while a client reads a backup slowly.
    held-install  As install, but the follower is only paused. A slow backup holds its old data
                  during the installation, and is abandoned afterwards.

Otherwise clients write --rate. A peak is the highest VmHWM of any node; for Valkey, it includes the
private pages of a forked child. A silence is the longest wait for /livez of a serving node.
"""
import argparse
import contextlib
import dataclasses
import os
import signal
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import peers
from full_caches import Kvserver, Valkey, Writes, repeating, wait
from measure import number_in
from rig.process import Process
from steady_clients import Clients, Keys

MIXED = range(64, 1985)
USUAL_PHASES = ["install", "backup", "comparison", "restart"]
FURTHER_PHASES = ["slow-backup", "held-install"]


def mib_in(file: str, field: str) -> float:
    return number_in(Path(file).read_text(), rf"{field}:\s+(\d+)") / 1024


class Memory:
    """The peak of one node, across its restarts."""

    def __init__(self, node: Process) -> None:
        self.node, self.peak = node, 0.0

    def now(self, field: str = "VmRSS") -> float:
        return mib_in(f"/proc/{self.node.process.pid}/status", field)

    def sample(self) -> None:
        pid = self.node.process.pid
        with contextlib.suppress(OSError, SystemExit):  # The process, or its child, has ended.
            self.peak = max(self.peak, self.now("VmHWM"))
            for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
                private = mib_in(f"/proc/{child}/smaps_rollup", "Private_Dirty")
                self.peak = max(self.peak, self.now() + private)

    def take_peak(self) -> float:
        self.sample()
        with contextlib.suppress(OSError):
            Path(f"/proc/{self.node.process.pid}/clear_refs").write_text("5")  # Resets VmHWM.
        peak, self.peak = self.peak, 0.0
        return peak


@dataclasses.dataclass
class Result:
    keys: int
    peak_mib: float
    phase: str  # The one with that peak.

    def keys_per_gib(self) -> float:
        return self.keys * 1024 / self.peak_mib

    def __str__(self) -> str:
        return (f"{self.keys:,} keys, peak {self.peak_mib:,.0f} MiB ({self.phase}), "
                f"{self.keys_per_gib():,.0f} keys per GiB")


class Life:
    def __init__(self, cache: Kvserver | Valkey, sizes: range, options: argparse.Namespace) -> None:
        self.cache, self.writes = cache, Writes(cache, sizes, options.key_bytes)
        self.data_mib = options.data
        self.rate = options.rate * 1e6 / (4 if sizes[-1] < 256 else 1)
        self.memories = [Memory(node) for node in cache.nodes]
        is_own = isinstance(cache, Kvserver)
        self.probes = Clients(cache.nodes, Keys(0, False), rate=0) if is_own else None
        self.peaks: list[tuple[str, list[float]]] = []  # Of each phase and node.
        self.keys = 0  # The most at the end of any phase.

    def play(self, phases: list[str]) -> Result:
        def sample() -> None:
            for memory in self.memories:
                memory.sample()

        with self.probes.running() if self.probes else contextlib.nullcontext(), \
                repeating(0.2, sample):
            with self.phase("fill"):
                self.writes.fill()
            for name in phases:
                getattr(self, name.replace("-", "_"))()
        peak, phase = max((max(peaks), name) for name, peaks in self.peaks)
        return Result(self.keys, peak, phase)

    @contextlib.contextmanager
    def phase(self, name: str, is_steady: bool = False) -> Iterator[None]:
        begun = time.monotonic()
        with self.writes.steady(self.rate) if is_steady else contextlib.nullcontext():
            yield
        peaks = [memory.take_peak() for memory in self.memories]
        self.peaks.append((name, peaks))
        self.keys = max(self.keys, self.cache.keys())
        silence = f", silence {self.probes.take_figures()[0] * 1000:.0f} ms" if self.probes else ""
        print(f"  {name}: {time.monotonic() - begun:.0f} s, peaks "
              f"{' / '.join(f'{peak:,.0f}' for peak in peaks)} MiB, first node now "
              f"{self.memories[0].now():,.0f} MiB{silence}", flush=True)

    def away(self, node: Process) -> contextlib.AbstractContextManager[None]:
        return self.probes.avoiding(node) if self.probes else contextlib.nullcontext()

    def stop(self, memory: Memory) -> None:
        memory.sample()
        memory.node.stop()

    def overwrite(self) -> None:
        """Writes until the follower, which is away, can return only by a snapshot."""
        with self.phase("overwrites"):
            written = self.writes.churn()
            position = self.cache.log_position()
            while written < self.writes.filled // 2 or not self.cache.needs_snapshot(position):
                written += self.writes.churn()

    def wait_installed(self, installations: int) -> None:
        follower = self.cache.nodes[-1]
        wait([follower], lambda: self.cache.installations() > installations, "an installation")
        self.cache.wait_ready(follower)

    def tell_rise(self, resident: float) -> None:
        *earlier, peak = (peaks[-1] for _, peaks in self.peaks)
        print(f"    the follower's peak is {peak / max(earlier):.2f} times its earlier peak, and "
              f"{peak / resident:.2f} times its memory when it left", flush=True)

    def install(self) -> None:
        follower, resident = self.cache.nodes[-1], self.memories[-1].now()
        with self.away(follower):
            self.stop(self.memories[-1])
            self.overwrite()
            # Valkey's primary counts its full syncs. A restarted kvserver counts from 0.
            installations = self.cache.installations() if isinstance(self.cache, Valkey) else 0
            self.cache.start_again(follower)
        with self.phase("install", is_steady=True):
            self.wait_installed(installations)
        self.tell_rise(resident)

    def held_install(self) -> None:
        assert isinstance(self.cache, Kvserver)
        follower, resident = self.cache.nodes[-1], self.memories[-1].now()
        installations = self.cache.installations()
        with self.away(follower):
            follower.process.send_signal(signal.SIGSTOP)
            self.overwrite()
            follower.process.send_signal(signal.SIGCONT)
            wait([follower], lambda: bool(follower.status()), "the follower answers again")
        with self.phase("held-install", is_steady=True):
            with self.cache.slow_backup(follower):
                self.wait_installed(installations)
                held = self.memories[-1].now()
            wait([follower], lambda: self.memories[-1].now() < held - self.data_mib / 2,
                 "the old data is freed")
        self.tell_rise(resident)

    def backup(self) -> None:
        with self.phase("backup", is_steady=True):
            self.cache.back_up()

    def slow_backup(self) -> None:
        assert isinstance(self.cache, Kvserver)
        with self.phase("slow-backup"), self.cache.slow_backup(self.cache.nodes[0]):
            self.writes.overwrite_all()

    def comparison(self) -> None:
        with self.phase("comparison", is_steady=True):
            self.cache.compare()

    def restart(self) -> None:
        node = self.cache.nodes[1]
        with self.phase("restart", is_steady=True), self.away(node):
            self.stop(self.memories[1])
            self.cache.start_again(node)
            self.cache.wait_ready(node)


def live(kind: type[Kvserver] | type[Valkey], program: str, values: str,
         options: argparse.Namespace) -> Result:
    print(f"{kind.__name__.lower()}, values {values}, limit {options.data} MiB", flush=True)
    sizes = MIXED if values == "mixed" else range(int(values), int(values) + 1)
    with kind.running(program, options.data) as cache:
        result = Life(cache, sizes, options).play(options.phases)
    print(f"  {result}", flush=True)
    return result


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kvserver", type=os.path.abspath)
    parser.add_argument("--valkey", type=os.path.abspath, metavar="DIRECTORY")
    parser.add_argument("--data", type=int, default=1024, metavar="MIB")
    parser.add_argument("--values", nargs="+", default=["100", "mixed", "16384"], metavar="BYTES",
                        help="one life for each; mixed values have 64 to 1,984 bytes")
    parser.add_argument("--key-bytes", type=int, default=11, help="at least 11")
    parser.add_argument("--phases", nargs="+", choices=USUAL_PHASES + FURTHER_PHASES,
                        default=USUAL_PHASES, metavar="PHASE")
    parser.add_argument("--rate", type=float, default=2,
                        help="in MB/s; a quarter of it for values below 256 bytes")
    parser.add_argument("--host", type=int, metavar="MIB",
                        help="exit with 1 if a peak of kvserver exceeds so much memory")
    options = parser.parse_args()
    if options.valkey and set(options.phases) & set(FURTHER_PHASES):
        parser.error(f"Valkey plays only {', '.join(USUAL_PHASES)}")
    if options.valkey:
        peers.require(f"{options.valkey}/valkey-server")
    return options


def main() -> None:
    options, lines, peaks = parse_options(), [], []
    for values in options.values:
        own = live(Kvserver, options.kvserver, values, options)
        line = f"values {values}: {own}; the peak is {own.peak_mib / options.data:.2f} of the limit"
        if options.host:
            line += f" and {own.peak_mib / options.host:.2f} of the host"
        if options.valkey:
            valkey = live(Valkey, options.valkey, values, options)
            line += f"\n  Valkey: {valkey}; ratio {own.keys_per_gib() / valkey.keys_per_gib():.2f}"
        lines.append(line)
        peaks.append(own.peak_mib)
    print("", *lines, sep="\n")
    if options.host and max(peaks) > options.host:
        sys.exit(f"a peak exceeds the host's {options.host} MiB")


if __name__ == "__main__":
    main()
