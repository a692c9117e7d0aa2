#!/usr/bin/env python3
"""burst.py KVSERVER: kills the leader during 20,000 concurrent calls from Node.js over TLS.

The program has 1,024 descriptors. Its CA is an intermediate one, which newer versions of Node.js
must trust without the root.
"""
import json
import pathlib
import sys

from common import plain_environment, run, same
from rig.checks import PATIENCE, expect
from rig.cluster import Cluster
from rig.ports import HOST
from rig.process import Console, scratch

HERE = pathlib.Path(__file__).resolve().parent


def make_certificates(folder: pathlib.Path) -> list[str]:
    """Returns the nodes' flags. The file both.pem has the intermediate CA and its root."""
    new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    for name, more in (("root", ""), ("ca", "-CA root.pem -CAkey root.key"),
                       ("node", f"-CA ca.pem -CAkey ca.key -addext subjectAltName=IP:{HOST}")):
        run(folder, *f"{new} -subj /CN={name} -keyout {name}.key -out {name}.pem {more}".split())
    (folder / "both.pem").write_text(
        "".join((folder / name).read_text() for name in ("ca.pem", "root.pem")))
    return [f"--tls-cert={folder}/node.pem", f"--tls-key={folder}/node.key",
            f"--tls-ca={folder}/both.pem"]


def main(kvserver: str) -> None:
    with scratch() as folder, Cluster(kvserver, folder, make_certificates(folder)) as cluster:
        cluster.found()
        leader = cluster.leader()
        version = tuple(map(int, run(folder, "node", "--version")[1:].split(".")))
        has_partial_chains = version >= (22, 9) or (20, 18) <= version < (21, 0)
        settings = plain_environment(
            folder, KV_URLS=",".join(node.http for node in [leader, *cluster.others(leader)]),
            KV_CA="ca.pem" if has_partial_chains else "both.pem")
        program = Console(folder, "burst", 3 * PATIENCE)
        program.launch(["prlimit", "--nofile=1024:1024", "node", HERE / "burst.mjs"],
                       stdin=-1, stdout=-1, stderr=None, bufsize=0, env=settings)
        same(program.ask("begin"), "under way")
        leader.stop(kill=True)
        result = json.loads(program.ask("killed") or "null")
        print(result)
        expect(result, "the program has failed")
        same(result["counter"], 10_000)
        expect(result["namesMax"] <= 64, "too many names were kept")
        expect(result["socketsMax"] <= 3 * 64, "too many connections were open")


if __name__ == "__main__":
    main(*sys.argv[1:])
