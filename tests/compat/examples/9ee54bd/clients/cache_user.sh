#!/usr/bin/env bash
# cache_user.sh NODE DEAD GUARDED TOKEN: uses all that cache.sh of release 9ee54bd offers.
# shellcheck disable=SC1091,SC2154 # cache.sh is copied here, and sets status, value and index.
set -euo pipefail
source ./cache.sh

same() {
  [ "$1" = "$2" ] || { echo "line ${BASH_LINENO[0]}: '$1' is not '$2'" >&2 && exit 1; }
}

# Prints what a command prints, then its exit code.
outcome() {
  local code=0
  "$@" || code=$?
  echo "=$code"
}

has_ttl() {
  curl -fsI "http://$server/v1/kv/$1" | grep -ci '^x-kv-ttl' || true
}

same "$nodes" "http://localhost:6000 http://localhost:6001 http://localhost:6002"
server=$1
nodes="http://$2 http://$server"

same "$(outcome cache_get sh/absent)" "=1"
same "$(outcome cache_set sh/a%20b $'@Köln "&\n2')" "=0"
same "$(outcome cache_get sh/a%20b)" $'@Köln "&\n2\n=0'
same "$(curl -fs "http://$server/get?key=sh/a+b")" $'@Köln "&\n2'
same "$(has_ttl sh/a%20b)" 0
cache_set sh/../empty "" 1h
same "$(outcome cache_get sh/../empty)" $'\n=0'
cache_set sh/brief x 600
same "$(has_ttl sh/brief)" 1
same "$(outcome cache_delete sh/brief)$(outcome cache_delete sh/brief)" "=0=0"
cache_get sh/brief || true
same "$status" 404

nodes=$server # curl assumes http.
same "$(cache_incr sh/n) $(cache_incr sh/n 5) $(cache_incr sh/n -7)" "1 6 -1"
same "$(cache_incr sh/m 2 600) $(has_ttl sh/m)" "2 1"
same "$(outcome cache_incr sh/a%20b)" "=1"

same "$(outcome cache_fill_once sh/page 600 printf '%s-%s' a b)" $'a-b\n=0'
same "$(cache_fill_once sh/page 600 false) $(has_ttl sh/page)" "a-b 1"
same "$(outcome cache_fill_once sh/lock 600 false)$(outcome cache_get fill/sh/lock)" "=1=1"
# Clients of different releases share the lock.
same "$(cache_fill_once sh/lock 600 cache_get fill/sh/lock)" 1
same "$(cache_incr fill/sh/shared 1 600)" 1
(sleep 0.2 && cache_set sh/shared theirs) &
same "$(cache_fill_once sh/shared 600 echo ours)" theirs
wait $!

echo -n "from a file" >file
send PUT sh/raw "cas=0&ttl=600" --data-binary @file
same "$status" 201
created=$index
send PUT sh/raw "" -H "If-None-Match: *" -d other
same "$status" 412
send GET sh/raw consistency=stale
same "$status $value" "200 from a file"
send DELETE sh/raw "cas=$created"
same "$status" 204
same "$(outcome send GET sh/raw unknown=1 2>error) $(grep -c bad_request error)" "=1 1"

nodes="http://$3"
same "$(outcome cache_set sh/secret 1 2>error) $(grep -c unauthorized error)" "=1 1"
echo "header = \"Authorization: Bearer $4\"" >.curlrc
same "$(CURL_HOME=$PWD cache_incr sh/secret)" 1
echo "done"
