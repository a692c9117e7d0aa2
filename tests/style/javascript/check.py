#!/usr/bin/env python3
"""Runs ESLint on the JavaScript client and the dashboard, and TypeScript on the dashboard.

npm installs both from its registry, in the versions of package-lock.json.
"""
import pathlib
import shutil
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
KVSERVER = HERE.parents[2] / "kvserver"
CHECKS = (["eslint", "--max-warnings=0", "ui", "clients/*.mjs"], ["tsc"])


def main() -> int:
    if not shutil.which("npm"):
        print("skipped: npm is missing; tests/run --long installs it")
        return 77
    with tempfile.TemporaryDirectory() as folder:
        project = pathlib.Path(shutil.copytree(HERE, f"{folder}/project"))
        for source in (KVSERVER / "api/ui", KVSERVER / "clients"):
            shutil.copytree(source, project / source.name)
        subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--prefer-offline",
                        "--loglevel=error"], cwd=project, check=True)
        return max(subprocess.call([project / "node_modules/.bin" / tool, *words], cwd=project) != 0
                   for tool, *words in CHECKS)


if __name__ == "__main__":
    sys.exit(main())
