#!/usr/bin/env python3
"""commands.py KVSERVER KVCTL: runs every command of kvctl against nodes with TLS and tokens."""
from __future__ import annotations

import base64
import json
import os
import pathlib
import re
import signal
import subprocess
import sys

from kvctl import Kvctl, fake_node, same
from rig.checks import PATIENCE, expect
from rig.cluster import Cluster
from rig.node import Node, path_of, wait_voters
from rig.ports import HOST, take_ports
from rig.process import scratch
from rig.tls import tls_flags

ROOT = pathlib.Path(__file__).resolve().parents[3]
ADMIN, SHOP = "9d1c5e0b7a3f4862c1d0", "5f1c9a7e3b6d2840a7e9"
ALL_BYTES = bytes(range(256))
HEALTHY = f"status --wait={PATIENCE}"


def matches(text: bytes, pattern: str) -> None:
    expect(re.fullmatch(pattern, text.decode(), re.S), f"{text!r} does not match {pattern!r}")


def urls(nodes: list[Node]) -> str:
    return ",".join(node.http for node in nodes)


def ttl(kvctl: Kvctl, cluster: Cluster, key: str) -> float:
    kvctl("get", key)
    return float(cluster.leader().ask("GET", path_of(key)).headers.get("X-KV-TTL", 0))


def members(kvctl: Kvctl) -> dict[int, str]:
    """The roles after a linearizable read, which brings the node up to date."""
    kvctl("list none/")
    return {each["id"]: each["role"] for each in kvctl.json("members")[0]["members"]}


def await_verdict(kvctl: Kvctl, cluster: Cluster, pattern: str, flags: str = "") -> None:
    def is_said() -> bool:
        code, output, _ = kvctl.run(f"status {flags}")
        return code == 8 and bool(re.match(f"unhealthy: {pattern}\n", output.decode()))

    cluster.wait(is_said, f"status says {pattern}")


def mistakes_are_refused_before_any_request(kvctl: Kvctl, cluster: Cluster) -> None:
    for words, line in [
            ("no command", "fetch a"), ("usage: kvctl get KEY", "get"), ("usage", "get a b"),
            ("usage", "members remove"), ("--colour", "get a --colour"), ("two hyphens", "list -x"),
            ("no option --ttl", "get a --ttl=1"), ("twice", "put a b --ttl=1 --ttl=2"),
            ("a duration", "put a b --ttl=soon"), ("a whole number", "put a b --cas=-1"),
            ("--ttl", "put a b --ttl="), ("1 or more", "watch --count=0"),
            ("one key", "delete a --prefix --cas=1"), ("a whole number", "transfer two"),
            ("another id", "members replace 1 1 a:1 a:2"), ("no --json", "backup - --json"),
            ("absent.pem", "get a --ca=absent.pem"), ("token alone", "get a --token-file=node.pem"),
            ("either VALUE or --from", "put a b --from=-"), ("no value", "get a --json=1")]:
        kvctl.fails(2, words, f"{line} --urls={HOST}:1 --patience=0")
    with (kvctl.folder / "huge").open("wb") as sparse:
        sparse.truncate(8 << 30)
    for file in ("huge", "/dev/zero"):
        kvctl.fails(2, "is too large for a token", f"get a --token-file={file}")
    (kvctl.folder / "huge").unlink()
    kvctl.fails(2, "is not a URL", "get a --urls=ftp://host")
    kvctl.fails(2, "the key is empty", "delete --prefix", "")
    same(kvctl.run("")[0], 2)
    same([kvctl("help"), kvctl("get -h")], [kvctl("--help"), kvctl("help get")])
    matches(kvctl("version"), r"kvctl \d+\.\d+\.\d+\n")


