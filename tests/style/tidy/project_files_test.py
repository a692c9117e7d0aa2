#!/usr/bin/env -S python3 -B
"""project_files_test.py TIDY_TEST: runs the checks on a copy of the sources that has stray files.

Catches a check that fails because of a user's own file, and a committed file that no check sees.
"""
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from project_files import ROOT, TOP, is_text, project_files

UNTIDY = "#include <boost/beast.hpp>\nint  main( ){} // TO" + "DO: [a link](to/nowhere)\n"
STRAY = ("demo.log", "main.cpp", "notes.md", "mine/main.cpp", "node-1/log/LOG", "kvserver/demo.log",
         "tests/node-1/identity", "tests/node-1/log/LOG", "kvserver/clients/build/lib/cache.py",
         "libraft/examples/ledger/out/CMakeCache.txt", "libraft/examples/ledger/out/id.cpp",
         "kvserver/clients/node_modules/keyv/README.md")


class Copy(unittest.TestCase):
    def setUp(self):
        self.root = Path(tempfile.mkdtemp(prefix="tidy test "))
        self.addCleanup(shutil.rmtree, self.root)
        subprocess.run(["cp", "-a", *TOP, self.root], cwd=ROOT, check=True)

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def check(self, passes, *command):
        ended = subprocess.run(command, text=True, capture_output=True,
                               env={**os.environ, "LIBRAFT_SOURCE_FOLDER": str(self.root)})
        self.assertEqual(ended.returncode == 0, passes, ended.stdout + ended.stderr)
        return ended.stdout

    def test_stray_files_are_not_judged(self):
        for name in STRAY:
            self.write(name, UNTIDY)
        self.write("libraft/examples/counter", "\x7fELF\0" + UNTIDY)
        for number in range(100):
            self.write(f"kvserver/node-{number}.log", "")
        self.assertEqual(project_files(self.root), project_files())
        self.check(True, TIDY_TEST, "[files]")
        self.check(True, self.root / "tests/style/tidy/growth.py")

    def test_a_new_source_in_a_folder_of_the_project_is_judged(self):
        self.write("kvserver/api/new.cpp", "int f() {\n" + "  f();\n" * 1000 + "}\n")
        self.assertIn("api/new.cpp", self.check(False, TIDY_TEST, "every source file is built"))
        self.assertIn("api/new.cpp", self.check(False, self.root / "tests/style/tidy/growth.py"))


class History(unittest.TestCase):
    def test_every_text_file_in_git_is_judged(self):
        if not shutil.which("git") or not (ROOT / ".git").exists():
            return print("skipped: the list of committed files needs git and its history")
        listed = subprocess.check_output(["git", "ls-files", "-z"], cwd=ROOT, text=True)
        left_out = set(map(Path, listed.split("\0"))) - set(project_files())
        self.assertFalse([file for file in left_out if file.parts and (
            file.parts[0] not in TOP or (ROOT / file).is_file() and is_text(ROOT / file))])


if __name__ == "__main__":
    TIDY_TEST = sys.argv.pop(1) if len(sys.argv) > 1 else sys.exit(__doc__)
    unittest.main()
