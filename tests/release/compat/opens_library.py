#!/usr/bin/env -S python3 -B
"""opens_library.py PROGRAM RELEASE FIXTURE: does the library open, whole, what that release stored?

The fixture `library` belongs to the program library_user, and `groups` and `marks` to groups_user.
"""
import subprocess
import sys
import tempfile

from releases import library_port, unpack

if __name__ == "__main__":
    program, release, fixture = sys.argv[1:] if len(sys.argv) == 4 else sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as folder:
        unpack(release, fixture, folder)
        command = "check-marks" if fixture == "marks" else "check"
        sys.exit(subprocess.run([program, command, folder, str(library_port(release))]).returncode)
