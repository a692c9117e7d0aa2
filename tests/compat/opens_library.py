#!/usr/bin/env -S python3 -B
"""opens_library.py LIBRARY_USER RELEASE: does the library open, whole, what that release stored?"""
import subprocess
import sys
import tempfile

from nodes import library_port, unpack

if __name__ == "__main__":
    program, release = sys.argv[1:] if len(sys.argv) == 3 else sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as folder:
        unpack(release, "library", folder)
        sys.exit(subprocess.run([program, "check", folder, str(library_port(release))]).returncode)
