#!/usr/bin/env -S python3 -B
"""Reports each class, function and folder of the product that is larger than its limit."""
import argparse
import sys
from collections import Counter
from pathlib import Path

from project_files import ROOT, project_files
from sizes import measure

# Each limit is the size of the product's largest. Split what exceeds it, or raise the limit and
# give the reason in the commit. Lower it when the largest shrinks.
FIELDS_MAX = 40  # A class or struct has at most this many non-static data members.
METHODS_MAX = 139  # A class or struct has at most this many methods, with its constructors.
LINES_MAX = 113  # A function has at most this many lines, from signature to last brace.
FILES_MAX = 44  # A folder has at most this many files, without those of its subfolders.

PRODUCT = ("libraft", "kvserver", "tests/simulation/raft-sim")

Sizes = list[tuple[int, str]]  # Each size has a sentence that says what has that size.


def sizes_below(root: Path) -> tuple[Sizes, Sizes, Sizes, Sizes]:
    """Returns the product's sizes: fields and methods of classes, functions, and folders."""
    files = [file for file in project_files(root) if any(map(file.is_relative_to, PRODUCT))]
    fields: Sizes = []
    methods: Sizes = []
    functions: Sizes = []
    for file in files:
        if file.suffix in (".cpp", ".hpp"):
            found = measure((root / file).read_text())
            for kind in found.classes:
                where = f"{file}:{kind.line}: {kind.name}"
                fields.append((kind.fields, f"{where} has {kind.fields} fields"))
                methods.append((kind.methods, f"{where} has {kind.methods} methods"))
            functions += [(one.lines, f"{file}:{one.line}: {one.name} has {one.lines} lines")
                          for one in found.functions]
    counts = Counter(file.parent for file in files)
    folders = [(n, f"{folder} has {n} files") for folder, n in counts.items()]
    return fields, methods, functions, folders


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--largest", type=int, nargs="?", const=5, metavar="N",
                        help="prints the N largest of each kind instead; N is 5 by default")
    largest = parser.parse_args().largest
    limits = {"FIELDS_MAX": FIELDS_MAX, "METHODS_MAX": METHODS_MAX, "LINES_MAX": LINES_MAX,
              "FILES_MAX": FILES_MAX}
    status = 0
    for (name, limit), sizes in zip(limits.items(), sizes_below(ROOT)):
        if not sizes:
            sys.exit(f"found nothing to compare with {name}")
        sizes.sort(reverse=True)
        if largest:
            print(f"{name} is {limit}", *(f"  {text}" for _, text in sizes[:largest]), sep="\n")
            continue
        for text in (text for size, text in sizes if size > limit):
            print(f"{text}, but {name} in tests/style/tidy/growth.py is {limit}")
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
