# A client of kvserver for bash and curl 7.84 or newer: set KV_URLS and source this file, or set
# `nodes` afterwards. Each call reads KV_CA, KV_CERT, KV_KEY, KV_TOKEN and KV_TOKEN_FILE.
# Keys must be URL-encoded: a space is %20.
nodes=${KV_URLS:-http://localhost:6000 http://localhost:6001 http://localhost:6002}

# An unlinked file names the node that has answered last, since $(cache_get KEY) runs in a subshell
# and cannot set a variable. Without it, a variable serves.
if [ -z "${cache_memory:-}" ] && cache_node=$(mktemp 2>/dev/null); then
  echo kvserver-node >"$cache_node"
  exec {cache_memory}<"$cache_node"
  rm -f "$cache_node"
fi
cache_node=

# send METHOD KEY QUERY [CURL OPTION...] sets the variables status, value, index and applied.
# It calls no other function, so `export -f send` is enough for a child shell.
send() {
  local method=$1 key=$2 query=$3 IFS=$' \t\n' token=${KV_TOKEN:-} scheme=http order=() tls=()
  local memory=/dev/fd/${cache_memory:-none} mark='' last='' at node url idempotency_key deadline
  local output code exit_code sent outcome cause hopeless reported=''
  local facts='\n%{http_code},%{size_request},%{size_download},%header{x-raft-index},'
  facts+='%header{x-kv-applied},%{errormsg}'
  shift 3
  status=000 value='' index='' applied=no
  key=${key//'#'/%23} key=${key//'?'/%3F} key=${key// /%20}
  # The server must give up before the client does, or its reason never arrives.
  [[ "&$query" == *"&timeout="* ]] || query+="${query:+&}timeout=2s"

  read -r -d '' -a order <<<"${nodes//,/ }" || true
  if [ -z "$token" ] && [ -n "${KV_TOKEN_FILE:-}" ]; then
    token=$(cat -- "$KV_TOKEN_FILE") || value="cannot read the token file $KV_TOKEN_FILE"
  fi
  if [[ $token =~ ^[[:space:]]*([^[:space:][:cntrl:]]+)[[:space:]]*$ ]]; then
    token=${BASH_REMATCH[1]}
  elif [ -n "$token${KV_TOKEN_FILE:-}" ]; then
    value=${value:-a token is one word, and a token file holds only that word}
  fi
  [ -z "${KV_CA:-}" ] || scheme=https tls+=(--cacert "$KV_CA")
  [ -z "${KV_CERT:-}" ] || scheme=https tls+=(--cert "${KV_CERT//:/\\:}")
  [ -z "${KV_KEY:-}" ] || tls+=(--key "$KV_KEY")
  if [ -n "${KV_KEY:-}" ] && [ -z "${KV_CERT:-}" ]; then
    value="a client key (KV_KEY) needs its certificate (KV_CERT)"
  fi
  ((${#order[@]})) || value="no node is known: set nodes, or KV_URLS before this file is sourced"
  for node in ${order[@]+"${order[@]}"}; do
    if [[ $node == *://* && ${node,,} != http://* && ${node,,} != https://* ]]; then
      value="a node is HOST:PORT or a URL such as https://HOST:PORT, not $node"
    fi
  done
  [ -z "$value" ] || { echo "$value" >&2 && return 1; }

  # The mark shows that the descriptor has not been given to another file.
  if [ -f "$memory" ] && [ -r "$memory" ]; then read -r mark last <"$memory" || true; fi
  [ "$mark" = kvserver-node ] || last=${cache_node:-}
  for at in "${!order[@]}"; do
    [ "${order[at]}" = "$last" ] || continue
    order=("${order[@]:at}" "${order[@]:0:at}")
    break
  done

  read -r idempotency_key </proc/sys/kernel/random/uuid
  deadline=$((SECONDS + ${cache_patience:-10}))
  while true; do
    hopeless=0
    for node in "${order[@]}"; do
      url=${node%/}
      [[ $url == *://* ]] || url=$scheme://$url
      # The output is the body and a line of facts. The token and the value of cache_set stay out
      # of the command line, which other users can read and whose size is limited.
      exit_code=0
      output=$(
        if [ -n "${cache_input+set}" ]; then exec < <(printf %s "$cache_input"); fi
        curl -s --globoff --path-as-is -m 3 -X "$method" -H "Idempotency-Key: $idempotency_key:1" \
          -H @<([ -z "$token" ] || echo "Authorization: Bearer $token") ${tls[@]+"${tls[@]}"} "$@" \
          -w "$facts" "$url/v1/kv/$key?$query"
      ) || exit_code=$?
      IFS=, read -r code sent cache_size index outcome cause <<<"${output##*$'\n'}"
      output=${output%$'\n'*}
      # There was no response, or only a part of one.
      ((exit_code == 0)) || code=000 outcome='' output=${cause:-curl exits with $exit_code}
      case $code in
        2??) outcome=yes ;;
        4??) outcome=${outcome:-no} ;;
        *) ((${sent:-0} > 0)) || outcome=no ;;
      esac
      if [[ $method != GET && $outcome != no && $applied != yes ]]; then
        applied=${outcome:-unknown}
      fi
      # A server's reason says more than a network error.
      if [[ $code != 000 || $status == 000 ]]; then status=$code value=$output reported=$node; fi
      if [[ $code == [24]?? && $node != "$last" ]]; then
        cache_node=$node
        # The file is overwritten in place, so that a concurrent call always finds the mark.
        if [ "$mark" = kvserver-node ]; then echo "$mark $node" 1<>"$memory" || true; fi
      fi
      case $code:$exit_code in
        2??:* | 404:* | 410:*) return 0 ;;
        412:*) applied=no && return 0 ;;  # An earlier attempt would have failed alike.
        000:3 | 000:58 | 000:60 | 000:77 | 000:127) hopeless=$((hopeless + 1)) ;;
        000:* | 500:* | 503:* | 504:*) ;;  # Try the next node.
        *) break 2 ;;
      esac
    done
    # Waiting mends neither a URL, nor a certificate, nor a missing curl.
    ((hopeless < ${#order[@]} && SECONDS < deadline)) || break
    sleep 0.1
  done
  echo "$reported: $status ${value%$'\n'} (applied: $applied)" >&2
  return 1
}

cache_usage() {
  echo "usage: $1" >&2
  return 2
}

cache_refused() {
  echo "$status ${value%$'\n'} (applied: $applied)" >&2
  return 1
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
  send GET "$1" "" && [ "$status" = 200 ] || return
  local LC_ALL=C
  if ((${#value} < cache_size)); then
    echo "the value of $1 has a zero byte, which no shell variable can hold" >&2
    return 1
  fi
  printf '%s\n' "$value"
}

# cache_set KEY VALUE [TTL]
cache_set() {
  (($# == 2 || $# == 3)) || cache_usage "cache_set KEY VALUE [TTL]" || return
  local cache_input=$2
  send PUT "$1" "${3:+ttl=$3}" --data-binary @- || return
  [[ $status == 2?? ]] || cache_refused
}

# cache_delete KEY
cache_delete() {
  send DELETE "$1" "" || return
  [[ $status == 2?? ]] || cache_refused
}

# cache_incr KEY [BY] [TTL]
cache_incr() {
  (($# >= 1 && $# <= 3)) || cache_usage "cache_incr KEY [BY] [TTL]" || return
  send POST "$1" "op=incr&by=${2:-1}${3:+&ttl=$3}" || return
  [ "$status" = 200 ] || cache_refused || return
  printf '%s\n' "$value"
}

# cache_fill_once KEY TTL COMMAND [ARGUMENT...]
cache_fill_once() {
  (($# >= 3)) || cache_usage "cache_fill_once KEY TTL COMMAND [ARGUMENT...]" || return
  local key=$1 ttl=$2 cache_lock=fill/$1 cache_seen result failed=0
  shift 2
  while true; do
    if cache_get "$key"; then return 0; fi
    [ "$status" = 404 ] || return 1
    cache_seen=$index
    if ! cache_incr "$cache_lock" 1 30 >/dev/null 2>&1; then
      [[ $status == 403 && $cache_lock != "$key.fill-lock" ]] || cache_refused || return
      cache_lock=$key.fill-lock  # A token that may write the key may write this one.
      continue
    fi
    [ "$value" != 1 ] || break
    # Another client computes the value. Wait until the key changes.
    send GET "$key" "index=$cache_seen&wait=2s" || return 1
  done
  if ! result=$(cache_get "$key"); then  # The previous holder of the lock may have just set it.
    result=$(cache_output "$@") && cache_set "$key" "$result" "$ttl" || failed=1
  fi
  cache_delete "$cache_lock"
  [ "$failed" = 0 ] && printf '%s\n' "$result"
}
