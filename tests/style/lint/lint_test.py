"""Runs the linters on a small project with unity builds and a precompiled header.

Catches a linter that passes because it checks nothing, and a clean result that outlives a change.
"""
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[3]

PROJECT = """
cmake_minimum_required(VERSION 3.25)
project(sample LANGUAGES CXX)
add_library(sample kvserver/old.cpp kvserver/new.cpp)
target_compile_definitions(sample PRIVATE ANSWER=42)
target_precompile_headers(sample PRIVATE <cstddef>)
set_target_properties(sample PROPERTIES UNITY_BUILD ON)
"""
EXEMPT = "tests/style/lint/*\ntests/style/tidy/*\nkvserver/old.?pp\n"


def half(name):
    return f"inline double {name}(int n) {{ return n / 2 * 1.0; }}\n"


class Project(unittest.TestCase):
    def setUp(self):
        self.root = Path(tempfile.mkdtemp(prefix="lint test "))
        self.addCleanup(shutil.rmtree, self.root)
        for name in (".clang-tidy", ".flake8", "tests/style/lint/run", "tests/style/lint/changed",
                     "tests/style/tidy/project_files.py"):
            self.write(name, (SOURCE / name).read_text())
        self.write("tests/style/lint/exempt", EXEMPT + "kvserver/old.sh\n")
        self.write("CMakeLists.txt", PROJECT)
        self.write("kvserver/old.hpp", half("in_old_header") + "using Number = double;\n")
        self.write("kvserver/old.cpp", half("in_old_source"))
        self.write("kvserver/old.sh", "echo $1\n")
        self.write("kvserver/new.cpp",
                   '#include "old.hpp"\ndouble part(Number n) { return n / ANSWER * 1.0; }\n')

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def lint(self, exit_code, *files, script="run"):
        result = subprocess.run(["python3", f"tests/style/lint/{script}", *files], cwd=self.root,
                                text=True, capture_output=True)
        self.assertEqual(result.returncode, exit_code, result.stdout + result.stderr)
        return result.stdout + result.stderr


class Lint(Project):
    def test_a_clean_result_holds_until_an_included_file_changes(self):
        self.assertIn("1 files checked", self.lint(0))
        self.assertEqual(len(list((self.root / "build/lint/clean").iterdir())), 1)
        self.write("kvserver/old.hpp", "using Number = int;\n")
        for _ in range(2):
            self.assertRegex(self.lint(1), "new.cpp:2:.*bugprone-integer-division")

    def test_each_linter_reports_new_files_only(self):
        expected = {
            "kvserver/alone.hpp": (half("in_new_header"), "bugprone-integer-division"),
            "libraft/null.cpp": ("int f() { int* p = nullptr; return *p; }\n", "NullDereference"),
            "tests/copy.cpp": ("struct S { S(S&&); };\nS::S(S&&) {}\n", "performance-noexcept"),
            "tests/name.cpp": ("int __count;\n", "reserved-identifier"),
            "tests/macro.cpp": ("#define _COUNT 1\n", "reserved-macro-identifier"),
            "tests/broken.cpp": ("int f() { return missing; }\n", "undeclared identifier"),
            "tests/long.py": (f"# {'x ' * 50}x\n", "E501"),
            "kvserver/untyped.py": ("def f(x):\n    return x\n", "no-untyped-def"),
            "kvserver/script": ("#!/bin/sh\necho $1\n", "SC2086"),
        }
        for name, (text, _) in expected.items():
            self.write(name, text)
        for stray in ("own.sh", "kvserver/clients/build/copy.sh"):
            self.write(stray, "echo $1\n")
        output = self.lint(1, "--analyser")
        reports = dict(part.split("\n", 1) for part in ("\n" + output).split("\n== ")[1:])
        self.assertEqual(reports.keys(), expected.keys())
        for name, (_, finding) in expected.items():
            self.assertIn(finding, reports[name])

    def test_sources_that_are_checked_together_are_analysed_with_their_headers(self):
        self.write("CMakeLists.txt", PROJECT.replace("new.cpp", "new.cpp kvserver/other.cpp"))
        self.write("kvserver/other.hpp", half("in_new_header"))
        self.write("kvserver/other.cpp",
                   '#include "other.hpp"\nint f() { int* p = nullptr; return *p; }\n')
        output = self.lint(1, "--analyser")
        self.assertIn("== kvserver/new.cpp kvserver/other.cpp\n", output)
        self.assertRegex(output, "other.cpp:2:.*NullDereference")
        self.assertRegex(output, "other.hpp:1:.*bugprone-integer-division")
        self.assertIn("3 files checked, 1 checks with findings", output)

    def test_the_analyser_reads_a_test_that_was_clean_without_it(self):
        self.write("tests/null.cpp", "int f() { int* p = nullptr; return *p; }\n")
        self.lint(0)
        self.assertIn("NullDereference", self.lint(1, "--analyser"))

    def test_an_exempt_path_that_does_not_exist_is_an_error(self):
        listed = (self.root / "tests/style/lint/exempt").read_text()
        self.write("tests/style/lint/exempt", listed + "kvserver/moved.cpp\ngone/*\n")
        self.assertIn("do not exist: kvserver/moved.cpp gone/*\n", self.lint(1, "kvserver/old.sh"))

    def test_a_mistyped_name_is_an_error(self):
        self.lint(2, "kvserver/nwe.cpp")


