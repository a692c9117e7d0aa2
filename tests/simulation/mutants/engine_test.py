"""Tests the mutation engine on small texts. A mutant in the wrong place would prove nothing."""
import tempfile
import unittest
from pathlib import Path

from engine.mutant import Error, UnitTest, read_mutant, with_seed
from engine.splice import splice
from engine.trial import arguments_for, violation_in

CHANGE = "== a.cpp\n-- expression\na\n-- instead\nb\n"


def spliced(source, *changes):
    """Each change is a kind, a fragment and its replacement. The mutants are 10, 20 and so on."""
    mutants = [read_mutant(f"{row}_a.mutant", "name: a\nexpects: V1\n== sub/a.cpp\n"
                           f"-- {kind}\n{original}\n-- instead\n{instead}\n")
               for row, (kind, original, instead) in enumerate(changes, 1)]
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "sub").mkdir()
        Path(folder, "sub/a.cpp").write_text(source)
        return splice(mutants, Path(folder))[Path("sub/a.cpp")].replace("mutant_is_on", "on")


class SpliceTest(unittest.TestCase):
    def test_each_kind_becomes_a_switch(self):
        self.assertEqual(spliced("x = a + b;", ("expression", "a + b", "a")),
                         "x = (on(10) ? (a) : (a + b));")
        self.assertEqual(spliced("go(); stop();", ("statement", "go();", "wait();")),
                         "if (on(10)) { wait(); } else { go(); } stop();")
        self.assertEqual(spliced("int a;", ("declaration", "int a;", "int b;")), "int b;\nint a;")

    def test_mutants_may_share_a_fragment(self):
        self.assertEqual(spliced("x = a;", ("expression", "a", "b"), ("expression", "a", "c")),
                         "x = (on(10) ? (b) : on(20) ? (c) : (a));")

    def test_a_fragment_may_lie_within_another(self):
        self.assertEqual(spliced("f(a);", ("expression", "a", "b"), ("statement", "f(a);", ";")),
                         "if (on(20)) { ; } else { f((on(10) ? (b) : (a))); }")

    def test_a_line_break_hides_no_fragment(self):
        self.assertEqual(spliced("x = a +\n  b;", ("expression", "a + b", "0")),
                         "x = (on(10) ? (0) : (a +\n  b));")

    def test_every_fragment_that_does_not_fit_is_reported(self):
        with self.assertRaisesRegex(Error, "(?s)1: .* not in sub/a.cpp.*2: .* more than once.*"
                                           "5: 3 gives .* another kind.*4: .* overlaps"):
            spliced("x = a + b + c;", ("expression", "d", "0"), ("expression", "+", "0"),
                    ("expression", "a + b", "0"), ("expression", "b + c", "0"),
                    ("statement", "a + b", ";"))


class FormatTest(unittest.TestCase):
    def test_a_mutant_may_name_a_unit_test(self):
        mutant = read_mutant("04a_a.mutant", 'name: a\ntest: a_test "one, [two]"\n' + CHANGE)
        self.assertEqual((mutant.id, mutant.number), ("04a", 41))
        self.assertEqual(mutant.test, UnitTest("a_test", "one, [two]"))
        self.assertEqual(arguments_for(mutant, 0, Path()), [r"one\, \[two]"])

    def test_a_mutant_may_also_name_a_scope(self):
        mutant = read_mutant("04_a.mutant", "name: a\nexpects: R1\nscope: --reads 1\n" + CHANGE)
        self.assertEqual((mutant.program, mutant.scope), ("raft-sim", ["--reads", "1"]))

    def test_wrong_files_are_refused(self):
        for text, message in ((CHANGE, "either expects: or test:"),
                              ('expects: V1\ntest: a "b"\n' + CHANGE, "either expects: or test:"),
                              ("test: a b\n" + CHANGE, "takes PROGRAM"),
                              ("expects: V1\nscript: absent.txt\n" + CHANGE, "no script"),
                              ("expects: V1\nscript: a.txt\nnodes: 3\n" + CHANGE, "exclude"),
                              ("expects: V1\n", "changes nothing"),
                              ("expects: V1\n== a.hpp\n", "not a .cpp"),
                              ("expects: V1\n== a.cpp\n-- line\na\n", "no kind of change")):
            with self.subTest(text), self.assertRaisesRegex(Error, message):
                read_mutant("01_a.mutant", "name: a\n" + text)

    def test_a_new_seed_leaves_the_rest_of_a_script(self):
        self.assertEqual(with_seed("# The seed 7\nseed 7\ncalm\n", 12),
                         "# The seed 7\nseed 12\ncalm\n")

    def test_violations_are_read_without_source_lines(self):
        self.assertIsNone(violation_in("  violations 0\n"))
        self.assertEqual(violation_in("seed 3 violates V1: no leader\n"), ("V1", "no leader"))
        self.assertEqual(violation_in("violation 3 C1 asserted: !violation at a.cpp:7 C1: old\n"),
                         ("C1", "(asserted) old"))


if __name__ == "__main__":
    unittest.main()
