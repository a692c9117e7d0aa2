#!/usr/bin/env -S python3 -B
"""same_code.py FROZEN TODAY [FOLDER...]: do two C++ sources differ only in comments and spacing?

Also compares the headers that they include in quotes. A header of FROZEN may lie in a FOLDER.
Prints the files that the answer depends on. Exit code 0: they have the same code.
"""
import re
import sys
from pathlib import Path

# Literals and the names of headers are taken whole, since they may contain spaces and slashes.
PIECE = re.compile(r'''
    (?P<gap>(?:\s|//(?:\\\n|[^\n])*|/\*.*?\*/)+)
  | \w*R"(?P<delimiter>[^(]*)\(.*?\)(?P=delimiter)"
  | "(?:\\.|[^"\\])*" | '(?:\\.|[^'\\])*' | \#include\ <[^>]*>
  | \d[\w']* | \w+ | .''', re.S | re.X)


def code_of(text):
    def plain(piece):
        if not piece["gap"]:
            return piece[0]
        # A line break ends a directive of the preprocessor, unless it is inside a comment.
        return "\n" if "\n" in re.sub(r"(?s)//[^\n]*|/\*.*?\*/", "", piece[0]) else " "

    return PIECE.sub(plain, text).strip()


def find(name, folders):
    return next(((at / name).resolve() for at in folders if (at / name).is_file()), None)


def is_same(frozen, today, folders, compared):
    """Adds each pair of files that it reads to `compared`."""
    if not frozen or not today:
        return False
    if (frozen, today) in compared:
        return True
    compared.add((frozen, today))
    code = code_of(frozen.read_text())
    return code == code_of(today.read_text()) and all(
        is_same(find(name, [frozen.parent, *folders]), find(name, [today.parent]), folders,
                compared)
        for name in re.findall(r'# ?include ?"(.*?)"', code))


def main(frozen, today, *folders):
    compared = set()
    same = is_same(frozen.resolve(), today.resolve(), folders, compared)
    print(*sorted({file for pair in compared for file in pair}), sep="\n")
    return 0 if same else 1


if __name__ == "__main__":
    sys.exit(main(*map(Path, sys.argv[1:])) if len(sys.argv) >= 3 else __doc__)
