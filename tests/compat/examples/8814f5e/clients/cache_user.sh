#!/usr/bin/env bash
# Uses all that cache.sh of release 8814f5e added.
# shellcheck disable=SC1091,SC2034,SC2154 # cache.sh is copied here, and sets and reads variables.
set -euo pipefail
source ./cache.sh

same() {
  [ "$1" = "$2" ] || { echo "line ${BASH_LINENO[0]}: '$1' is not '$2'" >&2 && exit 1; }
}

same "$nodes" "$KV_URLS"
cache_patience=240
cache_set sh/a word
same "$applied" yes
same "$(KV_CERT=client.pem KV_KEY=client.key cache_get sh/a)" word
cache_incr sh/a 2>/dev/null || true
same "$status $applied" "412 no"

admin=$KV_TOKEN
unset KV_TOKEN
export KV_TOKEN_FILE=shop-token
cache_set sh/a other 2>/dev/null || true
same "$status $applied" "403 no"
# Clients of different releases share the lock.
read_lock() { KV_TOKEN=$admin cache_get shop/sh.fill-lock; }
same "$(cache_fill_once shop/sh 600 read_lock)" 1

nodes=127.0.0.1:1 cache_patience=0
cache_set sh/a other 2>/dev/null || true
same "$status $applied" "000 no"
echo "done"