def values_pass_through_pipes_unchanged(kvctl: Kvctl, cluster: Cluster) -> None:
    for value in (b"line\n\n", ALL_BYTES * 1000):
        (kvctl.folder / "value").write_bytes(value)
        for line in ("put pipe", "put pipe --from -", "put pipe --from=value"):
            kvctl("delete pipe")
            same([kvctl(line, data=value), kvctl("get pipe")], [b"", value])
    kvctl("put", "--", b"-a b/\xff?#", "--json")
    same(kvctl("get --stale", "--", b"-a b/\xff?#"), b"--json")
    kvctl.fails(1, "there is no key none", "get none")
    kvctl.fails(7, "too_large", "put large", data=b"x" * (2 << 20))
    kvctl.fails(7, "4 MiB", "put large", data=b"x" * ((4 << 20) + 1))
    with open("/dev/full", "wb") as full:
        kvctl.fails(9, "No space left", "get pipe", stdout=full)


def put_does_not_lose_a_value_in_silence(kvctl: Kvctl, cluster: Cluster) -> None:
    kvctl("put config good")
    for words, source in (("is empty", "-"), ("is empty", "/dev/null"), ("No such file", "absent"),
                          ("Is a directory", ".")):
        kvctl.fails(9, words, f"put config --from={source}")
    same(kvctl("get config"), b"good")
    for line, data, stored in (("put config", b"", b""), ("put config -", b"new", b"-")):
        code, output, errors = kvctl.run(line, data=data)
        same([code, output, kvctl("get config")], [0, b"", stored])
        matches(errors, r"kvctl: warning: [^\n]*--from=-[^\n]*\n")
    for value in ("", "---\nname: ann", "-----BEGIN KEY-----"):
        same([kvctl("put config", value), kvctl("get config")], [b"", value.encode()])


def no_error_prints_a_secret(kvctl: Kvctl, cluster: Cluster) -> None:
    for line in ("put a -hush", "put a --hush", "put a ---hush", "put a b hush", "put a --ttl hush",
                 "put a --cas hush", "put a --from hush", "put a --json=hush", "get a -thush",
                 "get a --token=hush", "get a --token hush", "get a --password=hush",
                 "get a --token-file=hush", "get a --cert=node.pem --key=hush", "get a --cert=hush",
                 "get a --urls=https://host/?token=hush", "get a --urls=https://ann:hush@host"):
        code, output, errors = kvctl.run(line)
        expect(code != 0 and errors and b"hush" not in output + errors, f"{line}: {errors!r}")
    kvctl.fails(2, 'no command "put ..."', "", "put a hush")


def a_terminal_gets_no_control_characters(kvctl: Kvctl, cluster: Cluster) -> None:
    key, value = "term/\x1b[2J", "Köln\t\x1b]0;x\x07\r\n\u009b\u202e".encode() + b"\xff"
    (put,) = kvctl.json("put", key, value)
    rest = r"\xc2\x9b\xe2\x80\xae\xff"
    same(kvctl.on_terminal("get", key).decode(), f"Köln\t\\x1b]0;x\\x07\\x0d\n{rest}\n")
    cells = [r"term/\x1b[2J", r"Köln\t\x1b]0;x\x07\x0d\n" + rest]
    same(kvctl.on_terminal("list term/").decode().split()[3::2], cells)
    same(kvctl.on_terminal(f"watch term/ --from={put['index']} --count=1").decode().split()[2:],
         cells)
    same(kvctl.on_terminal("get", key + "?"), b"kvctl: there is no key term/\\x1b[2J?\n")
    kvctl("put term/json", "\x7f\u009b")
    expect(b'"\\u007f\\u009b"' in kvctl.on_terminal("get term/json --json"), "JSON has controls")
    expect(b"needs a pipe" in kvctl.on_terminal("backup -"), "a backup goes to the terminal")


