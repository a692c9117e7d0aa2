# A client of kvserver for bash and curl 7.84 or newer: source this file, and set `nodes`.
# Keys must be URL-encoded: a space is %20.
nodes="http://localhost:6000 http://localhost:6001 http://localhost:6002"

# send METHOD KEY QUERY [CURL OPTION...] sets the variables status, value and index.
send() {
  local method=$1 key=$2 path idempotency_key deadline node output trailer
  key=${key//'#'/%23} key=${key//'?'/%3F}
  path="${key// /%20}?$3"
  shift 3
  idempotency_key=$(cat /proc/sys/kernel/random/uuid):1
  deadline=$((SECONDS + 10))
  while true; do
    for node in $nodes; do
      # The output is the body, followed by a line with the status and the index.
      if ! output=$(curl -s --globoff --path-as-is -m 3 -X "$method" -H "Idempotency-Key: $idempotency_key" "$@" \
        -w '\n%{http_code} %header{x-raft-index}' "$node/v1/kv/$path"); then
        output=$'\n000 '  # There was no response, or only a part of one.
      fi
      value=${output%$'\n'*}
      trailer=${output##*$'\n'}
      status=${trailer% *}
      index=${trailer#* }
      case $status in
        2?? | 404 | 410 | 412) return 0 ;;
        000 | 500 | 503 | 504) ;;  # Try the next node.
        *) break 2 ;;
      esac
    done
    [ "$SECONDS" -lt "$deadline" ] || break
    sleep 0.1
  done
  echo "$node: $status $value" >&2
  return 1
}

cache_usage() {
  echo "usage: $1" >&2
  return 2
}

# cache_output COMMAND [ARGUMENT...] fails if the command does, or if it prints a zero byte.
cache_output() {
  local text
  "$@" | if IFS= LC_ALL=C read -r -d '' text; then
    echo "$1 prints a zero byte, which no shell variable can hold" >&2
    false
  else
    printf %s "$text"
  fi
  [ "${PIPESTATUS[*]}" = "0 0" ]
}

# cache_get KEY fails if the key is absent.
cache_get() {
  send GET "$1" "" && [ "$status" = 200 ] && printf '%s\n' "$value"
}

# cache_set KEY VALUE [TTL]
cache_set() {
  (($# == 2 || $# == 3)) || cache_usage "cache_set KEY VALUE [TTL]" || return
  send PUT "$1" "${3:+ttl=$3}" --data-raw "$2"
}

# cache_delete KEY
cache_delete() {
  send DELETE "$1" ""
}

# cache_incr KEY [BY] [TTL]
cache_incr() {
  (($# >= 1 && $# <= 3)) || cache_usage "cache_incr KEY [BY] [TTL]" || return
  send POST "$1" "op=incr&by=${2:-1}${3:+&ttl=$3}" && [ "$status" = 200 ] && printf '%s\n' "$value"
}

# cache_fill_once KEY TTL COMMAND [ARGUMENT...]
cache_fill_once() {
  (($# >= 3)) || cache_usage "cache_fill_once KEY TTL COMMAND [ARGUMENT...]" || return
  local key=$1 ttl=$2 result failed=0
  shift 2
  while true; do
    if cache_get "$key"; then return 0; fi
    [ "$status" = 404 ] || return 1
    if [ "$(cache_incr "fill/$key" 1 30)" = 1 ]; then break; fi
    # Another client computes the value. Wait until the key changes.
    send GET "$key" "index=$index&wait=2s" || return 1
  done
  if ! result=$(cache_get "$key"); then  # The previous holder of the lock may have just set it.
    result=$(cache_output "$@") && cache_set "$key" "$result" "$ttl" || failed=1
  fi
  cache_delete "fill/$key"
  [ "$failed" = 0 ] && printf '%s\n' "$result"
}
