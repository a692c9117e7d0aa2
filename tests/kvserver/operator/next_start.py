"""Catches a running node that does not warn although its next start would fail, or the reverse."""
import os
import shutil
import subprocess
import sys
import threading

from cases import ADMIN, expect_in, output_of, run, wait_logged, write
from rig.checks import PATIENCE, expect, wait_for
from rig.node import Node, wait_ready
from rig.ports import HOST


def wait_warned(node: Node, *parts: str) -> None:
    """Without `parts`, waits until the warning is gone."""
    wait_for([node], lambda: node.status()["files_unusable"] is bool(parts)
             and all(part in node.last_words() for part in parts),
             f"the node warns of {parts}", PATIENCE)


def tls_lines(folder: str) -> str:
    return f"tls-cert = {folder}/node-1.pem\ntls-key = {folder}/node-1.key\ntls-ca = old/ca.pem\n"


def test_the_warning_agrees_with_check_config(node: Node) -> None:
    for folder in ("old", "foreign"):
        output_of(node, "certificates", f"--dir={folder}", HOST)
    shutil.copytree(node.folder / "old", node.folder / "new")
    write(node, "conf", tls_lines("old"))
    node.flags = [f"--tls-ca={node.folder}/old/ca.pem", "--config=conf"]
    wait_ready([node.start("--bootstrap")], PATIENCE)
    check = "--check-config", "--node=1", "--config=conf"

    write(node, "conf", tls_lines("foreign"))
    wait_warned(node, "foreign/node-1.pem")
    expect_in(output_of(node, *check, code=2), node.last_words().partition("would fail: ")[2])
    write(node, "conf", tls_lines("new"))
    wait_warned(node)
    output_of(node, *check)
    (node.folder / "new/node-1.key").unlink()  # The node has never used this file.
    wait_warned(node, "new/node-1.key")


def test_a_setting_that_conflicts_with_the_data_gets_a_warning(node: Node) -> None:
    def configure(number: int = 1, data: str = "node-1", store: str = "memory") -> None:
        write(node, "conf", f"node = {number}\ndata = {data}\nstore = {store}\n")

    configure()
    node.all_flags = lambda: [f"--http={node.http}", f"--raft={node.raft}", "--config=conf"]
    wait_ready([node.start("--bootstrap")], PATIENCE)
    configure(store="rocksdb")
    wait_warned(node, "was begun with --store=memory")
    output_of(node, "--check-config", "--config=conf")
    configure(number=2)
    wait_warned(node, "--node=2")
    configure(data="elsewhere")
    wait_warned(node, "elsewhere/identity is missing", "correct --data")
    output_of(node, "--check-config", "--config=conf")
    (node.folder / "other/log").mkdir(parents=True)
    for name in ("identity", "log/CURRENT"):
        shutil.copy(node.data / name, node.folder / "other" / name)
    configure(data="other")
    wait_warned(node, "--data=other is not the directory")
    configure(data="./node-1/")
    wait_warned(node)


def test_lost_data_gets_a_warning(node: Node) -> None:
    wait_ready([node.start("--bootstrap")], PATIENCE)
    (node.data / "log").rename(node.folder / "log")
    wait_warned(node, "node-1/log/CURRENT is missing")
    (node.folder / "log").rename(node.data / "log")
    wait_warned(node)
    shutil.rmtree(node.data)
    wait_warned(node, "node-1/identity is missing", "take a backup", "replace this node")
    expect(node.metric("kv_files_unusable") == 1, "the metric differs from the status")


def test_failing_snapshots_get_a_warning(node: Node) -> None:
    def is_warned() -> bool:
        kvctl = os.path.join(os.path.dirname(sys.argv[1]), "kvctl")
        done = subprocess.run([kvctl, "status", "--wait=1m", f"--urls={node.http}"], text=True,
                              capture_output=True, check=True)
        return "cannot write a snapshot" in done.stdout + done.stderr

    wait_ready([node.start("--bootstrap", "--snapshot-log-bytes=1MiB")], PATIENCE)
    expect(not is_warned(), "a healthy node gets the warning")
    shutil.rmtree(node.data / "snapshots")
    for _ in range(3):
        node.ask("PUT", "/v1/kv/page", b"p" * 900_000)
    wait_for([node], is_warned, "kvctl warns", PATIENCE)
    expect(node.metric("raft_snapshot_failing") == 1, "the metric differs from the status")


def test_a_pipe_is_read_only_once(node: Node) -> None:
    for name, text in (("conf", "token-file = tokens\n"), ("tokens", f"admin {ADMIN}\n")):
        os.mkfifo(node.folder / name, 0o600)
        threading.Thread(target=(node.folder / name).write_text, args=(text,), daemon=True).start()
    write(node, "join", ADMIN)
    node.token = ADMIN
    wait_ready([node.start("--bootstrap", "--config=conf", "--join-token-file=join")], PATIENCE)
    write(node, "join", "null")
    wait_warned(node, "join")
    write(node, "join", ADMIN)
    wait_logged(node, "usable again")
    expect(node.stop() == 0, node.last_words())


run(globals())
