#!/usr/bin/env -S python3 -B
"""kvctl_surface.py KVSERVER KVCTL: does a script for the kvctl of the last release still work?

Uses each command, option, variable and exit code, on two nodes with TLS and tokens. Further JSON
fields, further lines after a message, and anything on the standard error never fail a check.
"""
import contextlib
import http.server
import json
import os
import socket
import subprocess
import sys
import threading

from rig.checks import PATIENCE, expect, wait_for
from rig.cluster import Cluster
from rig.node import wait_voters
from rig.ports import HOST
from rig.process import scratch

HEALTHY = f"status --wait={PATIENCE}s"


def has(found, wanted):
    """A type stands for any value of it, and an object may have further fields."""
    if isinstance(wanted, type):
        return type(found) is wanted
    if type(found) is not type(wanted):
        return False
    if isinstance(wanted, dict):
        return all(name in found and has(found[name], value) for name, value in wanted.items())
    if isinstance(wanted, list):
        return len(found) == len(wanted) and all(map(has, found, wanted))
    return found == wanted


class Kvctl:
    """A command is a line of words, and further words that may have any bytes."""

    def __init__(self, program, folder, **variables):
        self.program, self.folder = os.path.abspath(program), folder
        self.variables = {k: v for k, v in os.environ.items() if not k.startswith("KV_")}
        self.variables.update(variables)

    def run(self, line, *more, code=0, data=b"", **variables):
        patience = [f"--patience={PATIENCE}s"] * ("--patience" not in line)
        ended = subprocess.run([self.program, *patience, *line.split(), *more], input=data,
                               cwd=self.folder, env=self.variables | variables,
                               capture_output=True, timeout=2 * PATIENCE)
        expect(ended.returncode == code, f"{line}: {ended}")
        return ended.stdout

    def prints(self, wanted, line, *more, **options):
        printed = self.run(line, *more, **options)
        expect(printed == wanted, f"{line} prints {printed!r}, not {wanted!r}")

    def begins(self, wanted, line, **options):
        printed = self.run(line, **options)
        expect(printed.startswith(wanted), f"{line} prints {printed!r}, not {wanted!r}")

    def json(self, line, *wanted, **options):
        """Checks the objects, and returns the first one."""
        found = [json.loads(each) for each in self.run(line + " --json", **options).splitlines()]
        expect(has(found, list(wanted)), f"{line} prints {found}, not {wanted}")
        return found[0]


def single_keys(kvctl):
    kvctl.prints(b"", "put a ann --ttl=1h")
    kvctl.prints(b"ann", "get a")
    for value in (b"\0\xff\n", b""):
        kvctl.prints(b"", "put input", data=value)
        kvctl.prints(value, "get input")
    kvctl.run("put hyphen -")
    kvctl.prints(b"-", "get hyphen")
    kvctl.run("put -- -key --value")
    kvctl.prints(b"--value", "get -- -key")
    index = kvctl.json("put b 1 --cas=0", {"index": int, "created": True})["index"]
    kvctl.json("get b", {"key": "b", "value": "1", "index": index})
    index = kvctl.json(f"put b 2 --cas={index}", {"index": int, "created": False})["index"]
    kvctl.prints(b"", "touch b 1h")
    kvctl.json("touch b 0", {"touched": 1})
    kvctl.json(f"delete b --cas={index}", {"deleted": 1})
    kvctl.json("delete b", {"deleted": 0})
    kvctl.prints(b"", "delete b")
    kvctl.prints(b"1\n", "incr n --ttl=1h")
    kvctl.prints(b"-4\n", "incr n -5")
    kvctl.json("incr n 10", {"value": 6})


def pins(kvctl):
    kvctl.prints(b"", "put code 1 --ttl=1h --pin")
    kvctl.prints(b"", "put code 2 --ttl=keep")
    kvctl.prints(b"1\n", "incr counter --ttl=1h --pin")
    kvctl.prints(b"", "put later 3 --ttl=1h --cas=0 --pin=false")
    expect("pin" not in kvctl.json("get later", {"value": "3"}), "--pin=false pins")
    kvctl.prints(b"", "touch later keep --pin")
    for key, value in (("code", "2"), ("counter", "1"), ("later", "3")):
        kvctl.json(f"get {key}", {"value": value, "ttl": int, "pin": True})
    kvctl.prints(b"", "put absent 1 --ttl=keep", code=3)


def values_from_files(kvctl):
    (kvctl.folder / "value").write_bytes(b"of a file\n")
    kvctl.prints(b"", "put from --from=value --ttl=1h")
    kvctl.json("get from", {"value": "of a file\n", "ttl": int})
    kvctl.prints(b"", "put from --from -", data=b"piped")
    for code, line in ((9, "--from=-"), (9, "--from=absent"), (2, "word --from=value")):
        kvctl.prints(b"", f"put from {line}", code=code)
    kvctl.prints(b"piped", "get from")
    kvctl.run("put yaml", "---\na: 1")
    kvctl.prints(b"---\na: 1", "get yaml")