def writes_take_conditions_and_lifetimes(kvctl: Kvctl, cluster: Cluster) -> None:
    (first,) = kvctl.json("put lock ann --cas=0 --ttl=1h")
    index = first["index"]
    same(first, {"index": index, "created": True})
    (entry,) = kvctl.json("get lock")
    expect(0 < entry.pop("ttl", 0) <= 3600, "get shows no time to live")
    same(entry, {"key": "lock", "value": "ann", "index": index, "pin": True})
    expect(0 < ttl(kvctl, cluster, "lock") <= 3600, "put sets no time to live")
    same(kvctl.json("touch lock 2d"), [{"touched": 1}])
    expect(ttl(kvctl, cluster, "lock") > 86400, "touch sets no time to live")
    same([kvctl("touch lock 0"), ttl(kvctl, cluster, "lock")], [b"", 0])
    del entry["pin"]  # A key that lives for days is no lock.
    same(kvctl.json("get lock"), [entry])
    kvctl.fails(1, "there is no key none", "get none --json")
    kvctl.fails(3, f"last changed at index {index} (not applied)", "put lock bob --cas=0")
    kvctl.fails(3, "(not applied)", f"delete lock --cas={index - 1}")
    kvctl.fails(3, "no whole number", "incr lock")
    same([kvctl.json(f"delete lock --cas={index}"), kvctl.json("delete lock")],
         [[{"deleted": 1}], [{"deleted": 0}]])
    same(kvctl("delete lock"), b"")
    kvctl.fails(1, "there is no key lock", "touch lock 1h")
    same([kvctl("incr n --ttl=1h"), kvctl("incr n -5"), kvctl.json("incr n 10")],
         [b"1\n", b"-4\n", [{"value": 6}]])
    expect(ttl(kvctl, cluster, "n") > 0, "incr sets no time to live")
    kvctl.fails(2, "by is a whole number", "incr n 1&ttl=1")


def lists_have_all_keys(kvctl: Kvctl, cluster: Cluster) -> None:
    first, second = (kvctl.json("put", *pair)[0]["index"]
                     for pair in (("few/ä", "two words"), (b"few/\xfflong", b"\xfe")))
    same(kvctl("list few/").decode().splitlines(),
         ["KEY           INDEX  VALUE", f"few/ä         {first:<5}  two words",
          f"few/\\xfflong  {second:<5}  \\xfe"])
    same(kvctl.json("list few/")[1], {"key_base64": base64.b64encode(b"few/\xfflong").decode(),
                                      "value_base64": "/g==", "index": second})
    short = kvctl.json("list few/ --keys")[0]
    expect(short.pop("size") > len("two words"), "the size is less than the value's")
    same(short, {"key": "few/ä"})
    same(kvctl("import", data=kvctl("list few/ --json")), b"2\n")
    keys = [f"many/{number:02}" for number in range(12)]
    for key in keys:
        kvctl("put", key, data=b"v" * 200_000)  # A page has about 1 MiB.
    same(kvctl("list many/").decode().split()[3::3], keys)
    same(kvctl("list many/ --keys").decode().split(), keys)
    same([kvctl("delete many/0 --prefix"), kvctl.json("delete many/ --prefix")[0]["deleted"]],
         [b"10\n", 2])
    same(kvctl("list many/ --keys"), b"")


def tokens_and_certificates_are_checked(kvctl: Kvctl, cluster: Cluster) -> None:
    (kvctl.folder / "shop").write_text(SHOP + "\n")
    kvctl("put shop/a 1 --token-file=shop")
    for line in ("put other 1", "backup denied", "transfer"):
        kvctl.fails(6, "forbidden", f"{line} --token-file=shop")
    for line in ("get a", "status"):
        kvctl.fails(6, "KV_TOKEN", line, env={**kvctl.variables, "KV_TOKEN": ""})
    no_token = {**kvctl.variables, "KV_TOKEN": ""}
    kvctl("put other 1", env={**no_token, "KV_TOKEN_FILE": "tokens"})
    kvctl(f"{HEALTHY} --token-file=/dev/stdin", data=ADMIN.encode(), env=no_token)
    (kvctl.folder / "other").mkdir()
    tls_flags(kvctl.folder / "other")
    kvctl.fails(4, "certificate is not trusted", "get a --ca=other/node.pem")
    for line in ("get a", "put a 1", "delete a"):
        kvctl.fails(7, "no such route", f"{line} --urls={cluster.nodes[0].http}/wrong")


def errors_say_whether_a_write_was_applied(kvctl: Kvctl, cluster: Cluster) -> None:
    (unused,) = take_ports(1)
    kvctl.fails(4, "refused (not applied)", f"put a 1 --patience=0 --urls={HOST}:{unused}")
    with fake_node(b"") as flags:
        kvctl.fails(5, "(it may have been applied)", f"put a 1 {flags}")
    with fake_node(b"HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\n<html>") as flags:
        kvctl.fails(7, "unexpected answer", f"members {flags}")


