"""Catches a log that names no client, gives secrets away or floods, and wrong process metrics."""
import contextlib
import re
import time

from cases import ADMIN, expect_in, run, wait_logged, write
from rig.checks import PATIENCE, expect
from rig.node import Node, bearer, wait_ready
from rig.ports import HOST

READER, REVOKED = "reader-0d4b8c2a61aa", "revoked-0d4b8c2a61"
BACKUP = f"/v1/snapshot?timeout={PATIENCE}s"


def start(node: Node, *flags: str) -> None:
    write(node, "tokens", f"# people\nadmin {ADMIN}\nread {READER} prefix=own/\n")
    wait_ready([node.start("--bootstrap", "--token-file=tokens", *flags)], PATIENCE)


def ask(node: Node, token: str | None, method: str, target: str, **headers: str) -> int:
    return node.ask(method, target, None, {**bearer(token), **headers}, PATIENCE).status


def test_the_log_names_who_was_refused_and_who_administered(node: Node) -> None:
    start(node, "--log-level=http=debug,info", "--io-threads=1")
    ask(node, REVOKED, "GET", "/v1/kv/hidden")
    ask(node, None, "GET", "/set?key=hidden&value=hidden")
    ask(node, READER, "GET", "/v1/kv/hidden")
    ask(node, READER, "GET", "/v1/snapshot")
    ask(node, None, "GET", "/v1/status", Host="hidden.example")
    ask(node, ADMIN, "GET", "/v1/snapshot?token=hidden")
    ask(node, ADMIN, "GET", BACKUP)
    ask(node, ADMIN, "DELETE", "/v1/cluster/members/9")
    ask(node, ADMIN, "DELETE", "/v1/kv?confirm=all")
    ask(node, ADMIN, "DELETE", "/v1/kv?prefix=hidden&confirm=all")
    node.stop()
    refused, admin = "warning http: refused request:", "info http: administrative request:"
    expect_in(node.logged(),
              f"{refused} GET /v1/kv/{{key}} from {HOST} with an unknown token: 401",
              f"{refused} GET /set from {HOST} without a token: 401",
              f"{refused} GET /v1/kv/{{key}} from {HOST} with the token of line 3: 403",
              f"{refused} GET /v1/snapshot from {HOST} with the token of line 3: 403",
              f"{refused} GET /v1/status from {HOST} without a token: 421",
              f"{admin} GET /v1/snapshot from {HOST} with the token of line 2: 200",
              f"{admin} DELETE /v1/cluster/members/9 from {HOST} with the token of line 2: ",
              f"{admin} DELETE /v1/kv (all keys) from {HOST} with the token of line 2: ",
              f"debug http: DELETE /v1/kv from {HOST} with the token of line 2: ")
    for secret in (ADMIN, READER, REVOKED, "hidden"):
        expect(secret not in node.logged(), f"the log has {secret}")


def test_a_flood_of_refusals_is_counted_and_hides_no_administrator(node: Node) -> None:
    start(node)
    began, sent = time.monotonic(), 0
    for token in (None, REVOKED):
        for method in ("GET", "HEAD"):
            for path in ("/v1/kv/a", "/get", "/v1/kv", "/v1/status", "/v1/cluster", "/metrics"):
                for _ in range(10):
                    expect(ask(node, token, method, path) == 401, f"{path} is not refused")
                    sent += 1
    ask(node, ADMIN, "GET", BACKUP)
    ask(node, ADMIN, "GET", "/v1/status")
    wait_logged(node, " more)")
    node.stop()
    lines = [line for line in node.logged().splitlines() if "refused request" in line]
    counts = (re.search(r"(\d+) (more|further)", line) for line in lines)
    expect(sum(int(count[1]) if count else 1 for count in counts) == sent, "refusals are lost")
    periods = 2 + int((time.monotonic() - began) / 10)
    expect(len(lines) <= 41 * periods, f"{len(lines)} lines in {periods} periods")
    expect_in(node.logged(), "administrative request: GET /v1/snapshot")
    expect(node.logged().count("token of line 2") == 1, "an ordinary request is logged")


def test_the_metrics_describe_the_process(node: Node) -> None:
    before = int(time.time()) - 1
    wait_ready([node.start("--bootstrap")], PATIENCE)

    def metrics() -> dict[str, float]:
        page = node.ask("GET", "/metrics").body.decode()
        return {name: float(value) for name, value in re.findall(r"\nprocess_(\S+) (\S+)", page)}

    first = metrics()
    with contextlib.ExitStack() as stack:
        for _ in range(50):
            connection = stack.enter_context(contextlib.closing(node.connect()))
            connection.request("GET", "/livez")
            connection.getresponse().read()
        then = metrics()
    expect(first["open_fds"] + 25 < then["open_fds"] < then["max_fds"], then)
    expect(before <= first["start_time_seconds"] == then["start_time_seconds"] <= time.time(), then)
    expect(0 < first["cpu_seconds_total"] <= then["cpu_seconds_total"], then)
    expect(1 << 20 < then["resident_memory_bytes"] < then["virtual_memory_bytes"], then)
    expect(then["threads"] > 1, then)


def test_the_journal_gets_priorities(node: Node) -> None:
    """systemd names the device and inode of the journal's stream, which is the log file here."""
    def lines_with(inode_offset: int, *flags: str) -> str:
        node.log.write_text("")
        stream = f"{node.log.stat().st_dev}:{node.log.stat().st_ino + inode_offset}"
        node.start("--bootstrap", "--token-file=absent", *flags, must_run=False,
                   JOURNAL_STREAM=stream, KVSERVER_SERVICE_HOST="kv").process.wait(PATIENCE)
        return node.logged()

    expect(re.fullmatch(r"<6>info server: .*\n<4>warning server: .*\n<3>error server: .*absent.*\n",
                        lines_with(0)), node.logged())
    expect_in(lines_with(0, "--log-format=json"), '\n<3>{"time":')
    expect(not re.search("^<", lines_with(1), re.M), "another stream gets the prefixes")


run(globals())
