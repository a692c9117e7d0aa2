#!/usr/bin/env bash
# Uses all that cache.sh of release c03c8b7 added.
# shellcheck disable=SC1091,SC2034 # cache.sh is copied here, and reads variables.
set -euo pipefail
source ./cache.sh

same() {
  [ "$1" = "$2" ] || { echo "line ${BASH_LINENO[0]}: '$1' is not '$2'" >&2 && exit 1; }
}

cache_patience=240 cache_timeout=30
cache_set sh/a word
same "$(cache_timeout=0 cache_get sh/a 2>/dev/null || echo refused)" refused
same "$(KV_KEY=sh/a cache_get sh/a)" word

compute_too_late() { cache_set sh/filled newer && echo older; }
same "$(cache_fill_once sh/filled 600 compute_too_late)" newer
echo "done"
