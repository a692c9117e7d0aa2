#!/usr/bin/env -S python3 -B
"""packages.py KVSERVER CLIENTS RELEASE [CACHE_USER]: runs programs that install the clients.

The programs of that release get the folder CLIENTS by pip, npm and CMake, and nothing is
downloaded. CACHE_USER is cache_user.cpp, linked with kvserver::client_tls. The KV_ variables lead
each program to a node with TLS and tokens. Its folder has the node's certificate as client.pem and
client.key, and in the file shop-token a token that may write only the prefix shop/.
Without CACHE_USER, the release has programs only in Python and JavaScript.
"""
import os
import shutil
import subprocess
import sys

from releases import EXAMPLES
from rig.checks import PATIENCE, expect, skip
from rig.node import nodes_at, wait_ready
from rig.ports import HOST, take_ports
from rig.process import environment, scratch

PYTHON = "/usr/bin/python3"  # Debian's pip and setuptools belong to it.
SHOP = "shop".ljust(32, "0")
PIP_INSTALL = f"{PYTHON} -m pip install --no-index --no-build-isolation -t site ./package"
NPM_INSTALL = ["echo {} >package.json",
               "npm install --offline --no-audit --install-links ./package"]
CMAKE_INSTALL = ["cmake -G Ninja -S package -B built", "cmake --install built --prefix prefix",
                 "cmake -G Ninja -B found -DCMAKE_PREFIX_PATH=$PWD/prefix",
                 "cmake -G Ninja -B added -DCLIENT=package"]


def commands(programs, compiled):
    """For each language, the commands that install the folder `package` and run the program."""
    has_project = (programs / "CMakeLists.txt").exists()
    scripts = {
        "Python": [PIP_INSTALL, f"PYTHONPATH=site {PYTHON} cache_user.py"],
        "JavaScript": [*NPM_INSTALL,
                       "tsc --strict --module node16 --target es2022 --skipLibCheck cache_user.mts",
                       "node cache_user.mjs"],
    }
    if compiled is None:
        return scripts
    return scripts | {
        "C++": [*CMAKE_INSTALL * has_project, f"'{os.path.abspath(compiled)}'"],
        "shell": ["cp package/cache.sh .", "bash cache_user.sh"],
    }


def start_node(binary, folder):
    (node,) = nodes_at(binary, folder, take_ports(2)[0], 1)
    expect(node.command("certificates", HOST).returncode == 0, "no certificates")
    node.token = (folder / "tokens").read_text().split("admin ")[-1].split()[0]
    with (folder / "tokens").open("a") as tokens:
        tokens.write(f"write {SHOP} prefix=shop/\n")
    node.flags += [f"--tls-ca={folder}/ca.pem", "--tls-cert=node-1.pem", "--tls-key=node-1.key"]
    wait_ready([node.start("--bootstrap", "--token-file=tokens")])
    return node


def run_lines(node, folder, lines):
    """Runs commands whose KV_ variables lead to the node. Returns the output of the last one."""
    variables = {k: v for k, v in environment(no_proxy=HOST).items() if not k.startswith("KV_")}
    variables.update(KV_URLS=node.http, KV_CA=f"{node.folder}/ca.pem", KV_TOKEN=node.token)
    for line in lines:
        ended = subprocess.run(line, shell=True, cwd=folder, env=variables, text=True,
                               stdout=subprocess.PIPE, timeout=2 * PATIENCE)
        expect(ended.returncode == 0, str(ended))
    return ended.stdout


def main(top, binary, clients, release, compiled=None):
    for tool in (PYTHON, "npm", "tsc"):
        if not shutil.which(tool):
            return skip(f"{tool} is missing; tests/run --long installs it")
    node, programs = start_node(binary, top), EXAMPLES / release / "clients"
    for number, (language, lines) in enumerate(commands(programs, compiled).items()):
        folder = shutil.copytree(programs, top / f"user-{number}")
        shutil.copytree(clients, folder / "package")
        for suffix in ("pem", "key"):
            shutil.copy(top / f"node-1.{suffix}", folder / f"client.{suffix}")
        (folder / "shop-token").write_text(SHOP + "\n")
        printed = run_lines(node, folder, lines)
        expect(printed == "done\n", f"{language} prints {printed!r}")
        print(language, "works", flush=True)


if __name__ == "__main__":
    with scratch() as temporary:
        sys.exit(main(temporary, *sys.argv[1:]) if len(sys.argv) in (4, 5) else __doc__)
