"""Finds the conditions and statements of formatted C++ source, and puts switches around them."""
import re
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

KINDS = ("negate", "never", "drop")

NO_CODE = re.compile(r'''//.*|/\*[\s\S]*?\*/|"(?:\\.|[^"\\])*"|(?<!\w)'(?:\\.|[^'\\])'|(?m:^#.*)''')
BEFORE_STATEMENT = re.compile(r"[;{}]|\belse\b|(?m:^ *(case .*|default):$)")
DECLARING_CONDITION = re.compile(r"\s*(?:const )?[\w:<>]+[*&]* (?:const )?(\w+) =[^=]")
KEYWORD_OR_DECLARATION = re.compile(
    r"(return|if|else|for|while|do|switch|case|default|break|continue|throw|try|catch|using|const|"
    r"constexpr|static|auto|struct|class|enum|template|namespace|friend|explicit|virtual|public|"
    r"private|RAFT_LOG|RAFT_ASSERT|static_assert)\b"
    r"|[\w:]+(<[^;=]*>)?[*&]*\s+(const\s+)?[*&]*[\w:]+\s*[=({;,\[]")


class Site(NamedTuple):
    file: Path
    begin: int
    end: int
    declared: str = ""  # The name that a condition declares.


class Edit(NamedTuple):
    kind: str
    site: Site


def blanked(text: str) -> str:
    """The same text with spaces in place of comments, literals and directives."""
    return NO_CODE.sub(lambda found: re.sub(r"[^\n]", " ", found[0]), text)


def find_end(code: str, start: int, ends: str = "") -> int:
    """The first of `ends` or of the closing brackets, outside brackets that open after `start`."""
    depth = 0
    for index in range(start, len(code)):
        if depth == 0 and code[index] in ends + ")]}":
            return index
        depth += (code[index] in "([{") - (code[index] in ")]}")
    return len(code) - 1


def heads_of(code: str, keywords: str) -> list[tuple[int, int]]:
    """Where the text in the parentheses after these keywords begins and ends."""
    return [(found.end(), find_end(code, found.end()))
            for found in re.finditer(rf"\b({keywords}) \(", code)]


def conditions_of(file: Path, text: str) -> list[Site]:
    code = blanked(text)
    sites = []
    for begin, end in heads_of(code, "if"):
        if (semicolon := find_end(code, begin, ";")) < end:
            begin = semicolon + 1
        declares = DECLARING_CONDITION.match(code[begin:end])
        sites.append(Site(file, begin, end, declares[1] if declares else ""))
    return sites


def is_call_or_assignment(statement: str) -> bool:
    return bool(re.match(r"[\w*]|\((?!\))|\+\+|--", statement)
                and not KEYWORD_OR_DECLARATION.match(statement)
                and re.search(r"[(=]|\+\+|--", statement))


def statements_of(file: Path, text: str) -> list[Site]:
    code = blanked(text)
    heads = heads_of(code, "if|for|while")
    starts = {end + 1 for _, end in heads} | {at.end() for at in BEFORE_STATEMENT.finditer(code)}
    sites = []
    for start in sorted(starts):
        begin = len(code) - len(code[start:].lstrip())
        if begin == len(code) or any(low <= begin <= high for low, high in heads):
            continue
        end = find_end(code, begin, ";")
        is_in_function = code[code.rfind("\n", 0, begin) + 1] == " " or code[begin - 2] == "{"
        if is_in_function and code[end] == ";" and is_call_or_assignment(code[begin:end]):
            sites.append(Site(file, begin, end))
    return sites


def switch_around(number: int, edit: Edit) -> tuple[str, str]:
    """The texts before and after the site. They ask for the mutant only where it would matter."""
    is_on = f"mutant_is_on({number})"
    if edit.kind == "drop":
        return f"({is_on} ? void() : void(", "))"
    before = "static_cast<bool>("
    after = f") != {is_on}" if edit.kind == "negate" else f") && !{is_on}"
    declared = edit.site.declared
    return ("", f"; {before}{declared}{after}") if declared else (before, after)


def mutated(text: str, edits: Mapping[int, Edit]) -> str:
    insertions: list[tuple[int, str]] = []
    for number, edit in edits.items():
        insertions += zip((edit.site.begin, edit.site.end), switch_around(number, edit))
    for at, piece in sorted(insertions, reverse=True):
        text = text[:at] + piece + text[at:]
    return text
