"""Loads one node of a cluster with wrk, and tells what a request costs its nodes.

With COUNT_SO=PATH, the library built from count.c, the costs include allocations, system calls and
Raft frames.
"""
import contextlib
import dataclasses
import os
import re
import ssl
import struct
import subprocess
import tempfile
import urllib.request
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from cluster import Cluster

Costs = dict[str, float]

# The columns of count.c, in its order.
COUNTED = ("mallocs malloc_bytes sends sent_bytes receives empty_receives polls syncs appends "
           "accepts heartbeats heartbeat_replies other_frames").split()
COLUMNS, ROWS = 32, 64

# The requests are made beforehand, so that wrk takes little of the processor.
SCRIPT = """
local all, at = {{}}, 0
init = function()
  for first = 0, {keys} - 1, {depth} do
    local some = {{}}
    for key = first, first + {depth} - 1 do
      some[#some + 1] = wrk.format('{method}', '/v1/kv/k' .. key % {keys}, nil, {body})
    end
    all[#all + 1] = table.concat(some)
  end
end
request = function() at = at % #all + 1 return all[at] end
done = function(_, latency) print('median ' .. latency:percentile(50)) end
"""


@dataclasses.dataclass
class Result:
    rate: float
    median_ms: float
    loaded: Costs  # Per request, of the node that wrk asks.
    total: Costs  # Per request, of all nodes.

    def __str__(self) -> str:
        return (f"{self.rate:,.0f}/s, median {self.median_ms:.2f} ms\n"
                f"  this node: {shown(self.loaded)}\n  all nodes: {shown(self.total)}")


def shown(costs: Costs) -> str:
    return " ".join(f"{name}={value:.{0 if value >= 100 else 1 if value >= 1 else 3}f}"
                    for name, value in costs.items() if value >= 0.0005)


def number_in(text: str, pattern: str) -> float:
    found = re.search(pattern, text)
    if not found:
        raise SystemExit(f"there is no {pattern} in:\n{text}")
    return float(found[1])


class MeasuredCluster(Cluster):
    """`in_front` maps a node's Raft port to the port that the others are to dial."""

    def __init__(self, binary: str, folder: str, nodes: int, flags: Sequence[str], tls: bool,
                 in_front: Callable[[int], int] | None) -> None:
        self.in_front = in_front
        self.trust: ssl.SSLContext | None = None
        if library := os.environ.get("COUNT_SO"):
            self.environment = {**os.environ, "LD_PRELOAD": library, "COUNTS": folder}
        super().__init__(binary, folder, nodes, [*flags, *(self.certify(folder) if tls else ())])

    def certify(self, folder: str) -> list[str]:
        certificate, key = f"{folder}/node.pem", f"{folder}/node.key"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:P-256", "-nodes", "-days", "2", "-subj", "/CN=bench",
                        "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out",
                        certificate], check=True, capture_output=True)
        self.trust = ssl.create_default_context(cafile=certificate)
        return [f"--tls-cert={certificate}", f"--tls-key={key}", f"--tls-ca={certificate}"]

    def start(self, node: int, *begin: str) -> None:
        if self.in_front:
            begin += (f"--advertise-raft=127.0.0.1:{self.in_front(self.raft[node])}",)
        super().start(node, *begin)

    def url(self, node: int) -> str:
        return f"{'https' if self.trust else 'http'}://127.0.0.1:{self.http[node]}"

    def get(self, node: int, path: str) -> bytes:
        with urllib.request.urlopen(self.url(node) + path, timeout=5, context=self.trust) as reply:
            return bytes(reply.read())

    def used(self, node: int) -> Costs:
        """What a node has used so far. Its first thread runs the strand."""
        pid = self.processes[node].pid
        used: Costs = defaultdict(float)
        for task in Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(OSError):
                nanoseconds, _, runs = map(int, (task / "schedstat").read_text().split())
                used["cpu_us"] += nanoseconds / 1000
                used["strand_us"] += nanoseconds / 1000 if task.name == str(pid) else 0
                used["switches"] += runs
        used["faults"] = int(Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[7])
        used["disk_bytes"] = number_in(Path(f"/proc/{pid}/io").read_text(), r"\nwrite_bytes: (\d+)")
        with contextlib.suppress(FileNotFoundError):
            counts = Path(self.folder, f"{pid}.counts").read_bytes()
            table = struct.unpack(f"{ROWS * COLUMNS}Q", counts)
            used.update({name: sum(table[at::COLUMNS]) for at, name in enumerate(COUNTED)})
        return used

    def measure(self, method: str, connections: int, *, seconds: int = 2, value_bytes: int = 128,
                keys: int = 1000, depth: int = 1, on_follower: bool = False) -> Result:
        """Sends `depth` requests at a time on each connection. A GET needs an earlier PUT."""
        leader = self.state()["leader"]
        target = leader % len(self.processes) + 1 if on_follower else leader
        body = f"string.rep('v', {value_bytes})" if method == "PUT" else "nil"
        script = Path(self.folder, "load.lua")
        script.write_text(SCRIPT.format(method=method, keys=keys, depth=depth, body=body))
        before = {node: self.used(node) for node in self.processes}
        report = subprocess.check_output(["wrk", "-t1", f"-c{connections}", f"-d{seconds}s", "-s",
                                          str(script), self.url(target)], text=True)
        after = {node: self.used(node) for node in self.processes}
        count = number_in(report, r"(\d+) requests in")
        if not count or "Non-2xx" in report or self.state()["leader"] != leader:
            raise SystemExit("requests have failed, or the leader has changed:\n" + report)

        def per_request(*nodes: int) -> Costs:
            return {name: sum(after[node][name] - before[node][name] for node in nodes) / count
                    for name in after[target]}

        return Result(number_in(report, r"Requests/sec: +([\d.]+)"),
                      number_in(report, r"median (\S+)") / 1000,
                      per_request(target), per_request(*self.processes))


@contextlib.contextmanager
def measured_cluster(binary: str, *, nodes: int = 3, flags: Sequence[str] = (), tls: bool = False,
                     in_front: Callable[[int], int] | None = None) -> Iterator[MeasuredCluster]:
    with tempfile.TemporaryDirectory() as folder:
        with MeasuredCluster(binary, folder, nodes, flags, tls, in_front) as cluster:
            yield cluster


def reported(name: str, result: Result) -> Result:
    print(f"{name}: {result}", flush=True)
    return result
