"""Loads one node of a cluster with wrk, and tells what a request costs its nodes."""
import contextlib
import dataclasses
import re
import subprocess
from collections import defaultdict
from pathlib import Path

from loaded import LoadedCluster
from rig.node import Node

Costs = dict[str, float]

# The requests are made beforehand, so that wrk takes little of the processor.
SCRIPT = """
local all, at = {{}}, 0
local function make(key, value)
  if {batch} == 0 then
    return wrk.format('{method}', '/v1/kv/{prefix}' .. key % {keys}, nil, value)
  end
  local puts = {{}}
  for each = key * {batch}, (key + 1) * {batch} - 1 do
    puts[#puts + 1] = '{{"op":"put","key":"{prefix}' .. each % {keys} ..
      '","value":"' .. value .. '"}}'
  end
  return wrk.format('{method}', '/v1/batch', nil, '[' .. table.concat(puts, ',') .. ']')
end
init = function()
  for first = 0, {keys} - 1, {depth} do
    local some = {{}}
    for key = first, first + {depth} - 1 do
      some[#some + 1] = make(key, {body})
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


class MeasuredCluster(LoadedCluster):
    def used(self, node: Node) -> Costs:
        """What a node has used so far. Its first thread runs the strand."""
        pid = node.process.pid
        used: Costs = defaultdict(float)
        for task in Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(OSError):
                nanoseconds, _, runs = map(int, (task / "schedstat").read_text().split())
                used["cpu_us"] += nanoseconds / 1000
                used["strand_us"] += nanoseconds / 1000 if task.name == str(pid) else 0
                used["switches"] += runs
        used["faults"] = int(Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[7])
        used["disk_bytes"] = number_in(Path(f"/proc/{pid}/io").read_text(), r"\nwrite_bytes: (\d+)")
        return used

    def measure(self, method: str, connections: int, *, seconds: int = 2, value_bytes: int = 128,
                keys: int = 1000, depth: int = 1, batch: int = 0, key_prefix: str = "k",
                on_follower: bool = False) -> Result:
        """Sends `depth` requests at a time on each connection. A GET needs an earlier PUT, and a
        POST is a batch of `batch` writes."""
        leader = self.leader()
        target = self.nodes[leader.number % len(self.nodes)] if on_follower else leader
        scheme = "https" if any(flag.startswith("--tls-cert") for flag in self.flags) else "http"
        body = f"string.rep('v', {value_bytes})" if method != "GET" else "nil"
        script = Path(self.folder, "load.lua")
        script.write_text(SCRIPT.format(method=method, keys=keys, depth=depth, body=body,
                                        batch=batch, prefix=key_prefix))
        token = ["-H", f"Authorization: Bearer {self.token}"] if self.token else []
        before = {node: self.used(node) for node in self.nodes}
        report = subprocess.check_output(["wrk", "-t1", f"-c{connections}", f"-d{seconds}s", "-s",
                                          str(script), *token, f"{scheme}://{target.http}"],
                                         text=True)
        after = {node: self.used(node) for node in self.nodes}
        count = number_in(report, r"(\d+) requests in")
        if not count or "Non-2xx" in report or self.leader() is not leader:
            raise SystemExit("requests have failed, or the leader has changed:\n" + report)

        def per_request(*nodes: Node) -> Costs:
            return {name: sum(after[node][name] - before[node][name] for node in nodes) / count
                    for name in after[target]}

        return Result(number_in(report, r"Requests/sec: +([\d.]+)"),
                      number_in(report, r"median (\S+)") / 1000,
                      per_request(target), per_request(*self.nodes))


def reported(name: str, result: Result) -> Result:
    print(f"{name}: {result}", flush=True)
    return result
