#!/usr/bin/env -S python3 -B
"""clients.py KVSERVER CLIENTS RELEASE CACHE_USER [PROGRAM...]: runs programs of the clients' users.

The programs of that release run against the clients in the folder CLIENTS. Each gets a folder with
only the files that its author had to copy. CACHE_USER is cache_user.cpp, compiled with cache.hpp.
"""
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile

from releases import FIXTURES
from rig.checks import expect
from rig.node import nodes_at, wait_ready
from rig.ports import HOST, take_ports
from rig.process import environment, scratch

# What runs a program, and which clients it needs.
PROGRAMS = {
    "cache_user.py": ([sys.executable], ["cache.py"]),
    "recipes_user.py": ([sys.executable], ["cache.py", "recipes.py"]),
    "cache_user.mjs": (["node"], ["cache.mjs"]),
    "cache_user.sh": (["bash"], ["cache.sh"]),
    "cache_user.cpp": (None, []),
}


def main(top, binary, clients, release, compiled, *chosen):
    sources = FIXTURES.with_name("examples") / release / "clients"
    plain, guarded = nodes_at(binary, top, take_ports(4)[0], 2)
    plain.start("--bootstrap")
    guarded.start("--bootstrap", guarded.use_tokens(FIXTURES / "b8cf9d4" / "tokens"))
    wait_ready([plain, guarded])
    with socket.socket() as dead:
        dead.bind((HOST, 0))  # It does not listen, so it refuses connections.
        words = [plain.http, f"{HOST}:{dead.getsockname()[1]}", guarded.http, guarded.token]
        for name in chosen or PROGRAMS:
            runner, needed = PROGRAMS[name]
            folder = tempfile.mkdtemp(dir=top)
            for file in (sources / name, *(pathlib.Path(clients, each) for each in needed)):
                shutil.copy(file, folder)
            command = [*runner, name] if runner else [os.path.abspath(compiled)]
            ended = subprocess.run([*command, *words], cwd=folder, timeout=300, text=True,
                                   env=environment(no_proxy=HOST), stdout=subprocess.PIPE)
            expect((ended.returncode, ended.stdout) == (0, "done\n"), f"{name}: {ended}")
            print(name, "works", flush=True)


if __name__ == "__main__":
    with scratch() as temporary:
        main(temporary, *sys.argv[1:]) if len(sys.argv) >= 5 else sys.exit(__doc__)
