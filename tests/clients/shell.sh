#!/bin/bash
# shell.sh URL: what the shell client owes to its language.
set -euo pipefail
# shellcheck source=../../kvserver/clients/cache.sh
source "$(dirname "$0")/../../kvserver/clients/cache.sh"
nodes=$1

fail() {
  echo "line ${BASH_LINENO[1]}: $1" >&2
  exit 1
}
same() { [ "$1" = "$2" ] || fail "$1 instead of $2"; }
refused() { if "$@"; then fail "$* succeeds"; fi; }

# A missing or surplus argument, and output that no variable can hold, store nothing.
set +u
refused cache_set sh/refused
refused cache_set sh/refused in 5 words
refused cache_incr sh/refused 1 60 surplus
refused cache_fill_once sh/refused 60
set -u
refused cache_fill_once sh/refused 60 printf 'a\0b'
refused cache_fill_once sh/refused 60 false
refused cache_get sh/refused
refused cache_get fill/sh/refused

# Characters that mean something to curl stay a part of the key.
for key in 'sh/a#b' 'sh/{a,b}' 'sh/[1-2]' 'sh/a?b' 'sh/a b'; do
  cache_set "$key" "$key"
  same "$(cache_get "$key")" "$key"
done
same "$(cache_get sh/a%23b)" 'sh/a#b'
refused cache_get sh/a

# A value may be larger than a command line, and one with a zero byte is not returned in part.
large=$(printf '%0200000d' 7)
cache_set sh/large "$large"
same "$(cache_get sh/large)" "$large"
printf 'a\0b' | send PUT sh/binary "" --data-binary @-
refused cache_get sh/binary

# Exported functions work in a child shell, and the caller's IFS does not matter.
export nodes
export -f send cache_get
same "$(bash -c 'IFS=:; cache_get sh/a%20b')" 'sh/a b'