def only_a_whole_backup_replaces_the_last(kvctl: Kvctl, cluster: Cluster) -> None:
    kvctl("put saved the-right-value")
    backup = kvctl.folder / "backups" / "last"
    backup.parent.mkdir()
    matches(kvctl.on_terminal("backup backups/last"),
            r"\r\x1b\[Kreceived .*\r\x1b\[Ksaved and verified backups/last, \d+\.\d KiB\n")
    same(kvctl.json("backup backups/last --stale"),
         [{"bytes": backup.stat().st_size, "file": "backups/last"}])
    same(backup.stat().st_mode & 0o777, 0o600)
    (kvctl.folder / "backup").write_bytes(kvctl("backup -"))
    for name in ("backup", backup):
        same(cluster.nodes[0].command("inspect", f"--data={name}").returncode, 0)
    good = backup.read_bytes()
    head = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n"
    for body in (good.replace(b"right", b"wrong"), good[:-1], b"RAFT", b""):
        with fake_node(head % len(body) + body) as flags:
            kvctl.fails(9, "corrupt", f"backup backups/last {flags}")
    with fake_node(head % len(good) + good[:100]) as flags:
        kvctl.fails(4, "the connection closed", f"backup backups/last {flags}")
    with fake_node(head % len(good) + good[:100], stalls=True) as flags:
        process = kvctl.start(f"backup backups/last {flags}")
        cluster.wait(lambda: any(each.stat().st_size for each in backup.parent.glob("last.*")),
                     "the download begins")
        process.terminate()
        same(process.wait(PATIENCE), -signal.SIGTERM)
    same([list(backup.parent.iterdir()), backup.read_bytes()], [[backup], good])
    kvctl.fails(9, "No such file", "backup absent/last")
    kvctl.fails(9, "not a regular file", "backup backups")


def sigterm_ends_process_1_of_a_container(kvctl: Kvctl, cluster: Cluster) -> None:
    def terminate(unshare: subprocess.Popen[bytes]) -> None:
        child = pathlib.Path(f"/proc/{unshare.pid}/task/{unshare.pid}/children").read_text()
        os.kill(int(child), signal.SIGTERM)
        same(unshare.wait(PATIENCE), 128 + signal.SIGTERM)

    launcher = "unshare --map-root-user --pid --kill-child"
    event = b'{"event":"put","id":1,"index":1,"key":"a","value":"b"}\n'
    answer = b"HTTP/1.1 200 OK\r\nX-KV-Watch-From: 1\r\nContent-Length: 999\r\n\r\n" + event
    with fake_node(answer, stalls=True) as flags:
        watch = kvctl.start(f"watch a {flags}", launcher=launcher)
        expect(watch.stdout.readline(), "the watch prints no event")
        terminate(watch)
    with fake_node(answer, stalls=True) as flags:
        backup = kvctl.start(f"backup ended {flags}", launcher=launcher)
        cluster.wait(lambda: any(each.stat().st_size for each in kvctl.folder.glob("ended.*")),
                     "the download begins")
        terminate(backup)
    same(list(kvctl.folder.glob("ended*")), [])


def a_healthy_cluster_is_shown_and_led(kvctl: Kvctl, cluster: Cluster) -> None:
    matches(kvctl(HEALTHY),
            r"healthy: 3 members, node \d leads, cluster version \d+\n\n"
            r"NODE +ROLE +HEALTH +HTTP +APPLIED +KEYS +DATA +VERSION\n"
            r"(\d +(leader|voter) +ok +\S+ +\d+ +\d+ +[\d.]+ KiB +[\d.]+\n){3}"
            r"\n(warning: node \d: its certificate expires in 29 days; run kvserver certificates "
            r"--renew[^\n]*\n){3}")
    (status,) = kvctl.json(HEALTHY)
    same([status["healthy"], status["problems"]], [True, []])
    same([each["status"]["id"] for each in status["nodes"]], [1, 2, 3])
    same([line.split()[3:] for line in kvctl("members").decode().splitlines()],
         [["RAFT", "HTTP"], *([node.raft, node.http] for node in cluster.nodes)])
    successor = cluster.others(cluster.leader())[0]
    same(kvctl(f"transfer {successor.number}"), b"node %d leads\n" % successor.number)
    same(cluster.leader(), successor)
    kvctl(HEALTHY)
    (moved,) = kvctl.json("transfer")
    expect(successor.number != moved["leader"] == cluster.leader().number, f"it says {moved}")
    kvctl.fails(1, "node 9 is no member", "transfer 9")
    matches(kvctl("compare"), r"equal at index \d+\n")
    kvctl.fails(7, "no split", "trust 1")