def prefixes(kvctl):
    index = kvctl.json("put p/a 1", {"index": int})["index"]
    kvctl.run("put", b"p/\xff", b"\xfe")
    text = {"key": "p/a", "value": "1", "index": index}
    binary = {"key_base64": "cC//", "value_base64": "/g==", "index": int}
    kvctl.json("list p/", text, binary)
    kvctl.json("list p/a --keys", {"key": "p/a"})
    kvctl.prints(b"p/a\n", "list p/a --keys --stale")
    words = kvctl.run("list p/a").split()
    expect(words == [b"KEY", b"INDEX", b"VALUE", b"p/a", b"%d" % index, b"1"], f"a list is {words}")
    kvctl.prints(b"1\n", "delete p/a --prefix")
    kvctl.json("delete p/ --prefix", {"deleted": 1})
    watch = f"watch p/ --from={index}"
    kvctl.json(f"{watch} --count=3", {"event": "put", **text}, {"event": "put", **binary},
               {"event": "delete", "key": "p/a", "index": int})
    kvctl.prints(b"%d  put  p/a  1\n" % index, f"{watch} --count=1")
    kvctl.prints(b"%d  put  p/a\n" % index, f"{watch} --count=1 --keys")


def copies(kvctl):
    kvctl.run("put c/a 1 --ttl=1h")
    kvctl.run("put", b"c/\xff", b"\xfe")
    listed = [{"key": "c/a", "value": "1", "ttl": int},
              {"key_base64": "Yy//", "value_base64": "/g=="}]
    kvctl.json("list c/", *listed)
    kvctl.json("list c/a --keys", {"key": "c/a", "size": int, "ttl": int})
    lines = kvctl.run("list c/ --json")
    (kvctl.folder / "listed").write_bytes(lines)
    for line in ("import", "import -", "import listed"):
        kvctl.prints(b"2\n", "delete c/ --prefix")
        kvctl.prints(b"2\n", line, data=b"" if "listed" in line else lines)
        kvctl.json("list c/", *listed)
    kvctl.json("import", {"imported": 0, "expired": 1}, data=b'{"key":"c/b","value":"","ttl":0}')
    array = json.dumps([{"key": "c/c", "value": "1", "ttl": "1h", "pin": True}], indent=2)
    kvctl.prints(b"1\n", "import", data=array.encode())
    kvctl.json("get c/c", {"value": "1", "ttl": int, "pin": True})
    kvctl.prints(b"", "import", data=b"no JSON\n", code=9)


def options_and_exit_codes(kvctl, node):
    (kvctl.folder / "token").write_text(node.token + "\n")
    kvctl.prints(b"ann", f"get a --stale --urls=https://{node.http} --ca=ca.pem --token-file=token "
                 "--cert=node-1.pem --key=node-1.key --timeout=30s",
                 KV_URLS="", KV_CA="", KV_TOKEN="")
    kvctl.prints(b"ann", "get a", KV_TOKEN="", KV_TOKEN_FILE="token", KV_CERT="node-1.pem",
                 KV_KEY="node-1.key")
    (kvctl.folder / "of-server").write_text(f"admin {'0' * 32}\nadmin {node.token}\nread other\n")
    kvctl.prints(b"ann", "get a --token-file=of-server", KV_TOKEN="")
    kvctl.begins(b"kvctl ", "--version")
    expect(b"members replace" in kvctl.run("--help"), "the help lacks a command")
    expect(b"--ttl" in kvctl.run("put --help"), "the help lacks an option")
    for code, line in ((1, "get absent"), (1, "touch absent 1h"), (1, "members remove 9"),
                       (2, "fetch a"), (2, "get a --ca=absent.pem"), (3, "put a b --cas=0"),
                       (3, "incr a"), (7, "trust 1"), (9, "backup absent/file")):
        kvctl.prints(b"", line, code=code)
    kvctl.prints(b"", "get a", code=6, KV_TOKEN="")
    with socket.socket() as other:
        other.bind((HOST, 0))
        there = f"--urls=http://{HOST}:{other.getsockname()[1]} --patience=0"
        kvctl.prints(b"", f"put a b {there}", code=4)
        kvctl.begins(b"unhealthy", f"status {there}", code=8)
        kvctl.json(f"status {there}", {"healthy": False, "problems": [str], "nodes": list}, code=8)


@contextlib.contextmanager
def serving(handler):
    """Yields the option that leads kvctl to a server with this handler."""
    with http.server.ThreadingHTTPServer((HOST, 0), handler) as other:
        threading.Thread(target=other.serve_forever, daemon=True).start()
        yield f"--urls=http://{HOST}:{other.server_port}"
        other.shutdown()


