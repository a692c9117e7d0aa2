"""What a node says: the level of its lines, the commands that it advises, and its fixed texts."""
import datetime
import json
import os
import pathlib
import re
import shlex
import shutil
import socket
import subprocess

from cases import ADMIN, expect_in, output_of, run, wait_logged, write
from rig.checks import PATIENCE, expect, wait_for
from rig.node import Node, wait_ready, wait_voters
from rig.ports import HOST, take_ports
from rig.process import environment

ROOT = pathlib.Path(__file__).resolve().parents[3]
PATIENT = f"--join-timeout={PATIENCE}s"


def another(one: Node, number: int) -> Node:
    return Node(one.binary, one.folder, number, take_ports(2)[0])


def members(*nodes: Node) -> str:
    return "--members=" + ",".join(f"{node.number}={node.raft}" for node in nodes)


def expect_no_warning(node: Node) -> None:
    """On a busy host, a node is right to warn of a stall, or of a wait of ten seconds."""
    lines = [line.split(" ", 2) for line in node.logged().splitlines()]
    times = [datetime.datetime.fromisoformat(line[0].rstrip("Z")) for line in lines]
    for time, (_, level, text) in zip(times, lines):
        is_late = (time - times[0]).total_seconds() >= 10
        is_stall = re.search("stood still|does not answer|no_leader:|entries wait|log takes", text)
        expect(level == "info" or is_stall or is_late, f"{node} warns: {text}")


def follow_advice(node: Node, member: Node) -> str:
    """Runs the first command in the node's last error, and returns it as it was printed."""
    command = re.search(r"keeps its files: ([^;]*)", node.last_words())[1]
    expect("kvctl" not in node.last_words().partition(command)[0], node.last_words())
    node.launch(shlex.split(command.replace("HOST:PORT", member.http)), env=environment())
    return command


def lose_disk(node: Node) -> None:
    node.stop(kill=True)
    shutil.rmtree(node.data)


def test_a_first_start_logs_no_warning(one: Node) -> None:
    _, two, three = nodes = [one, another(one, 2), another(one, 3)]
    for node in nodes:
        node.flags = ["--election-timeout=5s", "--keep-slow-leader", PATIENT]
    wait_logged(three.start(f"--join={one.http}"), "cannot join yet")
    wait_logged(one.start(members(one, two)), "waiting for node 2")
    two.start(members(one, two))
    wait_voters(nodes, PATIENCE)
    expect_in(one.logged(), " info raft: created group")
    for node in nodes:
        expect_no_warning(node)


def test_a_long_wait_becomes_a_warning(one: Node) -> None:
    absent, three = another(one, 2), another(one, 3)
    three.start(f"--join={absent.http}", PATIENT)
    wait_logged(one.start(members(one, absent), PATIENT), " warning raft: waiting for node 2")
    wait_logged(three, " warning server: cannot join yet")


def test_the_leader_reports_a_dead_member(one: Node) -> None:
    nodes = [one, another(one, 2), another(one, 3)]
    for node in nodes:
        node.flags = ["--election-timeout=5s", "--keep-slow-leader", PATIENT, members(*nodes)]
        node.start()
    wait_voters(nodes, PATIENCE)
    leader = nodes.pop(one.status()["leader"] - 1)
    dead = nodes[0]
    name = f"node {dead.status()['id']}"
    dead.stop(kill=True)
    wait_logged(leader, f"warning server: silent: {name} does not answer")
    dead.start()
    wait_logged(leader, f"resolved: {name} does not answer")


def test_the_advised_command_replaces_a_node(one: Node) -> None:
    _, two, three = nodes = [one, another(one, 2), another(one, 3)]
    write(one, "tokens", f"admin {ADMIN}\n")
    write(one, "first.conf", "bootstrap = true\n")
    for node in nodes:
        node.flags, node.token = ["--token-file=tokens", PATIENT], ADMIN
    wait_voters([node.start(members(*nodes)) for node in nodes], PATIENCE)
    for flags, needs_address in (([members(*nodes)], True),
                                 ([members(*nodes), "--join", three.http], True),
                                 (["--config=first.conf", "--bootstrap"], True),
                                 ([f"--join={two.http}", "--join-token-file=tokens"], False)):
        lose_disk(three)
        expect(three.exit_code_of_start(*flags) == 78, three.ending())
        if "second cluster" in three.last_words():  # The others were too slow to connect.
            lose_disk(three)
        expect(("HOST:PORT" in follow_advice(three, one)) == needs_address, three.last_words())
        wait_ready([three], PATIENCE)
        wait_voters(nodes, PATIENCE)

    for node in nodes:
        node.stop(kill=True)
    lose_disk(three)
    wait_ready([three.start("--bootstrap", must_run=False)], PATIENCE)
    one.start()
    two.start()
    expect(three.process.wait(PATIENCE) == 78, three.ending())
    expect_in(three.last_words(), "first move the files out of node-3")
    three.data.rename(three.folder / "moved")
    follow_advice(three, one)
    wait_voters(nodes, PATIENCE)


