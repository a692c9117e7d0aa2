"""Makes the helpers of tests/compat, which start nodes and ask them, available here."""
import pathlib
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "compat"))

from nodes import HOST, Node, Wrong, expect, skip, wait_for, wait_ready, wait_voters  # noqa: E402

__all__ = ["HOST", "Node", "Wrong", "expect", "skip", "wait_for", "wait_ready", "wait_voters"]
