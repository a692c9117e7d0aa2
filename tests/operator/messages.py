"""What a node says: the level of its lines, the commands that it advises, and its fixed texts."""
import datetime
import pathlib
import re
import shlex
import shutil

from cases import ADMIN, expect_in, output_of, run, wait_logged, write
from rig.checks import PATIENCE, expect
from rig.node import Node, wait_ready, wait_voters
from rig.ports import take_ports
from rig.process import environment

ROOT = pathlib.Path(__file__).resolve().parents[2]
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
        is_stall = re.search("stood still|does not answer|no leader:|entries wait|log takes", text)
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
    pinned_elsewhere = {"is restoring its state": "replica/restoring_voter_test.cpp",
                        "this node's certificate": "http/https_test.cpp",
                        "in doubt": "node/offline_test.cpp",
                        "ignoring the connected node": "node/group_life_test.cpp",
                        "written by release aa8bf2e": "compat/converts.py",
                        "cannot convert": "compat/converts.py"}
    for text, test in pinned_elsewhere.items():
        expect(text in (ROOT / "tests" / test).read_text(), f"{test} no longer checks {text!r}")
    section = (ROOT / "docs/server/upgrading.md").read_text().split("### Fixed texts")[1]
    listed = set(re.findall(r"^\| `([^`]+)`", section.split("\n#")[0], re.M))
    expect(listed == {*pinned_here, *pinned_elsewhere}, f"the manual lists {listed}")


run(globals())
