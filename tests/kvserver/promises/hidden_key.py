#!/usr/bin/env -S python3 -B
"""The checker fails and keeps its evidence when one node's list lacks a key a single time.

usage: hidden_key.py KVSERVER
"""
import contextlib
import io
import pathlib
import sys
import tempfile
from unittest import mock

import check
from api import Api

honest_listing, hidden = Api.listing, []


def listing(api, prefix, nodes=None):
    """As if node 2 alone had evicted a key of the trial `scan`."""
    found = honest_listing(api, prefix, nodes)
    if prefix.endswith("/new/") and nodes[0].number == 2 and not hidden:
        hidden.append(min(found))
        del found[hidden[0]]
    return found


def main(kvserver):
    with (
        tempfile.TemporaryDirectory() as folder,
        mock.patch("tempfile.tempdir", folder),
        mock.patch("sys.argv", ["check.py", kvserver, "--seed=1", "--only", "scan"]),
        mock.patch("api.Api.listing", listing),
        contextlib.redirect_stdout(io.StringIO()) as output,
    ):
        code = check.main()
        kept = list(pathlib.Path(folder).glob("*/node-*.log"))
    print(output.getvalue())
    assert code == 1 and f"differ in {hidden}" in output.getvalue(), "the key is not missed"
    assert len(kept) == 3, "the evidence is not kept"
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]) if len(sys.argv) == 2 else __doc__)
