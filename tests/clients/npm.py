#!/usr/bin/env python3
"""npm.py KVSERVER: tries the npm package with Keyv, cache-manager and TypeScript.

npm installs those from its registry, in the versions of npm/package-lock.json. The cluster has TLS,
and the programs have a token for the prefix keyv/ alone.
"""
from __future__ import annotations

import pathlib
import shutil
import subprocess
import sys
from typing import NamedTuple

from common import plain_environment, run, same
from rig.checks import PATIENCE, run_cases, skip
from rig.cluster import Cluster
from rig.process import Console, scratch
from rig.tls import tls_flags

HERE = pathlib.Path(__file__).resolve().parent
ADMIN, KEYV = "9d1c5e0b7a3f4862c1d0", "5f1c9a7e3b6d2840a7e9"


class Project(NamedTuple):
    folder: pathlib.Path
    cluster: Cluster
    settings: dict[str, str]  # The variables that lead a client to the cluster.


def install(folder: pathlib.Path) -> pathlib.Path:
    project = shutil.copytree(HERE / "npm", folder / "project")
    # This command keeps the caller's environment, which may say how to reach the registry.
    subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--prefer-offline",
                    "--loglevel=error"], cwd=project, check=True, timeout=3 * PATIENCE)
    clients = shutil.copytree(HERE.parents[1] / "kvserver/clients", folder / "clients")
    run(folder, "npm", "pack", "--offline", clients)
    package = project / "node_modules/kvserver-client"
    package.mkdir()
    run(package, "tar", "--strip-components=1", "-xf", *folder.glob("*.tgz"))
    return pathlib.Path(project)


def the_store_passes_the_suite_of_keyv_and_its_own(project: Project) -> None:
    print(run(project.folder, "node", "node_modules/vitest/vitest.mjs", "run", "--no-color",
              "--no-file-parallelism", f"--testTimeout={PATIENCE}000",
              f"--hookTimeout={PATIENCE}000", **project.settings))


def each_module_mode_of_typescript_has_types_and_runs(project: Project) -> None:
    run(project.folder, "node", "typescript.mjs", **project.settings)


def cache_manager_outlasts_the_loss_of_each_node(project: Project) -> None:
    program = Console(project.folder, "cache-manager", PATIENCE)
    program.launch(["node", "cache-manager.cjs"], stdin=-1, stdout=-1, stderr=None, bufsize=0,
                   env=plain_environment(project.folder, **project.settings))
    same(program.ask("first"), "first first 1")
    for count, node in enumerate(project.cluster.nodes, 2):
        node.stop(kill=True)
        same(program.ask(f"key-{count}"), f"first key-{count} {count}")
        node.start()
        project.cluster.wait_ready()


CASES = [the_store_passes_the_suite_of_keyv_and_its_own,
         each_module_mode_of_typescript_has_types_and_runs,
         cache_manager_outlasts_the_loss_of_each_node]


def main(kvserver: str, *only: str) -> str | int:
    if not shutil.which("npm"):
        return skip("npm is missing; tests/run --long installs it")
    with scratch() as folder:
        project = install(folder)
        (folder / "tokens").touch(0o600)
        (folder / "tokens").write_text(f"admin {ADMIN}\nwrite {KEYV} prefix=keyv/\n")
        cluster = Cluster(kvserver, folder,
                          [*tls_flags(folder), "--token-file=tokens", "--max-value=64KiB"])
        members = ",".join(f"{node.number}={node.raft}" for node in cluster.nodes)
        for node in cluster.nodes:
            node.token = ADMIN
            node.flags.append(f"--members={members}")
            node.start()
        cluster.wait_ready()
        settings = {"KV_URLS": ",".join(node.http for node in cluster.nodes),
                    "KV_CA": f"{folder}/node.pem", "KV_TOKEN": KEYV}
        return run_cases(CASES, Project(project, cluster, settings), only)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 1 else __doc__)