def the_status_warns_of_what_stops_a_node_later(kvctl: Kvctl, cluster: Cluster) -> None:
    folder = kvctl.folder / "single"
    folder.mkdir()
    node = Node(cluster.binary, folder, 1, take_ports(2)[0])
    node.command("certificates", "--days=32", HOST, HOST)
    node.start("--bootstrap", "--tls-cert=node-1.pem", "--tls-key=node-1.key", "--tls-ca=ca.pem")
    status = f"{HEALTHY} --urls={node.http} --ca={folder}/ca.pem"

    def await_warning(pattern: str) -> None:
        cluster.wait(lambda: re.fullmatch(pattern, "".join(kvctl.json(status)[0]["warnings"])),
                     f"status warns that {pattern}")
        matches(kvctl(status), r"healthy: [^\n]*\n\nNODE[^\n]*\n1 [^\n]*\n"
                + (pattern and rf"\nwarning: {pattern}\n"))

    expect(b"warning" not in kvctl(status), "a sound node has a warning")
    (folder / "node-2.key").replace(folder / "node-1.key")
    await_warning("node 1 cannot .* its next start would fail; .*journalctl -p err -u kvserver@1.*")
    node.command("certificates", "--renew", "--days=1", "1")
    await_warning("node 1: its certificate expires within two days; .*--renew.*")
    node.command("certificates", "--renew", "--days=32", "1")
    await_warning("")
    node.stop(kill=True)


def a_watch_and_the_status_follow_a_dead_node(kvctl: Kvctl, cluster: Cluster) -> None:
    first, *others = cluster.nodes
    cluster.hand_over(others[0])
    put = kvctl.json("put seen/a 1")[0]["index"]
    watch = kvctl.start(f"watch seen/ --from={put} --count=3 --json")
    same(json.loads(watch.stdout.readline()),
         {"event": "put", "index": put, "key": "seen/a", "value": "1"})
    first.stop(kill=True)
    kvctl("put seen/b 2")
    kvctl("delete seen/a")
    events = [json.loads(line) for line in watch.stdout]
    same([watch.wait(PATIENCE), [(each["event"], each["key"]) for each in events]],
         [0, [("put", "seen/b"), ("delete", "seen/a")]])
    same(kvctl(f"watch seen/ --from={put} --count=1 --keys"), b"%d  put  seen/a\n" % put)
    await_verdict(kvctl, cluster, r"node 1 does not answer \(Connection refused\)")
    await_verdict(kvctl, cluster, "node 1 does not answer", f"--urls={urls(others)}")
    first.start()
    kvctl(HEALTHY)


def members_come_and_go(kvctl: Kvctl, cluster: Cluster) -> None:
    def waiting_node() -> tuple[Node, str]:
        node = cluster.add().start("--join=wait")
        node.token = ADMIN
        cluster.wait(lambda: node.ask("GET", "/livez").status == 200, f"{node} runs")
        return node, f"{node.number} {node.raft} {node.http}"

    def removes(number: int, line: str, sentence: bytes) -> None:
        code, output, steps = kvctl.run(line)
        same([code, output], [0, sentence])
        matches(steps, rf"To keep node {number} .*\n  systemctl disable --now kvserver@{number}\n"
                rf"  mv -T --backup=numbered (/var/lib/kvserver/node-{number}) \1\.old\n")

    (four, four_words), (five, five_words) = waiting_node(), waiting_node()
    same(kvctl(f"members add {four_words} --learner"), b"added node 4 as a learner\n")
    same(members(kvctl)[4], "learner")
    kvctl.fails(1, "node 4 is not a voter", f"members replace 4 {five_words}")
    same(kvctl.json(f"members add {four_words}"), [{"added": 4}])
    wait_voters(cluster.nodes[:4], PATIENCE)
    kvctl.fails(2, "of the voter 4", f"members replace 1 {four_words}")
    removes(4, f"members replace 4 {five_words}", b"replaced node 4 with node 5\n")
    wait_voters([*cluster.nodes[:3], five], PATIENCE)
    removes(5, "members remove 5", b"removed node 5\n")
    cluster.wait(lambda: sorted(members(kvctl)) == [1, 2, 3], "the first nodes remain")
    kvctl.fails(1, "node 5 is no member", "members remove 5")
    for node in (four, five):
        node.stop(kill=True)
        cluster.nodes.remove(node)


