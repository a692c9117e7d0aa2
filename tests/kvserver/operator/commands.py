"""Catches help that shows the parser's notation, and common words that are no commands."""
import os
import re

from cases import expect_in, output_of, run
from rig.checks import PATIENCE, expect
from rig.node import Node, wait_ready


def test_help_is_for_people(node: Node) -> None:
    for command in ([], ["bench"], ["certificates"], ["inspect"], ["recover"], ["replace"]):
        page = output_of(node, "help", *command)
        expect(page == output_of(node, *command, "--help"), f"help {command} is another page")
        expect_in(page, " ".join(["kvserver", *command]))
        expect(not re.search(r"\barg\b|\(=|\[=", page), page)
        expect(max(map(len, page.splitlines())) <= 80, "a line is wider than a terminal")
    expect_in(output_of(node, "help", "replace"), "replaced-TIME/", "\n  --then-exit ")
    page = output_of(node, "help")
    names = re.findall(r"^(\S+) =", output_of(node, "--print-config"), re.M)
    expect(re.findall(r"^  --([a-z-]+)", page, re.M) == names, "the flags are not all listed")
    expect_in(" ".join(page.split()), "--max-value=SIZE largest value (default: 1MiB)")


def test_version_is_a_command_and_other_words_are_not(node: Node) -> None:
    expect(output_of(node, "version") == output_of(node, "--version"), "the versions differ")
    for words in (["status"], ["help", "status"]):
        expect_in(output_of(node, *words, code=2), "no command 'status'", "kvserver help")


def test_messages_escape_what_the_user_has_typed(node: Node) -> None:
    typed = "a\x1b[2Jb\r"
    (node.folder / typed).mkdir()
    for words in ([f"--config={typed}x"], ["--node=1", f"--bootstrap{typed}"], [typed],
                  ["inspect", typed], ["inspect", f"--{typed}"], ["bench", f"--{typed}"],
                  ["recover", f"--data={typed}", "--keep=1"], ["certificates", f"--{typed}"],
                  ["certificates", f"--dir={typed}", "a"], [f"--data={typed}", "--print-config"],
                  ["--node=1", "--bootstrap", f"--token-file={typed}x", "--check-config"]):
        done = node.command(*words)
        expect_in(done.stdout + done.stderr, r"a\x1b[2Jb\x0d")
        expect("\x1b" not in done.stdout + done.stderr, f"{words} print a control character")


def test_ip6_localhost_is_loopback(node: Node) -> None:
    addresses = ["--http=ip6-localhost:6000", "--raft=ip6-localhost:6001"]
    output_of(node, "--node=1", "--bootstrap", *addresses, "--check-config")


def test_inspect_takes_a_path(node: Node) -> None:
    wait_ready([node.start("--bootstrap")], PATIENCE)
    (node.folder / "backup").write_bytes(node.ask("GET", "/v1/snapshot").body)
    node.stop()
    for path in ("backup", node.name):
        output = output_of(node, "inspect", path)
        expect_in(output, "nothing is wrong")
        expect(output == output_of(node, "inspect", f"--data={path}"), "--data does another thing")
    expect_in(output_of(node, "inspect", code=2), "name a data directory or a backup")
    output_of(node, "inspect", "backup", node.name, code=2)


def test_a_backup_in_a_pipe_is_not_called_corrupt(node: Node) -> None:
    os.mkfifo(node.folder / "pipe")
    expect_in(output_of(node, "inspect", "pipe", code=2), "is a pipe", "unpacked file")
    start = *node.all_flags(), "--bootstrap"
    expect_in(output_of(node, *start, "--restore=pipe", code=66), "is a pipe", "unpacked file")
    expect_in(output_of(node, *start, "--restore=hidden", code=66, NOTIFY_SOCKET="unused"),
              "there is no file", "hides /tmp")


def test_replace_says_to_stop_a_running_node(node: Node) -> None:
    wait_ready([node.start("--bootstrap")], PATIENCE)
    output = output_of(node, "replace", *node.all_flags(), code=1)
    expect_in(output, "stop it first")
    expect("--http" not in output, output)


run(globals())
