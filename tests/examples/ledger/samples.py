#!/usr/bin/env -S python3 -B
"""Reports each sample in four pages of the library's manual that differs from its example.

A sample's first line is a comment with the name of its file. Indentation does not count, and a
line `// ...` or `# ...` stands for any lines in between.
"""
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]


def without_indentation(text: str) -> str:
    return "".join(f"\n{line.strip()}" for line in text.splitlines()) + "\n"


def is_quotation(sample: str) -> bool:
    title, _, body = sample.partition("\n")
    file = ROOT / "libraft/examples" / title.split()[-1]
    parts = re.split(r"\n(?://|#) \.\.\.", without_indentation(body))
    pattern = ".*".join(re.escape(part) for part in parts)
    return file.is_file() and bool(re.search(pattern, without_indentation(file.read_text()), re.S))


def main() -> int:
    faults = []
    for page in ("guide.md", "simulator.md", "existing-server.md", "work-queue.md"):
        text = (ROOT / "docs/library" / page).read_text()
        samples = re.findall(r"^```(?:cpp|cmake)\n(.*?)^```$", text, re.M | re.S)
        faults += [] if samples else [f"{page} has no samples"]
        faults += [f"{page} misquotes\n{sample}" for sample in samples if not is_quotation(sample)]
    print(*faults, sep="\n")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
