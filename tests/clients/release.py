#!/usr/bin/env python3
"""release.py KVSERVER BUILD VERSION: packs a release, and installs its clients as users do.

It packs the finished build tree BUILD, and neither compiles nor downloads anything.
"""
from __future__ import annotations

import os
import pathlib
import re
import shutil
import subprocess
import sys
import zipfile
from typing import NamedTuple

from common import run, same
from rig.checks import expect, run_cases, skip
from rig.cluster import Cluster
from rig.process import scratch
from rig.tls import tls_flags

ROOT = pathlib.Path(__file__).resolve().parents[2]
CLIENTS, BUILD_PACKAGES = ROOT / "kvserver/clients", ROOT / "kvserver/ops/build-packages"
PYTHON = "/usr/bin/python3"  # Debian's pip and setuptools belong to it.
TOKEN = "9d1c5e0b7a3f4862c1d0"

PYTHON_USER = """
from importlib.util import find_spec

from kvserver_client import Cache, Lock

assert find_spec("kvserver_client.django")
with Cache(patience=240) as cache, Lock(cache, "pip", 240) as lock:
    lock.set("pip", "works")
    value: bytes | None = cache.get("pip")
    print(value)
    if not value:
        cache.set("pip", 1)  # type: ignore[arg-type]
"""
TYPESCRIPT_USER = """
import { Cache } from "kvserver-client";

const cache = new Cache({ patience: 240 });
const sum: number = await cache.incr("npm", { by: 2, signal: new AbortController().signal });
console.log(sum);
// @ts-expect-error
if (!sum) await cache.set("npm", { a: 1 });
"""
LONE_USERS = {
    "cache.py": [PYTHON, "-c", "from cache import Cache; print(Cache(patience=240).incr('py'))"],
    "cache.mjs": ["node", "--input-type=module", "-e", "import { Cache } from './cache.mjs';"
                  "console.log(await new Cache({ patience: 240 }).incr('js'))"],
    "cache.sh": ["bash", "-c", "source ./cache.sh; cache_patience=240 cache_incr sh"]}


class Release(NamedTuple):
    files: pathlib.Path
    version: str
    settings: dict[str, str]  # The variables that lead a client to the node.

    def new_folder(self, name: str) -> pathlib.Path:
        folder = self.files.with_name(name)
        folder.mkdir()
        return folder

    def pip_installs(self, folder: pathlib.Path, source: object) -> None:
        run(folder, PYTHON, "-m", "pip", "install", "--no-index", "--no-build-isolation",
            "--target=site", source)
        (folder / "user.py").write_text(PYTHON_USER)
        same(run(folder, PYTHON, "user.py", PYTHONPATH="site", **self.settings), "b'works'\n")


def used_checkout(folder: pathlib.Path) -> pathlib.Path:
    """Copies what build-packages reads, and lets pip and npm leave outdated files in the copy."""
    checkout, clients = folder / "checkout", folder / "checkout/kvserver/clients"
    for part in ("kvserver/clients", "kvserver/ops", "libraft/cmake"):
        shutil.copytree(ROOT / part, checkout / part)
    shutil.copy(ROOT / ".gitignore", checkout)
    for words in (["init"], ["add", "."]):
        run(checkout, "git", *words)
    run(folder, PYTHON, "-m", "pip", "install", "--no-index", "--no-build-isolation",
        "--target=site", clients)
    run(folder, "npm", "pack", "--offline", "--pack-destination", clients, clients)
    for name in ("build/lib/kvserver_client/cache.py", "build/lib/kvserver_client/outdated.py",
                 "commonjs/outdated.cjs"):
        (clients / name).write_text("outdated")
    return checkout


def no_package_has_what_pip_and_npm_have_left(release: Release) -> None:
    folder, clients = release.new_folder("left"), release.files.parent / "checkout/kvserver/clients"
    with zipfile.ZipFile(*release.files.glob("*.whl")) as wheel:
        same([name for name in wheel.namelist() if wheel.read(name) == b"outdated"], [])
    archive = run(folder, "tar", "-tf", *release.files.glob("*.tgz"))
    expect("outdated" not in archive, f"npm's archive has {archive}")
    same(run(clients, "git", "ls-files", "--others", "--exclude-standard"), "")
    # The Debian package comes from the real checkout, so its rule is applied to the copy here.
    rules = pathlib.Path(sys.argv[2], "cmake_install.cmake").read_text()
    rule = re.search(r'(file\(INSTALL[^)]*")[^"]*/kvserver/clients("[\s\S]*?)endif', rules)
    (folder / "rule.cmake").write_text(f"{rule[1]}{clients}{rule[2]}")
    run(folder, "cmake", f"-DCMAKE_INSTALL_PREFIX={folder}", "-P", "rule.cmake")
    sources = {name.split("/")[0] for name in run(clients, "git", "ls-files").splitlines()}
    same(set(os.listdir(folder / "share/doc/kvserver/clients")) - sources, set())