def test_advised_commands_quote_their_paths(one: Node) -> None:
    def advised(output: str, command: str) -> str:
        found = re.search(rf"{command} ('[^']*'|\\'|[^ ,;\n])+", output)
        expect(found, f"no {command} in: {output}")
        return found[0]

    def follow(command: str) -> None:
        subprocess.run(["sh", "-c", command], cwd=one.folder, check=True)

    name, tokens = "ann's $cache; x", "ann's tokens"
    data = one.folder / name
    data.mkdir(0o700)
    check = "--check-config", "--node=1", f"--data={name}", f"--token-file={tokens}"
    write(one, tokens, f"admin {ADMIN}\n")
    (one.folder / tokens).chmod(0o664)
    follow(advised(output_of(one, *check, code=2), "chmod 600"))
    (one.folder / tokens).chmod(0o604)
    follow(advised(output_of(one, *check), "chmod o-r"))
    expect("chmod" not in output_of(one, *check), "the advice has not helped")

    start = "--node=1", "--bootstrap", f"--data={name}", f"--http={one.http}", f"--raft={one.raft}"
    data.chmod(0o777)
    output = output_of(one, *start, code=77)
    follow(advised(output, "chmod o-w"))
    expect(shlex.split(advised(output, "such as"))[2:] == [f"--data={name}/kv"], output)
    wait_ready([one.launch([one.binary, *start], env=environment())], PATIENCE)
    one.stop()
    data.chmod(0o777)
    recover = "recover", f"--data={name}", "--keep=1", "--yes"
    follow(advised(one.command(*recover).stderr, "chmod 700"))
    expect(data.stat().st_mode & 0o777 == 0o700, "the advice has not helped")

    (data / "log").chmod(0)
    as_user = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] * (os.geteuid() == 0)
    one.launch([*as_user, one.binary, *start], must_run=False, env=environment())
    code = one.process.wait(PATIENCE)
    (data / "log").chmod(0o700)
    expect(code == 77, one.ending())
    expect(shlex.split(one.last_words().partition("run: ")[2])[3:] == [name], one.last_words())


def test_only_a_smaller_limit_warns_of_eviction(one: Node) -> None:
    def fill(name: str) -> None:
        puts = [{"op": "put", "key": f"{name}{at}", "value": "v" * 4000, "ttl": "14d"}
                for at in range(100)]
        expect(one.ask_when_calm("/v1/batch", json.dumps(puts)).status == 200, "a write fails")

    def run_with(kibibytes: int, *flags: str) -> None:
        one.stop()
        one.log.unlink(missing_ok=True)
        wait_ready([one.start("--bootstrap", f"--max-data={kibibytes}KiB", *flags)], PATIENCE)
        limit = kibibytes << 10
        wait_for([one], lambda: (status := one.status())["bytes_max"] == limit >= status["bytes"],
                 "the data fits", PATIENCE)

    def expect_warnings(count: int) -> None:
        """A key's expiry shows that the leader has looked at the data again."""
        expired = one.metric("kv_expired_total")
        one.ask_when_calm("/v1/kv/brief?op=incr&ttl=200ms")
        wait_for([one], lambda: one.metric("kv_expired_total") > expired, "it expires", PATIENCE)
        one.stop()
        warning = r" warning .* exceed --max-data=\w+, so keys with a ttl are evicted"
        expect(len(re.findall(warning, one.logged())) == count, one.logged())

    for store in ("memory", "rocksdb"):
        one.flags = [f"--store={store}"]
        run_with(1000)
        for name in "abc":
            fill(name)
        expect(one.metric("kv_evicted_total") > 0, "the cache is not full")
        (one.folder / "backup").write_bytes(one.ask("GET", "/v1/snapshot").body)
        expect_warnings(0)
        run_with(950)  # The excess is gone within milliseconds.
        expect_warnings(1)
        run_with(950)  # The log begins with the larger state.
        expect_warnings(0)
        shutil.rmtree(one.data)
        run_with(200, "--restore=backup")
        expect_warnings(1)
        shutil.rmtree(one.data)


