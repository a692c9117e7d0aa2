#!/usr/bin/env python3
"""files.py PACKAGE...: lists what /usr would hold on a bare Debian with these installed packages.

The names are relative to /usr, and each ends with a zero byte, as tar reads them.
"""
import functools
import glob
import os
import re
import subprocess
import sys

FIELDS = "${db:Status-Status};${Package};${Essential} ${Priority};${Provides};" \
    "${Pre-Depends},${Depends}\n"


def query(*arguments: str) -> list[str]:
    return subprocess.check_output(["dpkg-query", *arguments], text=True).splitlines()


def names(relations: str) -> list[str]:
    """Without versions and architectures."""
    return re.findall(r"(?:^|[,|]) *([a-z0-9][a-z0-9+.-]*)", relations)


def closure(wanted: list[str]) -> set[str]:
    """Debian's minimal system, these packages, and all that they depend on."""
    needs: dict[str, str] = {}
    providers: dict[str, list[str]] = {}
    waiting = ["apt", *wanted]
    for line in query("--show", "--showformat", FIELDS):
        status, package, rank, provides, depends = line.split(";")
        if status != "installed":
            continue
        needs[package] = depends
        providers.setdefault(package, []).insert(0, package)
        for name in names(provides):
            providers.setdefault(name, []).append(package)
        if rank.startswith("yes") or rank.endswith("required"):
            waiting.append(package)
    found: set[str] = set()
    while waiting:
        package = waiting.pop()
        if package in found:
            continue
        found.add(package)
        for need in needs[package].split(","):
            choices = [each for name in names(need) for each in providers.get(name, [])]
            if choices and not {*found, *waiting}.intersection(choices):
                waiting.append(choices[0])
    return found


def main() -> None:
    resolve = functools.cache(os.path.realpath)  # /bin and /lib are links into /usr.
    paths = set()
    for path in query("--listfiles", *closure(sys.argv[1:])):
        if path.startswith("/"):
            paths.add(os.path.join(resolve(os.path.dirname(path)), os.path.basename(path)))
    # Python compiles its library at the installation. It imports none of that without the source.
    for folder in {os.path.dirname(path) for path in paths if path.endswith(".py")}:
        paths.update(glob.glob(f"{folder}/__pycache__/*"))
    for path in sorted(paths):
        is_needed = path.startswith("/usr/") and not path.startswith("/usr/share/doc/")
        if is_needed and os.path.lexists(path):
            print(path.removeprefix("/usr/"), end="\0")


if __name__ == "__main__":
    main()