def the_npm_line_of_the_manual_works_with_ignore_scripts(release: Release) -> None:
    folder = release.new_folder("manual")
    (archive,) = {re.search(r"\./\$\(npm pack .*?\)", (ROOT / "docs/server" / page).read_text())[0]
                  for page in ("clients.md", "frameworks.md")}
    shutil.copytree(CLIENTS, folder / "clone/kvserver/clients",
                    ignore=shutil.ignore_patterns("commonjs"))
    (folder / "package.json").write_text("{}")
    (folder / ".npmrc").write_text(
        "ignore-scripts=true\noffline=true\naudit=false\nupdate-notifier=false\n")
    run(folder, "bash", "-c", "npm install " + archive.replace("REPO", "./clone"))
    same(run(folder, "node", "-p", "require('kvserver-client').Cache.name"), "Cache\n")


def all_files_have_the_version_and_a_checksum(release: Release) -> None:
    version, machine = release.version, run(release.files, "dpkg", "--print-architecture").strip()
    names = [f"kvserver-client-{version}.tgz", f"kvserver_{version}_{machine}.deb",
             f"kvserver_client-{version}-py3-none-any.whl",
             f"libraft-cpp-dev_{version}_{machine}.deb", f"raftctl_{version}_{machine}.deb"]
    same(sorted(file.name for file in release.files.iterdir()), ["SHA256SUMS", *names])
    same(sorted(run(release.files, "sha256sum", "--check", "SHA256SUMS", LC_ALL="C").splitlines()),
         [f"{name}: OK" for name in names])


def a_release_is_never_overwritten(release: Release) -> None:
    again = subprocess.run([BUILD_PACKAGES, "--pack", sys.argv[2], release.files], text=True,
                           capture_output=True)
    expect(again.returncode == 1 and "exists already" in again.stderr, f"it ends with {again}")


def pip_installs_the_wheel_with_its_types(release: Release) -> None:
    folder = release.new_folder("wheel")
    release.pip_installs(folder, *release.files.glob("*.whl"))
    run(folder, "mypy", "--strict", "user.py", PYTHONPATH="site")


def pip_installs_from_git(release: Release) -> None:
    folder = release.new_folder("git")
    shutil.copytree(CLIENTS, folder / "repository/kvserver/clients")
    git = ["git", "-C", "repository", "-c", "user.name=test", "-c", "user.email=test@localhost"]
    for words in (["init"], ["add", "."], ["commit", "--message=clients"]):
        run(folder, *git, *words)
    url = (folder / "repository").as_uri()
    release.pip_installs(folder, f"git+{url}#subdirectory=kvserver/clients")


def npm_installs_the_archive_with_its_types(release: Release) -> None:
    folder = release.new_folder("npm")
    (folder / "package.json").write_text("{}")
    run(folder, "npm", "install", "--offline", "--no-audit", "--no-update-notifier",
        *release.files.glob("*.tgz"))
    (folder / "user.mts").write_text(TYPESCRIPT_USER)
    run(folder, "tsc", "--strict", "--module", "node16", "--target", "es2022",
        "--skipDefaultLibCheck", "user.mts")
    same(run(folder, "node", "user.mjs", **release.settings), "2\n")


def each_file_works_when_copied_alone(release: Release) -> None:
    for name, command in LONE_USERS.items():
        folder = release.new_folder(name)
        shutil.copy(CLIENTS / name, folder)
        same(run(folder, *command, **release.settings), "1\n")


CASES = [all_files_have_the_version_and_a_checksum, a_release_is_never_overwritten,
         no_package_has_what_pip_and_npm_have_left,
         the_npm_line_of_the_manual_works_with_ignore_scripts,
         pip_installs_the_wheel_with_its_types, pip_installs_from_git,
         npm_installs_the_archive_with_its_types, each_file_works_when_copied_alone]


def main(kvserver: str, build: str, version: str) -> str | int:
    for tool in ("dpkg-shlibdeps", PYTHON, "git", "mypy", "npm", "tsc"):
        if not shutil.which(tool):
            return skip(f"{tool} is missing; tests/run --long installs it")
    with scratch() as folder:
        run(folder, used_checkout(folder) / "kvserver/ops/build-packages", "--pack",
            pathlib.Path(build).resolve(), "release")
        (folder / "tokens").touch(0o600)
        (folder / "tokens").write_text(f"admin {TOKEN}\n")
        cluster = Cluster(kvserver, folder, [*tls_flags(folder), "--token-file=tokens"], size=1)
        (node,) = cluster.nodes
        node.token = TOKEN
        cluster.found()
        settings = {"KV_URLS": f"https://{node.http}", "KV_CA": f"{folder}/node.pem",
                    "KV_TOKEN": TOKEN}
        return run_cases(CASES, Release(folder / "release", version, settings))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) == 4 else __doc__)
