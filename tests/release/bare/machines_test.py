#!/usr/bin/env -S python3 -B
"""machines_test.py [CHECKOUT]: runs the scripts of the build on imitated machines.

The package managers, CMake and Ninja are mocks, so nothing is installed or compiled.
"""
import re
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path

HERE = Path(__file__).resolve().parent
SCRIPTS = ("libraft/cmake", "tests/run", "tests/support/steps.sh", "kvserver/ops/build-packages")
REAL = ("awk bash cat cp cut dirname dpkg env flock grep head ln ls mkdir mktemp mv nproc "
        "realpath rm tac tail tee touch wc").split()
MOCKS = "apt-cache apt-get cmake ctest dpkg-deb dpkg-query id ninja sed sudo".split()
# `demo` is kvserver/demo up to its first node. `obey` runs the commands for root that it is given.
FUNCTIONS = """
call() { bash -euo pipefail -c "source libraft/cmake/bootstrap.sh; $1"; }
build() { call 'build_shared_tree kvserver'; }
demo() { call 'install_packages build' && build; }
obey() { grep -o 'apt-get [ui].*' | USER_ID=0 bash -e; }
"""
GIB = 1 << 30


def boost(release, is_default=False):
    return {f"libboost{part}{suffix}-dev": f"{release}.0" for part in ("", "-program-options")
            for suffix in ([release, ""] if is_default else [release])}


TOOLS = dict.fromkeys("g++ cmake ninja-build libjemalloc-dev librocksdb-dev libssl-dev curl "
                      "catch2 ccache python3".split(), "1")
OLD_BOOST = boost("1.74", is_default=True)
UBUNTU_22 = TOOLS | OLD_BOOST
DEBIAN_12 = UBUNTU_22 | boost("1.81")
DEBIAN_13 = TOOLS | boost("1.83", is_default=True) | boost("1.88")
NO_APT = ("apt-cache", "apt-get", "dpkg", "dpkg-deb", "dpkg-query")
HEADERS = ("rocksdb/db.h", "boost/version.hpp", "openssl/ssl.h")

CONDA = "CONDA_PREFIX=$MACHINE/env "
ADVICE = r"micromamba create -y -f libraft/environment\.yml"
SYSTEM = r"cmake new tree, prefix \[\]"
UNPACKED = r"cmake new tree, prefix \[/checkout/build/boost/usr\]"
ENVIRONMENT = r"cmake new tree, prefix \[/env\]"


@dataclass
class Row:
    """The command must succeed. The patterns apply to its output, followed by the mocks' calls."""
    name: str
    command: str
    wanted: list
    unwanted: str = "(?!)"
    installed: dict = field(default_factory=dict)
    mirror: dict = field(default_factory=DEBIAN_12.copy)
    lacks: tuple = ()
    files: dict = field(default_factory=dict)


def jobs(name, count, free_gib=64, group="0::/", limits=(), variables=""):
    files = {f"sys/fs/cgroup/{file}": text for file, text in dict(limits).items()}
    files |= {"proc/meminfo": f"MemFree: 1 kB\nMemAvailable:   {free_gib << 20} kB",
              "proc/self/cgroup": group}
    return Row(name, f"{variables} build", [f"ninja .* -j{count} "], files=files, lacks=NO_APT)


