#!/usr/bin/env python3
"""frameworks.py KVSERVER [PYTHON]: runs Django and gevent on the installed Python package.

PYTHON is an interpreter that has both, by default Debian's. The node has TLS and tokens.
"""
from __future__ import annotations

import pathlib
import shutil
import subprocess
import sys

from common import plain_environment, run
from rig.checks import skip
from rig.cluster import Cluster
from rig.process import scratch
from rig.tls import tls_flags

HERE = pathlib.Path(__file__).resolve().parent
CLIENTS = HERE.parents[1] / "kvserver/clients"
ADMIN, DJANGO = "9d1c5e0b7a3f4862c1d0", "5f1c9a7e3b6d2840a7e9"


def main(kvserver: str, python: str = "/usr/bin/python3") -> int:
    if subprocess.run([python, "-c", "import django, gevent, wheel"]).returncode:
        return skip("Django, gevent or pip is missing; tests/run --long installs them")
    with scratch() as folder:
        shutil.copytree(CLIENTS, folder / "source")  # pip leaves files where it builds.
        run(folder, python, "-m", "pip", "install", "--no-index", "--no-build-isolation",
            "--target=site", "./source")
        (folder / "tokens").touch(0o600)
        (folder / "tokens").write_text(f"admin {ADMIN}\nwrite {DJANGO} prefix=django/\n")
        flags = [*tls_flags(folder), "--token-file=tokens", "--default-ttl=1h", "--max-data=8MiB"]
        cluster = Cluster(kvserver, folder, flags, size=1)
        (node,) = cluster.nodes
        node.token = ADMIN
        cluster.found()
        # The clients' own folder is on the path too, where it must not hide Django.
        environment = plain_environment(folder, PYTHONPATH=f"{folder}/site:{CLIENTS}",
                                        NODE=f"https://{node.http}", CA=f"{folder}/node.pem",
                                        ADMIN=ADMIN, DJANGO=DJANGO)
        codes = [subprocess.run([python, "-B", HERE / program], cwd=folder, env=environment
                                ).returncode for program in ("django_cases.py", "gevent_user.py")]
        return int(any(codes))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) in (2, 3) else __doc__)
