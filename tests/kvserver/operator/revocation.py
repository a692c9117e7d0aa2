"""Catches a deleted token that still works, and a damaged copy that locks out valid tokens."""
import shutil
import signal

from cases import ADMIN, output_of, run, wait_logged, write
from rig.checks import PATIENCE, expect, wait_for
from rig.node import Node, bearer, wait_ready
from rig.ports import HOST

APP, NEW = "0b8e61d4a9c37f25e1d8", "7c2f90a1e5b84d36c0f7"
OWN = f"admin {ADMIN}\n"
GRANTED = f"{OWN}write {APP} prefix=a/\nwrite {APP} prefix=b/\n"
TYPO = f"wirte {NEW}"


def rights(node: Node, token: str) -> str:
    """The prefixes that the token may write, or "r" if it may only read."""
    def may(method: str, key: str) -> bool:
        return node.ask(method, f"/v1/kv/{key}/k", None, bearer(token)).status not in (401, 403)

    return "".join(key for key in "abc" if may("PUT", key)) or "r" * may("GET", "a")


def change(node: Node, text: str | None, mode: int = 0o600) -> None:
    """Returns once the node has read the file. None deletes it."""
    reloads = node.logged().count("SIGHUP: ")
    write(node, "tokens", text or "")
    (node.folder / "tokens").chmod(mode)
    if text is None:
        (node.folder / "tokens").unlink()
    node.process.send_signal(signal.SIGHUP)
    wait_logged(node, "SIGHUP: ", reloads + 1)


def start(node: Node) -> None:
    output_of(node, "certificates", HOST)
    write(node, "tokens", GRANTED)
    node.flags = ["--tls-cert=node-1.pem", "--tls-key=node-1.key", f"--tls-ca={node.folder}/ca.pem"]
    wait_ready([node.start("--bootstrap", "--token-file=tokens")], PATIENCE)


def test_an_invalid_file_revokes_but_never_grants(node: Node) -> None:
    start(node)
    for text, left in ((f"{OWN}{TYPO}\n", ""), (OWN + TYPO, ""), (OWN + NEW, ""),
                       (f"{OWN}# write {APP}\n{TYPO}\n", ""),
                       (f"{OWN}write {APP} prefix=b/\n{TYPO}\n", "b"),
                       (f"{OWN}read {APP}\n{TYPO}\n", "r"),
                       (f"{OWN}admin {APP}\n{TYPO}\n", "ab"),
                       (f"{OWN}wirte {APP}\nwrite {NEW}\n", "ab")):
        change(node, GRANTED)
        change(node, text)
        found = [rights(node, token) for token in (ADMIN, APP, NEW)]
        expect(found == ["abc", left, ""], f"{text!r} gives {found}")
    change(node, f"{OWN}write {NEW}\n", mode=0o664)
    expect(rights(node, APP) + rights(node, NEW) == "", "a file that others may write grants")
    change(node, None)
    expect(rights(node, APP) == "", "a missing file brings a token back")


def test_a_missing_or_unfinished_file_changes_nothing(node: Node) -> None:
    start(node)
    cuts = 0, 3, 15, len(OWN) + 6, len(OWN) + 12, GRANTED.index(" prefix"), len(GRANTED) - 2
    for text in (None, "\0" * 100, *(GRANTED[:cut] for cut in cuts)):
        change(node, text)
        found = [rights(node, token) for token in (ADMIN, APP)]
        expect(found == ["abc", "ab"], f"{text!r} gives {found}")
    change(node, f"{OWN}write {APP} prefix=a/")
    expect(rights(node, APP) == "a", "a complete file needs its last line break")


def test_a_copy_that_stalls_between_two_lines_revokes_nothing(node: Node) -> None:
    start(node)
    with (node.folder / "tokens").open("w") as copy:
        print(OWN, end="", file=copy, flush=True)
        wait_logged(node, "still writes")
        expect(rights(node, APP) == "ab", "an unfinished copy revokes a token")
    wait_for([node], lambda: rights(node, APP) == "", "the finished copy revokes it", PATIENCE)


def test_tokens_and_certificates_reload_apart(node: Node) -> None:
    start(node)
    node.token = ADMIN
    shutil.copy(node.folder / "ca.key", node.folder / "node-1.key")
    write(node, "tokens", f"{OWN}write {NEW}\n")
    wait_for([node], lambda: rights(node, APP) == "", "the token is revoked", PATIENCE)
    expect(rights(node, NEW) == "abc" and node.status()["files_unusable"], node.logged())
    expiry = node.status()["certificate"]["expires_at"]
    change(node, OWN + TYPO)
    output_of(node, "certificates", "--renew", "--days=100")
    wait_for([node], lambda: node.status()["certificate"]["expires_at"] < expiry,
             "the certificate is renewed", PATIENCE)


run(globals())
