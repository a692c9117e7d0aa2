"""Bind mounts that stand for disks, in a mount namespace that ends with the test."""
import os
import subprocess
import sys

from .checks import skip


def enter_mount_namespace():
    """Runs the script again in a namespace of its own, or exits as a skipped test."""
    if "RIG_HAS_MOUNTS" in os.environ:
        return
    unshare = ["unshare", "--mount", *(["--map-root-user"] if os.geteuid() else [])]
    if subprocess.run([*unshare, "true"]).returncode != 0:
        sys.exit(skip("this system allows no mount namespaces"))
    os.execvpe("unshare", [*unshare, sys.executable, "-B", *sys.argv],
               {**os.environ, "RIG_HAS_MOUNTS": "1"})


def mount(disk, point):
    point.mkdir(0o700, exist_ok=True)
    subprocess.run(["mount", "--bind", disk, point], check=True)


def unmount(point):
    subprocess.run(["umount", "--lazy", point], check=True)
