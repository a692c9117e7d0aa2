#!/bin/bash
# The conformance suite's driver for cache.sh: see README.md. Each call runs in a subshell, as
# $(cache_get KEY) does in a user's script.
set -uo pipefail
# shellcheck source=../../kvserver/clients/cache.sh
source "$(dirname "$0")/../../kvserver/clients/cache.sh"
errors=$(mktemp -p .)

# decode VARIABLE WORD leaves the variable as it is if the word is absent.
decode() {
  local text=${2:1}
  [ "$2" = - ] || printf -v "$1" %b "${text//%/\\x}"
}

data() { printf ' :%s' "$(od -An -v -tx1 | tr -d '\n' | tr ' ' %)"; }

compute() {
  [ "$1" != - ] || { echo "the computation fails" >&2 && return 1; }
  printf %s "$2"
}

# answer CALL KEY ARGUMENT TTL PIN. The client takes its keys URL-encoded, as they are here.
answer() {
  local content='' ttl=${4#-} code=-
  [[ $3 != :* ]] || decode content "$3"
  if case $1 in
    get) cache_get "${2:1}" ;;
    set) cache_set "${2:1}" "$content" "$ttl" ;;
    pin) cache_set "${2:1}" "$content" "$ttl" "pin=$([ "$5" = 1 ] && echo true || echo false)" ;;
    delete) cache_delete "${2:1}" ;;
    incr) cache_incr "${2:1}" "$3" "$ttl" ;;
    fill) cache_fill_once "${2:1}" 300 compute "$3" "$content" ;;
    poll) send GET "${2:1}" "index=$3&wait=$4s" && [ "$status" = 200 ] && echo "$value" ;;
  esac >"$errors.out" 2>"$errors"; then
    printf ok
    case $1 in
      get | fill | poll) head -c -1 "$errors.out" | data ;;
      incr) printf ' %s' "$(<"$errors.out")" ;;
    esac
  elif [ ! -s "$errors" ]; then
    printf 'ok -'
  elif [ "$1$3" = fill- ]; then
    printf 'error 0 - no'
    data <"$errors"
  else
    [[ ! $value =~ \"code\":\ ?\"([a-z_]+) ]] || code=${BASH_REMATCH[1]}
    printf 'error %d %s %s' "$((10#$status))" "$code" "$applied"
    data <"$errors"
  fi
  echo
}

defaults=("$nodes" "${KV_CA:-}" "${KV_CERT:-}" "${KV_KEY:-}" "${KV_TOKEN:-}")
while read -r -a words; do
  if [ "${words[0]}" = open ]; then
    cache_patience=${words[1]#-} cache_timeout=${words[7]#-}
    at=2
    for variable in nodes KV_CA KV_CERT KV_KEY KV_TOKEN; do
      printf -v $variable %s "${defaults[at - 2]}"
      decode $variable "${words[at++]}"
    done
    echo ok
  else
    (answer "${words[@]}" - -)
  fi
done
