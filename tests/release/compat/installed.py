"""Installs the clients as a user does, without a download, and runs programs that use them."""
import subprocess

from rig.checks import PATIENCE, expect
from rig.node import nodes_at, wait_ready
from rig.ports import HOST, take_ports
from rig.process import environment

PYTHON = "/usr/bin/python3"  # Debian's pip and setuptools belong to it.
PIP_INSTALL = f"{PYTHON} -m pip install --no-index --no-build-isolation -t site ./package"
NPM_INSTALL = ["echo {} >package.json",
               "npm install --offline --no-audit --install-links ./package"]


def start_node(binary, folder):
    """One node with TLS and tokens."""
    (node,) = nodes_at(binary, folder, take_ports(2)[0], 1)
    expect(node.command("certificates", HOST).returncode == 0, "no certificates")
    node.token = (folder / "tokens").read_text().split("admin ")[-1].split()[0]
    node.flags += [f"--tls-ca={folder}/ca.pem", "--tls-cert=node-1.pem", "--tls-key=node-1.key"]
    wait_ready([node.start("--bootstrap", "--token-file=tokens")])
    return node


def variables_for(node):
    return {"KV_URLS": node.http, "KV_CA": f"{node.folder}/ca.pem", "KV_TOKEN": node.token}


def run_lines(folder, lines, **more):
    """Runs commands with only these KV_ variables. Returns the output of the last one."""
    variables = {name: value for name, value in environment(no_proxy=f"{HOST},localhost").items()
                 if not name.startswith("KV_")}
    for line in lines:
        ended = subprocess.run(line, shell=True, cwd=folder, env=variables | more, text=True,
                               capture_output=True, timeout=2 * PATIENCE)
        expect(ended.returncode == 0,
               f"{line} exits with {ended.returncode}: {ended.stdout}{ended.stderr}")
    return ended.stdout
