"""Catches a frozen example that is not built, although its code differs from today's."""
import tempfile
import unittest
from pathlib import Path

from same_code import code_of, is_same


class SameCode(unittest.TestCase):
    def test_comments_and_indentation_do_not_count(self):
        self.assertEqual(code_of("// One.\nint a = 1'000;  // It's \"a\".\n\n  f(/* b */ '\"');\n"),
                         code_of("/* Two\n lines. */\nint a = 1'000;\nf( '\"');  // Other.\n"))

    def test_all_code_counts(self):
        for one, other in (('f("http://a");', 'f("http://b");'),
                           ('f("a b");', 'f("a  b");'),
                           ('f("\\" // a");', 'f("\\" // b");'),
                           ('f(\'"\', "// a");', 'f(\'"\', "// b");'),
                           ('f(R"x(")"\n// a\n)x");', 'f(R"x(")"\n// b\n)x");'),
                           ("/* // */ a();", "/* // */ b();"),
                           ("// /*\na(); // */", "// /*\nb(); // */"),
                           ("a + +b", "a ++b"),
                           ("#define A\nb", "#define A /*\n*/ b")):
            self.assertNotEqual(code_of(one), code_of(other))

    def test_each_header_counts_wherever_it_lies(self):
        files = {"main.cpp": '#include "a.hpp"\n', "a.hpp": '#include "b.hpp"\n',
                 "b.hpp": '#include "a.hpp"\nint b;\n'}
        with tempfile.TemporaryDirectory() as top:
            frozen, earlier, today = (Path(tempfile.mkdtemp(dir=top)) for _ in range(3))
            for name, text in files.items():
                (today / name).write_text(text)
                ((frozen if name == "main.cpp" else earlier) / name).write_text(text)
            sources = frozen / "main.cpp", today / "main.cpp"
            self.assertTrue(is_same(*sources, [earlier], set()))
            self.assertFalse(is_same(*sources, [], set()))
            (today / "b.hpp").write_text(files["b.hpp"].replace("int", "long"))
            self.assertFalse(is_same(*sources, [earlier], set()))


if __name__ == "__main__":
    unittest.main()