def test_a_refusal_names_the_limit_that_applies(one: Node) -> None:
    def detail(method: str, target: str, body: object) -> str:
        return one.ask(method, target + "?timeout=1m", json.dumps(body)).json()["detail"]

    wait_ready([one.start("--bootstrap")], PATIENCE)
    many = [{"id": 1}] * 10_000
    refusal = detail("PUT", "/v1/cluster/members", many)
    expect(refusal == "the body has too many values: more than 1024", refusal)
    expect_in(detail("POST", "/v1/batch", many), "at most 128 operations")
    puts = [{"op": "put", "key": key, "value": "v" * 1_000_000} for key in "abcde"]
    expect_in(detail("POST", "/v1/batch", puts), "at most about 4MiB")
    with socket.create_connection((HOST, one.port), PATIENCE) as client:
        client.sendall(b"PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n"
                       b"\r\n0\r\nT: " + b"x" * 5000)
        expect_in(client.makefile().read(), " 400 ", "trailers each have at most 4KiB")


def test_a_wrong_file_is_described_in_plain_words(one: Node) -> None:
    def expect_refused(*words: str) -> None:
        expect(one.exit_code_of_start() != 0, one.ending())
        expect_in(one.last_words(), *words)

    output_of(one, "certificates", HOST)
    expect_in(output_of(one, "--check-config", "--node=1", "--tls-cert=node-1.pem",
                        "--tls-key=node-1.key", "--tls-ca=node-1.key", code=2),
              "cannot use the CA 'node-1.key'")
    wait_ready([one.start("--bootstrap")], PATIENCE)
    (one.folder / "backup").write_bytes(one.ask("GET", "/v1/snapshot").body)
    lose_disk(one)
    wait_ready([one.start("--bootstrap", "--restore=backup")], PATIENCE)
    one.stop()
    old = (one.data / "identity").read_bytes()
    for _ in range(2):
        wait_ready([one.start()], PATIENCE)
        status = one.status()
        one.stop()
    (snapshot,) = one.data.glob("snapshots/*.snap")
    snapshot.rename(snapshot.with_name(
        f"snapshot-{0:020}-{status['applied']:020}-{status['term']:020}.snap"))
    expect_refused("its content ends at entry ", "does not match its name")
    (one.data / "identity").write_bytes(old)
    expect_refused("the file `identity` is older than the log; restore")
    shutil.rmtree(one.data / "log")
    expect_refused("is missing, although this node has run before")


def test_a_copy_of_a_running_node_is_told_so(one: Node) -> None:
    two, copy = another(one, 2), Node(one.binary, one.folder / "copy", 2, take_ports(2)[0])
    wait_ready([node.start(members(one, two)) for node in (one, two)], PATIENCE)
    two.stop()
    shutil.copytree(two.data, copy.data)
    wait_ready([two.start()], PATIENCE)
    wait_logged(copy.start(), f"another process is already node 2, whose address is {two.raft}")


def test_the_fixed_texts_are_said_and_listed(one: Node) -> None:
    """Released programs and the manual's steps search for these texts, so never change one."""
    wait_ready([one.start("--bootstrap")], PATIENCE)
    miss = one.ask("GET", "/v1/kv/absent?consistency=stale").json()
    expect(miss["detail"] == "no such key", miss)
    expect(one.ask("GET", "/absent").json()["detail"].startswith("no such route"), "a wrong path")
    expect(one.ask("GET", "/version").body.startswith(b"kvserver "), "the version")
    two = another(one, 2)
    two.exit_code_of_start(members(one, two))
    expect_in(two.last_words(), "node 1 already belongs to cluster ")
    one.stop()
    expect_in(output_of(one, "inspect", one.name), "  last entry: term ")

    pinned_here = {"no such key", "no such route", "kvserver", "already belongs to cluster",
                   "last entry"}
    pinned_elsewhere = {"is restoring its state": "libraft/replica/restoring_voter_test.cpp",
                        "no new voter could succeed the leader": "libraft/core/scenarios_links.cpp",
                        "this node's certificate": "kvserver/http/https_test.cpp",
                        "in doubt": "libraft/node/offline_test.cpp",
                        "ignoring the connected node": "libraft/node/group_life_test.cpp",
                        "written by release aa8bf2e": "release/compat/converts.py",
                        "cannot convert": "release/compat/converts.py"}
    for text, test in pinned_elsewhere.items():
        expect(text in (ROOT / "tests" / test).read_text(), f"{test} no longer checks {text!r}")
    section = (ROOT / "docs/server/upgrading.md").read_text().split("### Fixed texts")[1]
    listed = set(re.findall(r"^\| `([^`]+)`", section.split("\n#")[0], re.M))
    expect(listed == {*pinned_here, *pinned_elsewhere}, f"the manual lists {listed}")


run(globals())
