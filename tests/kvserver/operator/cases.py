"""Runs the test functions of a script, and has the helpers that they share."""
import functools
import sys
from typing import Any, Callable

from rig.checks import PATIENCE, expect, run_cases, wait_for
from rig.node import Node
from rig.ports import take_ports
from rig.process import last_lines, scratch

ADMIN = "5f1c9a7e3b0d4b8c2a61"


def with_a_new_node(test: Callable[[Node], None]) -> Callable[[str], None]:
    @functools.wraps(test)
    def case(binary: str) -> None:
        with scratch() as folder:
            node = Node(binary, folder, 1, take_ports(2)[0])
            try:
                test(node)
            except Exception:
                sys.stdout.writelines(last_lines([node], 30))
                raise

    return case


def run(names: dict[str, Any]) -> None:
    """Calls each function test_* of `names` with node 1, which has not been started."""
    cases = [with_a_new_node(test) for name, test in names.items() if name.startswith("test_")]
    expect(cases, "there are no tests")
    sys.exit(run_cases(cases, sys.argv[1], only=sys.argv[2:]))


def write(node: Node, name: str, text: str) -> None:
    """Replaces a private file in the node's folder in one step."""
    draft = node.folder / "draft"
    draft.touch(0o600)
    draft.write_text(text)
    draft.replace(node.folder / name)


def output_of(node: Node, *words: str, code: int = 0, **variables: str) -> str:
    done = node.command(*words, seconds=PATIENCE, **variables)
    output = done.stdout + done.stderr
    expect(done.returncode == code, f"{words} exits with {done.returncode}: {output}")
    return output


def expect_in(text: str, *parts: str) -> None:
    for part in parts:
        expect(part in text, f"{part!r} is not in: {text}")


def wait_logged(node: Node, text: str, times: int = 1) -> None:
    wait_for([node], lambda: node.logged().count(text) >= times, f"the log has {text!r}", PATIENCE)
