#!/usr/bin/env python3
"""failed_steps.py: makes each step of the manual's procedures fail in turn, on mocks of the tools.

Catches a block that goes on after a failure, or that ends with success, when a user pastes it into
a plain bash. Only a wait may ask again. Also catches a block that deletes data or tokens.
"""
import re
import shutil
import subprocess
import sys
from pathlib import Path

from rig.checks import PATIENCE, expect
from rig.process import scratch

MANUAL = Path(__file__).resolve().parents[3] / "docs/server"
TOOLS = ("apt-get chown cp docker install kubectl kvctl kvserver mv rm runuser scp sed sudo "
         "systemctl").split()
# The steps are counted in a file, since the blocks have subshells. A step that reads a pipe waits
# for its end, and is marked. No real program can run.
MOCKS = "".join(f'{tool}() {{ step {tool} "$@"; }}\n' for tool in TOOLS) + r"""
step() {
  local steps mark=
  if [ -p /dev/stdin ]; then mapfile steps; mark='| '; fi
  echo "$mark${*//$'\n'/ }" >>steps
  mapfile steps <steps
  [ ${#steps[@]} != "$FAILING" ] || return 70
  [[ $* != "kvctl members --urls"* ]] || return 6  # The old token is refused.
  echo done
}
ssh() (step ssh "$@" || exit; set +e +o pipefail; eval "${*:2}")
grep() { if [ -p /dev/stdin ]; then read -r; else step grep "$@"; fi; }
command_not_found_handle() { :; }
PATH=/nowhere
hosts=([1]=a [2]=b [3]=c [4]=d [5]=e)
"""
UPDATE_JOIN = re.search(r"^update_join\(\).*?^}\n", (MANUAL / "members.md").read_text(),
                        re.M | re.S)[0]


def procedures():
    """The blocks that act on other hosts, on containers or on a backup."""
    for page in sorted(MANUAL.glob("*.md")):
        for language, block in re.findall(r"^```(\w*)\n(.*?)^```$", page.read_text(), re.M | re.S):
            acts = re.search(r"\b(ssh|kubectl|docker|update_join|inspect)\b|--restore", block)
            if acts and language in ("", "sh", "bash") and "update_join()" not in block:
                yield page.name, block


def run(folder, block, failing):
    """Leaves out the commands in the background, and the paths of the hosts."""
    block = re.sub(r"(?m)^.* &\n", "", block.replace("\\\n", ""))
    script = re.sub(r"/(etc|var)/[\w/.$*-]*", "file", UPDATE_JOIN + block)
    (folder / "steps").write_text("")
    done = subprocess.run([shutil.which("bash"), "-c", MOCKS + script], cwd=folder,
                          env={"FAILING": str(failing)}, stdin=subprocess.DEVNULL,
                          stdout=subprocess.DEVNULL, timeout=PATIENCE)
    return done.returncode, (folder / "steps").read_text().splitlines()


def fault_of(folder, block):
    code, all_steps = run(folder, block, failing=0)
    if code != 0 or not all_steps:
        return f"without a failure, a block runs {all_steps[:1]} and exits with {code}"
    for number, failed in enumerate(all_steps, 1):
        code, steps = run(folder, block, number)
        later = [step for step in steps[number:] if not step.startswith("| ")]
        if later[:1] != [failed] and (later or code == 0):
            return f"after `{failed}` has failed, a block runs {later[:1]} and exits with {code}"
    return None


def main():
    blocks = list(procedures())
    expect(len(blocks) >= 20, "the procedures are not found")
    for page, block in blocks:
        expect(not re.search(r"\brm\b.*(/var/lib|tokens)|>/var/lib", block),
               f"a block of {page} destroys data or tokens: {block}")
    with scratch() as folder:
        faults = [f"{page}: {fault}" for page, block in blocks
                  if (fault := fault_of(folder, block))]
    print(f"{len(blocks) - len(faults)} of {len(blocks)} procedures stop at each failure")
    return "\n".join(faults) or None


if __name__ == "__main__":
    sys.exit(main())
