# shellcheck shell=bash
# What the parts use, both on the host and in the guest.
set -Eeuo pipefail
shopt -s inherit_errexit
trap 'echo "${FUNCNAME[0]:-the script} fails at: $BASH_COMMAND" >&2' ERR

patience=900  # Seconds.
# An emulated node can stall for longer than the default election timeout.
# shellcheck disable=SC2034
slow_node=(KVSERVER_ELECTION_TIMEOUT=5s KVSERVER_HEARTBEAT=500ms)
slow_client=(--timeout=30s --patience=5m)
kvctl() { command kvctl "$@" "${slow_client[@]}"; }

say() { printf '== %(%T)T %s\n' -1 "$*"; }
fail() { echo "$*" >&2 && exit 1; }

# says TEXT COMMAND... tells whether the command succeeds and prints the text. `prints` demands that.
says() {
  local output
  output=$("${@:2}") && [ "$output" = "$1" ] && return
  echo "${*:2}: a failure, or \"$output\" instead of \"$1\"" >&2
  return 1
}
prints() { says "$@" || exit; }

# renews LISTER COMMAND... demands that the command replaces each line that LISTER prints.
renews() {
  local before after
  before=$($1)
  "${@:2}"
  after=$($1)
  if grep -Fx "$before" <<<"$after"; then fail "${*:2} has left this unchanged"; fi
}

# await COMMAND... repeats the command until it succeeds.
await() {
  local end=$((SECONDS + patience)) output
  until output=$("$@" 2>&1); do
    ((SECONDS < end)) || fail "not within $patience s: $*"$'\n'"$output"
    sleep 1
  done
}

# follow PAGE HEADING [NUMBER] runs the blocks under that heading of the manual, or one of them.
follow() {
  local blocks
  blocks=$(awk -v heading="$2" -v only="${3:-}" '
    /^```/ { is_code = !is_code; number += is_code && is_wanted; next }
    /^#+ / && !is_code { is_wanted = substr($0, index($0, " ") + 1) == heading }
    is_code && is_wanted && (only == "" || only == number)' "${repository:?}/docs/server/$1" |
    sed -E "s/(.*)# prints (.*)/prints '\2' \1/; s/--wait=[0-9]+m/--wait=${patience}s/")
  [ -n "$blocks" ] || fail "$1 has no such block under \"$2\""
  # shellcheck source=/dev/null
  source <(echo "$blocks")
}

# change FILE EXPRESSION edits the file with sed, and fails if the expression no longer fits.
change() {
  local before
  before=$(<"$1")
  sed -i -E "$2" "$1"
  [ "$(<"$1")" != "$before" ] || fail "$2 changes nothing in $1"
}

# under_load COMMAND... runs the command while a client increments a counter. No call may fail, and
# each must count once.
under_load() {
  local client count start longest=0
  rm -f load.stop
  kvctl put calls 0
  for ((count = 1; ; ++count)); do
    start=$SECONDS
    prints $count kvctl incr calls
    longest=$((SECONDS - start > longest ? SECONDS - start : longest))
    if [ -e load.stop ]; then echo "all $count calls have succeeded; the longest took about $longest s" && break; fi
    sleep 0.2
  done &
  client=$!
  "$@"
  touch load.stop
  wait $client
}