ROWS = [
    Row("empty Debian 12", "demo", ["install .* libboost1.81-dev", SYSTEM], "download|conda"),
    Row("empty Debian 13, as root", "USER_ID=0 demo", ["install .* libboost-dev"], "download|sudo",
        mirror=DEBIAN_13, files={"lists": ""}),
    Row("nothing is missing", "demo", [SYSTEM], "apt-get", TOOLS | boost("1.81")),
    Row("apt speaks German", "LANGUAGE=de demo", [SYSTEM]),

    Row("old Boost", "demo; tests/run",
        [UNPACKED, r"ctest prefix \[(/checkout/build/boost/usr)\] headers \[\1/include\]"],
        "install .*boost|(?s:download.*download)|starting again", OLD_BOOST),
    Row("old Boost needs no root, and is linked statically", "demo; ls -R build/boost",
        [UNPACKED, "variant-static"], "sudo|variant-shared", UBUNTU_22),
    Row("old Boost, no lists", "demo", [UNPACKED], installed=UBUNTU_22, files={"lists": ""}),
    Row("old Boost, unpacking fails once", "BROKEN=dpkg-deb demo && exit 1; ls build; demo",
        [ADVICE, UNPACKED], "^boost", UBUNTU_22),
    Row("old Boost, a prefix of the user", "CMAKE_PREFIX_PATH=/own demo", ["boost/usr:/own"],
        installed=UBUNTU_22),
    Row("old Boost, newer default", "demo", ["download .*libboost1.83-dev", UNPACKED],
        installed=TOOLS | boost("1.74"), mirror=DEBIAN_13),
    Row("a newer Boost than the default", "demo", ["install .*options1.88-dev", SYSTEM], "download",
        TOOLS | {"libboost1.88-dev": "1.88.0"}, DEBIAN_13),
    Row("old Boost is removed", "demo; sed -i /boost/d ../installed; demo",
        [UNPACKED, "starting again", SYSTEM], installed=UBUNTU_22),

    Row("no sudo", "! demo", ["apt-get install .*libboost1.81-dev", ADVICE], lacks=("sudo",)),
    Row("no sudo, Debian 13", "demo |& obey; demo", [SYSTEM], mirror=DEBIAN_13, lacks=("sudo",)),
    Row("no sudo, no lists", "demo |& obey; demo |& obey; demo", [SYSTEM], mirror=DEBIAN_13,
        lacks=("sudo",), files={"lists": ""}),
    Row("no sudo, old Boost", "demo |& obey; demo", [UNPACKED], installed=OLD_BOOST,
        lacks=("sudo",)),
    Row("sudo refuses", "! BROKEN=sudo demo", ["sudo fails", "  apt-get install g", ADVICE],
        "sudo .* install"),
    Row("Ubuntu 22.04", "! demo", ["cannot get libboost", ADVICE], "get install", {}, UBUNTU_22),
    Row("Ubuntu 22.04, old Boost", "! demo", ["cannot get Boost", ADVICE], "get install", OLD_BOOST,
        UBUNTU_22),
    Row("no apt, nothing is missing", "demo", [SYSTEM], "conda", lacks=NO_APT),
    Row("no apt, no CMake", "! demo", [ADVICE], lacks=(*NO_APT, "cmake", "ninja")),
    Row("no apt, no library", "! BROKEN=cmake demo", ["cmake fails", ADVICE], lacks=NO_APT),

    Row("conda", f"{CONDA} demo; {CONDA} tests/run", [ENVIRONMENT], "apt-get|again", OLD_BOOST),
    Row("conda, no apt", CONDA + "demo", [ENVIRONMENT], lacks=NO_APT),
    Row("conda lacks a package", f"! BROKEN=cmake {CONDA} demo", [ADVICE], "apt-get"),
    Row("conda makes no Debian package", f"! {CONDA} kvserver/ops/build-packages", ["deactivate"]),
    *(Row(f"conda without {header}", f"rm ../env/include/{header}; build; {CONDA} demo",
          ["apt-get install", r"old tree, prefix \[\]"], "conda|/env") for header in HEADERS),
    Row("system, then conda", f"build; {CONDA} build", ["starting again", ENVIRONMENT]),
    Row("conda, then system", f"{CONDA} tests/run; build",
        ["starting again", SYSTEM + ".*TESTS=OFF"]),
    Row("another environment", f"cp -r ../env ../two; CONDA_PREFIX=../two build; {CONDA} build",
        ["starting again", ENVIRONMENT]),
    Row("a development tree, then conda", f"tests/run --dev; {CONDA} tests/run --dev",
        ["starting again", ENVIRONMENT]),

    jobs("much memory", 10),
    jobs("little memory", 4, free_gib=8),
    jobs("memory for no compiler", 1, free_gib=1),
    jobs("container", 2, limits={"memory.max": 4 * GIB}),
    jobs("container that throttles", 2, limits={"memory.max": "max", "memory.high": 4 * GIB}),
    jobs("container in use", 2, limits={
        "memory.max": 8 * GIB, "memory.stat": f"anon {4 * GIB}\nfile {4 * GIB}\nanon_thp 0"}),
    jobs("limit of a parent group", 2, group="0::/a/b",
         limits={"a/memory.max": 4 * GIB, "a/b/memory.max": "max"}),
    jobs("cgroup v1", 2, group="4:memory:/docker/a\n0::/",
         limits={"memory/memory.limit_in_bytes": 4 * GIB}),
    jobs("cgroup v1 without a limit", 10, group="4:memory:/",
         limits={"memory/memory.limit_in_bytes": (1 << 63) - 4096}),
    jobs("the user wants fewer", 1, variables="CMAKE_BUILD_PARALLEL_LEVEL=1"),
    jobs("the user wants more", 20, free_gib=1, variables="CMAKE_BUILD_PARALLEL_LEVEL=20"),
    jobs("an empty level", 4, free_gib=8, variables="CMAKE_BUILD_PARALLEL_LEVEL="),
    Row("a level of 0", "! CMAKE_BUILD_PARALLEL_LEVEL=0 build", ["not a positive"], "^ninja"),
    Row("unknown memory", "build", ["ninja .* -j10 "]),
]


def make_machine(row, machine, checkout):
    packages = {"installed": row.installed, "lists": row.mirror, "mirror": row.mirror}
    files = {file: "\n".join(map(" ".join, each.items())) for file, each in packages.items()}
    files |= {"calls": ""} | {f"env/include/{header}": "" for header in HEADERS} | row.files
    links = {f"checkout/{script}": checkout / script for script in SCRIPTS}
    links |= {f"bin/{name}": HERE / "mock" if name in MOCKS else shutil.which(name)
              for name in REAL + MOCKS if name not in row.lacks}
    for path in files | links:
        (machine / path).parent.mkdir(parents=True, exist_ok=True)
    for path, text in files.items():
        (machine / path).write_text(text and f"{text}\n")
    for path, target in links.items():
        (machine / path).symlink_to(target)


def passes(row, checkout):
    with tempfile.TemporaryDirectory(prefix="a machine ") as folder:
        machine = Path(folder).resolve()
        make_machine(row, machine, checkout)
        done = subprocess.run(
            ["bash", "-ec", FUNCTIONS + row.command], cwd=machine / "checkout", text=True,
            env={"PATH": f"{machine}/bin", "MACHINE": machine, "USER_ID": "1000"},
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        text = (done.stdout + (machine / "calls").read_text()).replace(str(machine), "")
    faults = [f"lacks {wanted!r}" for wanted in row.wanted if not re.search(wanted, text, re.M)]
    faults += [f"has {found[0]!r}" for found in re.finditer(row.unwanted, text, re.M)]
    if done.returncode != 0:
        faults.append(f"exits with {done.returncode}")
    print(f"FAILED {row.name}: {', '.join(faults)}\n{text}" if faults else f"passed {row.name}")
    return not faults


if __name__ == "__main__":
    root = Path(sys.argv[1]).resolve() if sys.argv[1:] else HERE.parents[2]
    sys.exit(0 if all([passes(row, root) for row in ROWS]) else 1)
