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
refused cache_fill_once sh/refused keep echo made
refused cache_set sh/refused value 60 pin=true surplus
cache_set sh/first 1
refused cache_get sh/first sh/second
refused cache_delete sh/first sh/second
same "$(cache_get sh/first)" 1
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

# The opening of a name takes neither the standard input nor the headers of the write.
send PUT sh/piped "" -T - -H 'If-None-Match: *' -H 'X-KV-TTL: 3600' < <(printf 'a\0b')
same "$status $(curl -s --noproxy '*' "$1/v1/kv/sh/piped" | od -An -c | tr -d ' ')" '201 a\0b'

# Each attempt sends the whole standard input. Here the first one loses its connection.
curl() {
  if [[ $* == *'-X PUT'* ]] && mkdir failed 2>/dev/null; then cat >/dev/null && return 56; fi
  command curl "$@"
}
send PUT sh/piped "" --data-binary @- < <(printf whole)
unset -f curl
same "$(cache_get sh/piped)" whole

# Exported functions work in a child shell, and the caller's IFS does not matter.
export nodes
export -f send cache_get
same "$(bash -c 'IFS=:; cache_get sh/a%20b')" 'sh/a b'
export -f cache_set cache_delete cache_incr cache_fill_once
same "$(bash -c 'cache_fill_once sh/child 60 echo made')" made
same "$(bash -c 'cache_set sh/child' 2>&1)" "usage: cache_set KEY VALUE [TTL] [pin=true|pin=false]"
# The child remembers its node without a word on its output.
same "$(cache_memory=$cache_memory nodes=$1/ bash -c 'cache_get sh/child')" made

# A script may have a variable KV_KEY of its own.
same "$(KV_KEY=sh/child cache_get sh/child)" made

# It may also have read-only variables with everyday names.
same "$(KV_URLS=$1 bash -eu -c 'readonly name file target body now timeout wait; source "$0"
  cache_fill_once sh/fixed 60 echo made' "$(dirname "$0")/../../kvserver/clients/cache.sh")" made

# A token replaces the one in curl's settings, and the other settings stay.
mkdir curl
printf '%s\n' 'header = "Authorization: Bearer old"' 'header = "X-KV-TTL: 0.001"' >curl/.curlrc
CURL_HOME=curl KV_TOKEN=new cache_set sh/brief value
while cache_get sh/brief >/dev/null; do sleep 0.05; done
same "$status" 404

# The writes of one shell share a name, so only the first one needs an opening.
curl() {
  echo "$*" >>requests
  command curl "$@"
}
cache_set sh/count 0
: >requests
for _ in 1 2 3; do cache_incr sh/count >/dev/null; done
same "$(grep -c -e -X requests)" 3

# A subshell, a child process and a trap never repeat a number, which would lose an increment.
same "$(cache_incr sh/count)" 4
cache_incr sh/count >/dev/null &
(
  set -a
  nodes=$1
  cache_incr sh/count >/dev/null
  export -f send
  bash -c 'send POST sh/count op=incr'
  cache_incr sh/count >/dev/null
)
wait $!
# shellcheck disable=SC2317  # The client calls it.
curl() {
  if mkdir signalled 2>/dev/null; then kill -USR1 $$; fi
  command curl "$@"
}
trap 'cache_incr sh/count' USR1
cache_incr sh/count >/dev/null
same "$(cache_get sh/count)" 10

# A name that the cluster has forgotten is replaced, unless the write may have been applied.
unset -f curl
cache_idle_name[2]=forgotten:7
cache_incr sh/count >/dev/null
curl() {
  if mkdir lost 2>/dev/null; then printf '\n000,99' && return 56; fi
  command curl "$@"
}
cache_idle_name[2]=forgotten:7
refused cache_incr sh/count
same "$status $applied $(cache_get sh/count)" '409 unknown 11'
