"""Counts the members of classes and the lines of functions in C++ that clang-format has formatted.

A lambda or a class inside a function counts only towards that function's length.
"""
import re
from dataclasses import dataclass, field
from typing import NamedTuple

NO_CODE = re.compile(r'''//.*|/\*[\s\S]*?\*/|\bR"(\w*)\([\s\S]*?\)\1"|"(?:\\.|[^"\\])*"'''
                     r"""|(?<!\w)'(?:\\.|[^'\\])+'|(?m:^#(?:.*\\\n)*.*)""")
BRACKET = re.compile(r"[(\[{}\])]")
MARK = re.compile(r"[(\[{;]")
# These have parentheses or brackets but declare nothing: attributes, macros and their like.
DECORATION = re.compile(r"\b(?:[A-Z][A-Z_]{3,}|alignas|decltype|__attribute__)\(\)|\[\]")
LABELS = re.compile(r"\s*(?:(?:public|protected|private):\s*)*")
NO_MEMBER = re.compile(r"(using|typedef|friend|static_assert)\b|(class|struct|enum)[\w :]*$|$")


@dataclass
class Class:
    name: str
    line: int
    fields: int = 0  # Static data members are not fields.
    methods: int = 0  # Constructors and operators are methods, and deleted functions are not.


class Function(NamedTuple):
    name: str
    line: int
    lines: int


@dataclass
class Found:
    classes: list[Class] = field(default_factory=list)
    functions: list[Function] = field(default_factory=list)


def after_closing(code: str, opening: int) -> int:
    depth = 0
    for bracket in BRACKET.finditer(code, opening):
        depth += 1 if bracket[0] in "([{" else -1
        if depth == 0:
            return bracket.end()
    raise ValueError(f"a bracket is not closed: {code[opening:opening + 80]}")


def simplified(head: str) -> str:
    """Removes from a declaration whatever could be mistaken for its parentheses, commas or `=`."""
    head = re.sub(r"\boperator(\(\)|\[\]|[^\w\s(]+)", "operator", " ".join(head.split()))
    head, count = DECORATION.sub("", head), 1
    while count:
        head, count = re.subn(r"(?:\btemplate )?<[^<>]*>", "", head)
    return head.strip()


def function_name(head: str) -> str | None:
    found = re.match(r"[^=(]*?([\w:~]+)\(\)", head)
    return found[1] if found else None


def count_member(head: str, owner: Class) -> None:
    if NO_MEMBER.match(head):
        return
    if function_name(head):
        owner.methods += not head.endswith("= delete")
    elif not re.search(r"\bstatic\b", head):
        owner.fields += 1 + head.count(",")


def scan(code: str, at: int, end: int, owner: Class | None, found: Found) -> None:
    """Reads the declarations of a namespace, or of the class `owner`, in code[at:end]."""
    raw, begin = "", at  # The declaration so far, without what its brackets enclose.
    while True:
        if not raw and (labels := LABELS.match(code, at, end)):
            begin = at = labels.end()
        if not (mark := MARK.search(code, at, end)):
            return
        raw += code[at:mark.start()]
        at = mark.end() if mark[0] == ";" else after_closing(code, mark.start())
        # A formatted body has a space before its brace, and a braced initialiser has none.
        if mark[0] != ";" and not (mark[0] == "{" and raw[-1:].isspace()):
            raw += mark[0] + code[at - 1]
            continue
        head, raw = simplified(raw), ""
        line, prefix = code.count("\n", 0, begin) + 1, f"{owner.name}::" if owner else ""
        if mark[0] == ";":
            if owner:
                count_member(head, owner)
        elif re.match(r"(inline )?namespace\b|extern$", head):
            scan(code, mark.end(), at - 1, None, found)
        elif name := function_name(head):
            while handler := re.compile(r"\s*catch \([^{]*").match(code, at):
                at = after_closing(code, handler.end())
            found.functions.append(Function(prefix + name, line, code.count("\n", begin, at) + 1))
            if owner:
                count_member(head, owner)
        elif kind := re.match(r"(class|struct|union|enum)\b *([\w:]*)[^=]*$", head):
            if kind[1] != "enum":
                found.classes.append(Class(prefix + (kind[2] or "(unnamed)"), line))
                scan(code, mark.end(), at - 1, found.classes[-1], found)
        else:
            raw = head + "{}"  # This is a lambda or a list in an initialiser.


def measure(text: str) -> Found:
    code = NO_CODE.sub(lambda found: re.sub(r"[^\n]", " ", found[0]), text)
    found = Found()
    scan(code, 0, len(code), None, found)
    return found
