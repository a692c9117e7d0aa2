"""promtool judges the alerting rules, and the configuration in the manual."""
import json
import pathlib
import re
import shutil
import subprocess
import sys

from rig.checks import expect, run_cases, skip
from rig.process import scratch

REPOSITORY = pathlib.Path(__file__).resolve().parents[3]
RULES = REPOSITORY / "kvserver/ops/alerts.yaml"
MANUAL = (REPOSITORY / "docs/server/monitoring.md").read_text()
(EXAMPLE,) = re.findall(r"```yaml\n(.*?)```", MANUAL, re.S)

# Half an hour, with a sample each minute. "2+6x30" is 2, and then 30 steps of 6.
HEALTHY = {"up": "1+0x30", "raft_term": "2+0x30", "kv_disk_free_bytes": f"{2 << 30}+0x30"}
STORIES = [
    ("a healthy node", {}, None),
    ("a disk fills", {"kv_disk_free_bytes": f"{1200 << 20}-{30 << 20}x30"}, "KvserverDiskFills"),
    ("a snapshot takes space", {"kv_disk_free_bytes": f"{1 << 29}+0x5 {2 << 30}+0x24"}, None),
    ("snapshots keep failing", {"raft_snapshot_failing": "1+0x30"}, "KvserverSnapshotsFail"),
    ("one snapshot fails", {"raft_snapshot_failing": "0 1 0+0x28"}, None),
    ("an election every 10 s", {"raft_term": "2+6x30"}, "KvserverManyElections"),
    ("a rolling restart of five nodes", {"raft_term": "2+1x5 7+0x24"}, None),
    ("a restore", {"raft_term": "2+0x5 220000000+0x24"}, None),
    ("all targets are gone", {"up": "1+0x10 stale"}, "KvserverNoTargets"),
    ("the only pod is recreated", {"up": "1+0x10 stale _ 1+0x17"}, None),
]


def promtool(folder: pathlib.Path, command: str, text: str) -> None:
    (folder / "input").write_text(text)
    subprocess.run(["promtool", *command.split(), "input"], cwd=folder, check=True)


def each_trouble_raises_its_alert(folder: pathlib.Path) -> None:
    tests = []
    for story, changed, alert in STORIES:
        series = [{"series": name + '{job="kvserver",instance="one"}', "values": values}
                  for name, values in (HEALTHY | changed).items()]
        wanted = [{"labels": f'{{alertname="{alert}"}}', "value": 1}] if alert else []
        fired = {"expr": 'max by (alertname) (max_over_time(ALERTS{alertstate="firing"}[30m]))',
                 "eval_time": "30m", "exp_samples": wanted}
        tests.append({"name": story, "interval": "1m", "input_series": series,
                      "promql_expr_test": [fired]})
    promtool(folder, "test rules", json.dumps({"rule_files": [str(RULES)], "tests": tests}))


def each_rule_has_a_severity(_: pathlib.Path) -> None:
    rules = RULES.read_text().split("- alert: ")[1:]
    lacking = [rule.split()[0] for rule in rules
               if not re.search("labels: {severity: (critical|warning)}", rule)]
    expect(rules and not lacking, f"no severity: {lacking}")


def the_example_scrapes_often_enough_for_grafana(folder: pathlib.Path) -> None:
    """Grafana's $__rate_interval is one minute, and a rate needs two samples in it."""
    promtool(folder, "check config --syntax-only", EXAMPLE)
    given = re.search(r"scrape_interval: (\w+)", EXAMPLE)
    test = {"interval": given[1] if given else "1m",
            "input_series": [{"series": "hits", "values": "0+1x100"}],
            "promql_expr_test": [{"expr": "absent(rate(hits[1m]))", "eval_time": "5m7s"}]}
    promtool(folder, "test rules", json.dumps({"tests": [test]}))


if not shutil.which("promtool"):
    sys.exit(skip("promtool is missing"))
with scratch() as temporary:
    sys.exit(run_cases([each_trouble_raises_its_alert, each_rule_has_a_severity,
                        the_example_scrapes_often_enough_for_grafana], temporary))