def a_backup_is_restored_and_a_split_settled(kvctl: Kvctl, cluster: Cluster) -> None:
    (kvctl.folder / "pair").mkdir()
    with Cluster(cluster.binary, kvctl.folder / "pair", cluster.flags, size=2) as pair:
        first, second = pair.nodes
        listed, there = f"--members=1={first.raft},2={second.raft}", f"--urls={urls(pair.nodes)}"
        first.start(listed, "--restore=../backup")
        second.start(listed)
        kvctl(f"{HEALTHY} {there}")
        await_verdict(kvctl, cluster, f"{first.http} is not in the cluster of .*",
                      f"--urls={urls([*cluster.nodes, first])}")
        # A node that starts with an unconfirmed copy compares it, and would find the split itself.
        pair.wait(lambda: not any(second.data.glob("snapshots/*.copy")), "node 2 is confirmed")
        second.stop()
        second.falsify_snapshots(b"the-right-value", b"the-wrong-value")
        second.start()
        kvctl(f"{HEALTHY} {there}")
        code, output, _ = kvctl.run(f"compare --json {there}")
        same([code, json.loads(output)["verdict"]], [8, "split"])
        await_verdict(kvctl, cluster, "the nodes have different data, and no majority decides",
                      there)
        matches(kvctl.run(f"status {there}")[1],
                r".*\nproblem: [^\n]*the nodes \[1,2\] differs[^\n]*kvctl trust.*")
        matches(kvctl(f"trust 1 {there}"), r"outvoted at index \d+; differing: \[2\]\n")
        pair.wait(lambda: kvctl(f"get saved --urls={second.http}") == b"the-right-value",
                  "node 2 heals")


def without_a_majority_the_reason_is_given(kvctl: Kvctl, cluster: Cluster) -> None:
    cluster.hand_over(cluster.nodes[1])
    for node in cluster.nodes[1:]:
        node.stop(kill=True)
    await_verdict(kvctl, cluster, "there is no majority, so reads and writes fail; "
                  r"node 1 is not ready \(the majority is lost[^;]* reaches 1\); "
                  "node 2 does not answer .*; node 3 does not answer .*")
    kvctl.fails(4, "no_leader", "members remove 3 --patience=0 --timeout=4m")
    same(kvctl("get saved --stale"), b"the-right-value")
    cluster.nodes[0].stop(kill=True)
    code, output, _ = kvctl.run("status --json")
    same([code, json.loads(output)["problems"]],
         [8, [f"{node.http} does not answer (Connection refused)" for node in cluster.nodes]])


def a_program_runs_under_a_lock(kvctl: Kvctl, cluster: Cluster) -> None:
    """locking.py has the cases about its processes."""
    shop = {**kvctl.variables, "KV_TOKEN": SHOP}
    kvctl.fails(6, "403", "lock job", "--", "true", env=shop)
    same(kvctl("lock job --key-prefix=shop/ --min-hold=1h", "--", "echo", "--help=x", env=shop),
         b"--help=x\n")
    kvctl.fails(75, "shop/lock/job is taken", "lock job --key-prefix=shop/ --wait=1ms",
                "--", "true")
    kvctl.fails(76, "lock/job is lost", "lock job", "--", kvctl.program, "delete", "lock/job")
    kvctl.fails(126, "Permission denied", "lock job", "--", "./tokens")
    kvctl.fails(127, "cannot run ./absent", "lock job", "--", "./absent")
    kvctl("delete shop/lock/job")
    for line in (["a"], ["a", "true"], ["--", "echo", "a"], ["a", "--"], ["a", "b", "--", "true"]):
        kvctl.fails(2, "usage: kvctl lock NAME -- COMMAND", "lock", *line)
    kvctl.fails(2, "put -- before the command", "lock a ls -l")
    kvctl.fails(2, "at least 1s", "lock a --ttl=0", "--", "true")