class Changed(Project):
    """The release has one finding, which shows whether all files are checked."""

    def setUp(self):
        super().setUp()
        self.write("kvserver/released.sh", "echo $1\n")
        self.write("kvserver/alone.hpp", "")
        self.write("kvserver/used.hpp", "template <class T> T half(T n) { return n / 2; }\n")
        self.write("kvserver/user.cpp", '#include "used.hpp"\nauto f() { return half(3); }\n')
        self.write("kvserver/clean.sh", "")
        self.write("tests/release/compat/releases.py", 'LAST = "last"\n')
        self.git("init")
        self.commit()
        self.git("tag", "last")

    def git(self, *words):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost", *words],
                       cwd=self.root, check=True, capture_output=True)

    def commit(self):
        self.git("add", ".")
        self.git("commit", "--message=change")

    def expect_findings_in(self, *names):
        output = self.lint(1 if names else 0, script="changed")
        found = [line[3:] for line in output.splitlines() if line.startswith("== ")]
        self.assertCountEqual(found, [f"kvserver/{name}" for name in names], output)

    def test_only_new_and_changed_files_are_checked(self):
        self.expect_findings_in()
        self.write("kvserver/committed.sh", "echo $1\n")
        self.write("kvserver/alone.hpp", half("in_changed_header"))
        self.commit()
        self.write("kvserver/clean.sh", "echo $1\n")
        self.write("kvserver/untracked.sh", "echo $1\n")
        self.expect_findings_in("committed.sh", "alone.hpp", "clean.sh", "untracked.sh")

    def test_a_changed_header_brings_the_sources_that_include_it(self):
        self.write("kvserver/used.hpp", "template <class T> double half(T n) { return n / 2; }\n")
        self.expect_findings_in("user.cpp")

    def test_a_file_that_is_no_longer_exempt_is_checked(self):
        self.write("tests/style/lint/exempt", EXEMPT)
        self.expect_findings_in("old.sh")

    def test_a_changed_configuration_brings_all_files(self):
        for name in (".clang-tidy", ".flake8", "tests/style/lint/run"):
            self.write(name, (SOURCE / name).read_text() + "# Changed.\n")
            self.expect_findings_in("released.sh")
            self.git("checkout", name)

    def test_without_the_history_all_files_are_checked(self):
        self.git("tag", "--delete", "last")
        self.expect_findings_in("released.sh")
        shutil.rmtree(self.root / ".git")
        self.expect_findings_in("released.sh")


if __name__ == "__main__":
    unittest.main()
