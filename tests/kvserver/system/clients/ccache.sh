#!/bin/bash
# ccache.sh: compiles about 300 kB of objects through the ccache.conf in the present folder, then
# the last one again, which must be a hit. Prints ccache's counters.
set -euo pipefail
export CCACHE_DIR=$PWD/ccache CCACHE_CONFIGPATH=$PWD/ccache.conf CCACHE_REMOTE_ONLY=1 CCACHE_NODIRECT=1

for file in $(seq 30); do
  echo "const char data[] = \"$(head -c 10000 /dev/urandom | base64 -w0)\";" >"$file.c"
  ccache gcc -c "$file.c"
done
ccache gcc -c 30.c
ccache --print-stats
