#!/usr/bin/env -S python3 -B
"""Reports what docs/library/reference.md lacks of the public headers, or has in excess."""
import re
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
HEADERS = ROOT / "libraft/include/libraft"
# The page lists the calls of these headers, and only names the others.
LISTED = ("server", "node", "options", "offline", "file_snapshot", "session_pool", "sim",
          "metrics", "crc32c")
# These calls still work, but the manual teaches another way.
UNLISTED = {"execute_at_version"}
FREE = "Functions"  # The section of what belongs to no class.

Call = tuple[str, str]  # The section and the name.


def calls_of(header: str) -> Iterator[tuple[Call, str]]:
    """Yields each public function of a formatted header, with its comment."""
    section, indent, comment, is_public = FREE, "", "", True
    for line in (HEADERS / f"{header}.hpp").read_text().splitlines():
        if opened := re.match(r"(class|struct) (?:LIBRAFT_\w+ )?(\w+).* \{$", line):
            section, indent, is_public = opened[2], "  ", False
        elif line == "};":
            section, indent, is_public = FREE, "", True
        elif line in (" public:", " private:"):
            is_public = line == " public:"
        elif line.lstrip().startswith("///"):
            comment += line
        elif not re.match(r"\s*(template|LIBRAFT_\w+$)", line):
            line = line.replace("[[nodiscard]] ", "")
            named = re.match(indent + r"(?:\w[^(=]*[ *&])?(\w+)\(", line)
            if named and is_public and "= delete" not in line and not line.startswith("  explicit"):
                yield (section, named[1]), comment
            comment = ""


def main() -> int:
    page = (ROOT / "docs/library/reference.md").read_text()
    errc = (HEADERS / "error.hpp").read_text().split("enum class Errc")[1].split("};")[0]
    codes = re.findall(r"^  (\w+)(?: = 1)?, +///<", errc, re.M)
    declared = [found for header in LISTED for found in calls_of(header)
                if found[0][1] not in UNLISTED]
    if len(declared) < 60 or len(codes) < 20:
        sys.exit("the headers were not understood")

    rows: dict[Call, list[str]] = {}
    prose: dict[str, str] = {}
    for section, text in re.findall(r"^## (\w+)\n(.*?)(?=^## |\Z)", page, re.M | re.S):
        prose[section] = "".join(re.findall(r"^[^|].*", text, re.M))
        for row in re.findall(r"^\| (`.*)\|$", text, re.M):
            cells = [cell.strip() for cell in row.split("|")]
            rows.update({(section, name): cells for name in re.findall(r"(\w+)\(", cells[0])})

    faults = [f"has {section}: {name}, which no header declares"
              for section, name in rows.keys() - {call for call, _ in declared}]
    for (section, name), comment in declared:
        cells = rows.get((section, name), [])
        if len(cells) != 4 or cells[1] not in ("yes", "no"):
            faults.append(f"has no row for {section}: {name} that says whether it blocks")
            continue
        errors = re.findall(r"\w+", comment.partition("Error")[2])
        faults += [f"lacks the error {code} of {section}: {name}" for code in codes
                   if code in errors and f"`{code}`" not in cells[3] + prose[section]]
    faults += [f"does not explain the error {code}" for code in codes
               if not re.search(rf"^\| [^|]*`{code}`", page.partition("## Errors")[2], re.M)]
    faults += [f"does not name {file.name}" for file in HEADERS.glob("*.hpp")
               if f"`{file.name}`" not in page]
    for fault in sorted(set(faults)):
        print(f"docs/library/reference.md {fault}")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