def bash_completes_commands_options_and_files(kvctl: Kvctl, cluster: Cluster) -> None:
    script = ('source "$0"; COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)); _kvctl "$1"; '
              'echo "${COMPREPLY[*]}"')
    for line, offered in [("t", "touch transfer trust"), ("--json me", "members"), ("get t", ""),
                          ("members re", "remove replace"), ("members add --l", "--learner"),
                          ("put --t", "--ttl --token-file --timeout"), ("backup tok", "tokens"),
                          ("get --ca = node.p", "node.pem"), ("put members a", ""),
                          ("put a --from tok", "tokens"), ("import tok", "tokens"),
                          ("lock a --m", "--min-hold"), ("lock a -- compge", "compgen"),
                          ("lock a -- cat tok", "tokens")]:
        words = [ROOT / "kvserver/kvctl/kvctl.bash", kvctl.program, *line.split()]
        printed = subprocess.check_output(["bash", "-c", script, *words], cwd=kvctl.folder)
        same((line, printed.decode()), (line, offered + "\n"))


def the_manual_has_what_was_run(kvctl: Kvctl, cluster: Cluster) -> None:
    manual = (ROOT / "docs/server/kvctl.md").read_text()
    same(kvctl.codes, set(map(int, re.findall(r"^\| (\d+) \|", manual, re.M))))
    usages = re.findall(r"^  kvctl (.*?)  ", kvctl("help").decode(), re.M)
    same(re.findall(r"^\| `([a-z][^`]*)` \|", manual, re.M), usages)
    options = set()
    for name in (re.sub(r" \[?[A-Z].*", "", usage) for usage in usages):
        expect(any(line.startswith(name) for line in kvctl.lines), f"{name} was not run")
        options.update(re.findall(r"^  (--[a-z-]+)", kvctl(f"help {name}").decode(), re.M))
    same(set(re.findall(r"^\| `(--[a-z-]+)", manual, re.M)), options)


# In this order, since later cases use the backup and lose nodes.
CASES = [
    mistakes_are_refused_before_any_request, values_pass_through_pipes_unchanged,
    put_does_not_lose_a_value_in_silence, no_error_prints_a_secret,
    a_terminal_gets_no_control_characters, writes_take_conditions_and_lifetimes,
    lists_have_all_keys, tokens_and_certificates_are_checked, a_program_runs_under_a_lock,
    errors_say_whether_a_write_was_applied, only_a_whole_backup_replaces_the_last,
    a_healthy_cluster_is_shown_and_led, a_watch_and_the_status_follow_a_dead_node,
    the_status_warns_of_what_stops_a_node_later, sigterm_ends_process_1_of_a_container,
    members_come_and_go, a_backup_is_restored_and_a_split_settled,
    without_a_majority_the_reason_is_given, bash_completes_commands_options_and_files,
    the_manual_has_what_was_run]


def main(server: str, program: str) -> None:
    with scratch() as folder:
        tokens = folder / "tokens"
        tokens.touch(0o600)
        tokens.write_text(f"admin {ADMIN}\nwrite {SHOP} prefix=shop/\n")
        # An election within an administrative request would leave its outcome unknown.
        cluster = Cluster(server, folder, [*tls_flags(folder), f"--token-file={tokens}",
                                           f"--join-token-file={tokens}", "--election-timeout=3s"])
        for node in cluster.nodes:
            node.token = ADMIN
        cluster.found()
        kvctl = Kvctl(program, folder)
        kvctl.variables.update(KV_URLS=urls(cluster.nodes), KV_CA=f"{folder}/node.pem",
                               KV_TOKEN=ADMIN)
        for case in CASES:
            case(kvctl, cluster)
            print(f"{case.__name__}: passed", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
