#!/usr/bin/env -S python3 -B
"""opens_library.py PROGRAM RELEASE FIXTURE: does the library open, whole, what that release stored?

The fixture `library` belongs to the program library_user, `queue` to queue_user, and `groups`,
`marks` and `copies` to groups_user.
"""
import pathlib
import subprocess
import sys
import tempfile

from releases import library_port, unpack

if __name__ == "__main__":
    program, release, fixture = sys.argv[1:] if len(sys.argv) == 4 else sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as folder:
        unpack(release, fixture, folder)
        if fixture == "groups":
            # The nodes must not count as copies, which need every vote. The erased replica refuses
            # its vote, and the check of its tombstone needs a majority that could otherwise elect.
            for birth in pathlib.Path(folder).glob("*/log/birth"):
                birth.unlink()
        command = f"check-{fixture}" if fixture in ("marks", "copies") else "check"
        sys.exit(subprocess.run([program, command, folder, str(library_port(release))]).returncode)