def unknown_outcome(kvctl):
    class LosesWrites(http.server.BaseHTTPRequestHandler):
        def do_DELETE(self):
            """A client opens its session with a write whose condition fails."""
            self.send_response(412)
            self.send_header("X-Raft-Node", "1")
            self.send_header("Content-Length", "0")
            self.end_headers()

        def do_PUT(self):
            self.rfile.read(int(self.headers["Content-Length"]))

    with serving(LosesWrites) as there:
        kvctl.prints(b"", f"put a b {there} --patience=0", code=5)


def another_web_server(kvctl):
    class NotFound(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_error(404)

    with serving(NotFound) as there:
        kvctl.prints(b"", f"get a {there}", code=7)


def backups(kvctl, node):
    size = kvctl.json("backup saved --stale", {"bytes": int, "file": "saved"})["bytes"]
    expect(size == (kvctl.folder / "saved").stat().st_size, "a backup has another size")
    (kvctl.folder / "piped").write_bytes(kvctl.run("backup -"))
    for name in ("saved", "piped"):
        expect(node.command("inspect", f"--data={name}").returncode == 0, f"{name} is no backup")


def warnings(kvctl, node):
    """The certificate expires within 30 days. Then a token file is bad, and then data is gone."""

    def expect_warning(is_unusable):
        wait_for([node], lambda: node.status()["files_unusable"] == is_unusable, "a check",
                 PATIENCE)
        kvctl.json(HEALTHY, {"healthy": True, "warnings": [str] * (1 + is_unusable)})

    kvctl.json(HEALTHY, {"healthy": True, "warnings": [str]})
    expect(b"\nwarning: node 1" in kvctl.run(HEALTHY), "the status has no warning")
    tokens = kvctl.folder / "tokens"
    usable = tokens.read_text()
    for text, is_unusable in ((usable + "nonsense\n", True), (usable, False)):
        tokens.write_text(text)
        expect_warning(is_unusable)
    moved = (node.data / "identity").rename(kvctl.folder / "identity")
    expect_warning(True)
    moved.rename(node.data / "identity")
    expect_warning(False)


def administration(kvctl, cluster):
    one, two, three = cluster.nodes
    for node in (two, three):
        node.start("--join=wait")
        wait_for([node], lambda: node.ask("GET", "/livez").status == 200, "it runs", PATIENCE)
    kvctl.begins(b"added node 2", f"members add 2 {two.raft} {two.http} --learner")
    kvctl.json(f"members add 2 {two.raft} {two.http}", {"added": 2})
    wait_voters([one, two], PATIENCE)
    kvctl.begins(b"healthy", HEALTHY)
    status = {"id": 1, "role": "leader", "health": "ok", "status": {"id": 1, "keys": int}}
    kvctl.json(HEALTHY, {"healthy": True, "problems": [], "nodes": [status, {"id": 2}]})
    kvctl.json("members", {"leader": 1, "members": [{"id": 1, "http": one.http}, {"id": 2}]})
    expect(two.raft.encode() in kvctl.run("members"), "the list of members lacks an address")
    kvctl.begins(b"equal", "compare")
    kvctl.json("compare", {"index": int, "verdict": "equal", "differing": []})
    kvctl.json("transfer", {"leader": 2})
    kvctl.run(HEALTHY)
    kvctl.begins(b"node 1 leads", "transfer 1")
    kvctl.run(HEALTHY)
    kvctl.json(f"members replace 2 3 {three.raft} {three.http}", {"added": 3, "removed": 2})
    two.stop(kill=True)
    wait_voters([one, three], PATIENCE)
    kvctl.json("members remove 3", {"removed": 3})


def main(server, program):
    with scratch() as folder:
        # An election within an administrative request would leave its outcome unknown.
        flags = [f"--tls-ca={folder}/ca.pem", "--token-file=tokens", "--election-timeout=5s"]
        cluster = Cluster(server, folder, flags)
        first = cluster.nodes[0]
        made = first.command("certificates", "--days=20", *[HOST] * 3)
        expect(made.returncode == 0, "no certificates")
        token = (folder / "tokens").read_text().split("admin ")[-1].split()[0]
        for node in cluster.nodes:
            node.flags += [f"--tls-cert={node.name}.pem", f"--tls-key={node.name}.key"]
            node.token = token
        wait_voters([first.start("--bootstrap")], PATIENCE)
        kvctl = Kvctl(program, folder, KV_URLS=first.http, KV_CA="ca.pem", KV_TOKEN=token)
        single_keys(kvctl)
        pins(kvctl)
        values_from_files(kvctl)
        prefixes(kvctl)
        copies(kvctl)
        options_and_exit_codes(kvctl, first)
        unknown_outcome(kvctl)
        another_web_server(kvctl)
        backups(kvctl, first)
        warnings(kvctl, first)
        administration(kvctl, cluster)


if __name__ == "__main__":
    main(*sys.argv[1:]) if len(sys.argv) == 3 else sys.exit(__doc__)
