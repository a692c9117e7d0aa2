#!/usr/bin/env -S python3 -B
"""adapters.py KVSERVER CLIENTS RELEASE [freeze]: do the adapters keep the form of what they store?

The golden samples in fixtures/RELEASE/adapters are the keys and values that the release's backend
for Django, its store for Keyv, or its locks and rate limits have written. Those in the folder
CLIENTS must read them, and write the same, since programs of both releases may share a cluster.
With `freeze`, CLIENTS are those of the release, and write the samples that are missing.
"""
import base64
import json
import pickle
import shutil
import subprocess
import sys

from installed import NPM_INSTALL, PIP_INSTALL, PYTHON, run_lines, start_node, variables_for
from releases import FIXTURES
from rig.checks import expect, skip
from rig.node import path_of
from rig.process import scratch

PROGRAMS = {"django": f"PYTHONPATH=site {PYTHON} -W ignore django_user.py",
            "keyv": "node keyv_user.mjs",
            "python_recipes": f"PYTHONPATH=site {PYTHON} python_recipes_user.py",
            "javascript_recipes": "node javascript_recipes_user.mjs"}


def stored(node):
    """The keys and values as the server lists them: as text, or else as base64."""
    items = node.ask("GET", "/v1/kv?timeout=50s").json()["items"]
    return [{name: text for name, text in item.items() if name.startswith(("key", "value"))}
            for item in items]


def bytes_in(item, name):
    return item[name].encode() if name in item else base64.b64decode(item[name + "_base64"])


def meaning(items):
    """Each version of Python may pickle an object in another way."""
    values = {bytes_in(item, "key"): bytes_in(item, "value") for item in items}
    return {key: repr(pickle.loads(value)) if value.startswith(b"\x80\x05") else value
            for key, value in values.items()}


def clear(node):
    status = node.ask("DELETE", "/v1/kv?confirm=all&timeout=50s").status
    expect(status == 200, f"the keys are deleted with {status}")


def write(node, folder, program):
    clear(node)
    run_lines(folder, [f"{program} write"], **variables_for(node))
    items = stored(node)
    clear(node)
    return items


def check(node, folder, program, golden):
    written, wanted = meaning(write(node, folder, program)), meaning(golden)
    differing = [key[:60] for key in written | wanted if written.get(key) != wanted.get(key)]
    expect(not differing, f"{program} writes other keys or values: {differing}")
    for item in golden:
        target = path_of(bytes_in(item, "key")) + "?timeout=50s"
        status = node.ask("PUT", target, bytes_in(item, "value")).status
        expect(status == 201, f"a sample is stored with {status}")
    run_lines(folder, [f"{program} read"], **variables_for(node))


def main(top, binary, clients, release, *freeze):
    if not shutil.which("npm") or subprocess.run([PYTHON, "-c", "import django"]).returncode:
        return skip("npm or Django is missing; tests/run --long installs them")
    node = start_node(binary, top)
    folder = shutil.copytree(FIXTURES.with_name("adapter_programs") / release, top / "user")
    shutil.copytree(clients, folder / "package")
    run_lines(folder, [PIP_INSTALL, *NPM_INSTALL])
    for source in sorted(folder.glob("*_user.*")):
        name = source.stem.removesuffix("_user")
        program = PROGRAMS[name]
        file = FIXTURES / release / "adapters" / f"{name}.json"
        if freeze and not file.exists():
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(json.dumps(write(node, folder, program), indent=1) + "\n")
        golden = json.loads(file.read_text())
        check(node, folder, program, golden)
        print(f"{name}: {len(golden)} samples keep their form", flush=True)


if __name__ == "__main__":
    with scratch() as temporary:
        is_usage = len(sys.argv) >= 4 and sys.argv[4:] in ([], ["freeze"])
        sys.exit(main(temporary, *sys.argv[1:]) if is_usage else __doc__)
