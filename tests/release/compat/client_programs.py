#!/usr/bin/env -S python3 -B
"""client_programs.py KVSERVER KVCTL COMPILER: does the client code of the last manual still work?

Takes the blocks in Python, JavaScript, C++ and shell from git, and runs them against KVSERVER: with
today's clients, and with those of the last release, which a user may have copied or pinned. Only
addresses are changed, and only the programs that breaks.py lists may fail.
"""
import os
import re
import shlex
import shutil
import subprocess
import sys

from breaks import Trial
from installed import NPM_INSTALL, PIP_INSTALL, PYTHON, run_lines, start_node
from releases import LAST, ROOT, blocks, export, has_history
from rig.checks import expect, skip
from rig.cluster import Cluster
from rig.process import scratch

USE_DJANGO = """
from django.conf import settings
settings.configure(CACHES=CACHES)
from django.core.cache import cache
cache.set("user", {"name": "ann"}, None)
print(cache.get("user"), cache.get_or_set("page", lambda: "<html>"))
"""
USE_KEYV = """
const store = new Store(urls, options);
await store.set("keyv:page", "<html>");
console.log(await store.get("keyv:page"));
"""
USE_CPP = """
int main() {
  Cache cache = Cache::open({.urls = "localhost:6000"});
  show(cache);
  std::cout << session().value() << '\\n';
}
"""
# The README's watch runs until Ctrl-C.
CURL = """
curl() {
  if [ "$1" = -N ]; then command curl -sSf --max-time 1 "$@" 2>/dev/null || [ $? = 28 ]
  else command curl -sS --fail-with-body "$@"; fi
}
"""


def code(page, language):
    return "".join(blocks(f"docs/server/{page}.md", language))


def with_clients(compiler):
    """Each program's name, file, text and command, and a pattern for its output."""
    python = f"PYTHONPATH=site {PYTHON} user.py"
    first = blocks("docs/server/clients.md", "python")[0]
    first_js = blocks("docs/server/clients.md", "js")[0]
    django, lock = blocks("README.md", "python")
    # Keyv and cache-manager are in a registry, so only the lines for our store run.
    keyv = "".join(re.findall(r"^(?:import Store|const urls|const options) .*\n",
                              code("frameworks", "javascript"), re.M))
    used_django = r"{'name': 'ann'} <html>\n"
    return [
        ("clients.md in Python", "user.py", code("clients", "python"), python,
         r"b'ann'\n1\nb'<html>'\n\[b'ann', None\]\n"
         r"Event\(type='put', index=\d+, key='user/1', value=b'ann'.*\)\njob/\d\n"),
        ("recipes.md in Python", "user.py", first + code("recipes", "python"), python,
         r"b'ann'\nTrue\nNone\nb'<html>'\n"),
        ("the lock in the README", "user.py", lock + 'print(cache.get("report"))', python,
         r"b'made by one client at a time'\n"),
        ("Django in the README", "user.py", django + USE_DJANGO, python, used_django),
        ("Django in frameworks.md", "user.py", code("frameworks", "python") + USE_DJANGO, python,
         used_django),
        ("clients.md in JavaScript", "user.mjs", code("clients", "js"), "node user.mjs",
         r"ann\n2\nput user/1 ann\n"),
        ("recipes.md in JavaScript", "user.mjs", first_js + code("recipes", "js"), "node user.mjs",
         r"ann\ntrue\n10\.0\.0\.7:8080 true\n"),
        ("Keyv in frameworks.md", "user.mjs", keyv + USE_KEYV, "node user.mjs", "<html>\n"),
        ("clients.md in shell", "user.sh", code("clients", "sh"),
         "cp package/cache.sh . && bash -e user.sh", r"ann\s*1\s*.*\d\d:\d\d:\d\d.*"),
        ("clients.md in C++", "user.cpp",
         '#include <iostream>\n#include "package/cache.hpp"\n' + code("clients", "cpp") + USE_CPP,
         f"{shlex.quote(compiler)} -std=c++20 -pthread user.cpp -o user && ./user", "ann\n"),
    ]


def without_clients(kvctl):
    shell = f'PATH={shlex.quote(os.path.dirname(kvctl))}:"$PATH" bash -e -o pipefail user.sh'
    return [
        ("the README's requests", "user.sh", CURL + blocks("README.md", "sh")[0], shell,
         r'ok\nann\n1.*"members".*'),
        ("http-api.md", "user.sh", CURL + code("http-api", "sh"), shell,
         r'ok\nhello\n111{.*"outcome":"created".*'),
        ("kvctl.md", "user.sh", code("kvctl", "sh"), shell, r"ann1\n.*files/date.*\nhealthy.*"),
    ]


class Servers:
    """Stand in for the demo on localhost, and for the hosts 10.0.0.x with TLS and tokens."""

    def __init__(self, binary, top):
        for name in ("demo", "secure"):
            (top / name).mkdir()
        self.demo = Cluster(binary, top / "demo", ["--election-timeout=5s"])
        self.demo.found()
        self.secure = start_node(binary, top / "secure")

    def run(self, folder, file, text, command, pattern):
        for node in (self.demo.nodes[0], self.secure):
            status = node.ask("DELETE", "/v1/kv?confirm=all&timeout=50s").status
            expect(status == 200, f"the keys are deleted with {status}")
        shutil.copy(self.secure.folder / "ca.pem", folder)
        for name in ("django.token", "keyv.token"):
            (folder / name).write_text(self.secure.token + "\n")
        text = re.sub(r"(localhost|127\.0\.0\.1):600(\d)",
                      lambda found: f"{found[1]}:{self.demo.nodes[int(found[2])].port}", text)
        (folder / file).write_text(re.sub(r"10\.0\.0\.\d:6001", self.secure.http, text))
        printed = run_lines(folder, [command])
        expect(re.fullmatch(pattern, printed, re.S), f"it prints {printed!r}")


def main(top, binary, kvctl, compiler):
    if not has_history():
        return skip(f"this checkout has no commit {LAST}")
    if not shutil.which("npm") or subprocess.run([PYTHON, "-c", "import django"]).returncode:
        return skip("npm or Django is missing; tests/run --long installs them")
    servers, trial = Servers(binary, top), Trial("clients")
    export(top, "kvserver/clients")
    for whose, source in (("today's", ROOT), ("its own", top)):
        folder = top / whose.replace(" ", "-").replace("'", "")
        shutil.copytree(source / "kvserver/clients", folder / "package")
        run_lines(folder, [PIP_INSTALL, *NPM_INSTALL])
        for name, *program in with_clients(compiler):
            trial.check(f"{name}, with {whose} client", servers.run, folder, *program)
    for name, *program in without_clients(os.path.abspath(kvctl)):
        trial.check(name, servers.run, top, *program)
    return trial.verdict()


if __name__ == "__main__":
    with scratch() as temporary:
        sys.exit(main(temporary, *sys.argv[1:]) if len(sys.argv) == 4 else __doc__)
