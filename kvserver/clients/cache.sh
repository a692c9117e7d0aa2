# A client of kvserver for bash and curl 7.84 or newer: set KV_URLS and source this file, or set
# `nodes` afterwards. Each call reads KV_CA, KV_CERT, KV_KEY, KV_TOKEN and KV_TOKEN_FILE.
# cache_timeout and cache_patience hold the seconds for one attempt and for all retries.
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

# The client name that no write is using: its shell and nodes, when it expires, and its last
# Idempotency-Key. It is an array, which bash never exports.
cache_idle_name=()

# send METHOD KEY QUERY [CURL OPTION...] sets the variables status, value, index and applied.
# The helpers below it read and set its local variables. All times are in milliseconds.
# A leading underscore keeps a variable from clashing with a read-only one of the script.
send() {
  local method=$1 key=$2 query=$3 IFS=$' \t\n' token scheme=http order=() tls=() _curlrc=''
  local memory=/dev/fd/${cache_memory:-none} mark='' last='' at node idempotency_key=''
  local _patience _timeout _wait=0 _short _now deadline output code exit_code outcome hopeless
  local reported='' _stdin='' _is_reused='' _owner="$BASHPID $BASH_SUBSHELL ${nodes:-}"
  shift 3
  status=000 value='' index='' applied=no
  key=${key//'#'/%23} key=${key//'?'/%3F} key=${key// /%20}
  cache_read_settings
  cache_read_durations
  [ -z "$value" ] || { echo "$value" >&2 && return 1; }
  # curl would use up the standard input in its first attempt. Base64 lets a variable hold any byte.
  if [[ -z ${cache_input+set} && " $* " =~ \ ((-d)?@-|(-T|--upload-file)\ -)\  ]]; then
    _stdin=$(base64) || return
  fi

  # The file's first word proves that the script has not reused the descriptor for another file.
  if [ -f "$memory" ] && [ -r "$memory" ]; then read -r mark last <"$memory" || true; fi
  [ "$mark" = kvserver-node ] || last=${cache_node:-}
  for at in "${!order[@]}"; do
    [ "${order[at]}" = "$last" ] || continue
    order=("${order[@]:at}" "${order[@]:0:at}")
    _short=0  # This node has answered before, and may merely be slow.
    break
  done

  read -r _now _ </proc/uptime
  deadline=$((10#${_now/./}0 + _patience + _wait))
  [ "$method" = GET ] || cache_take_name
  while true; do
    hopeless=0
    for node in "${order[@]}"; do
      if [[ $method == GET || -n $idempotency_key ]] || cache_open "$@"; then cache_attempt "$@"; fi
      if [[ -n $_is_reused && $code$applied == 409no && $output == *'"session_expired"'* ]]; then
        _is_reused='' idempotency_key=''  # The cluster has forgotten the name.
        if cache_open "$@"; then cache_attempt "$@"; fi
      fi
      _short=0
      read -r _now _ </proc/uptime
      if [[ $method != GET && $outcome != no && $applied != yes ]]; then
        applied=${outcome:-unknown}
      fi
      # A server's reason says more than a network error.
      if [[ $code != 000 || $status == 000 ]]; then status=$code value=$output reported=$node; fi
      if [[ $code == [24]?? && $node != "$last" ]]; then
        cache_node=$node
        # The file is overwritten in place, so that a concurrent call always finds the mark.
        # When bash exports a function, it drops the 1 of `1<>`, so this uses another descriptor.
        if [ "$mark" = kvserver-node ]; then echo "$mark $node" 3<>"$memory" >&3 || true; fi
      fi
      if [[ $code == 404 && $output == *'no such route'* ]]; then  # The URL has a wrong path.
        [ "$method" != GET ] || status=000  # Scripts take a read's 404 for an absent key.
        break 2
      fi
      [[ ! $code =~ ^(2..|404|410|412)$ ]] || cache_keep_name
      case $code:$exit_code in
        2??:* | 404:* | 410:*) return 0 ;;
        412:*) applied=no && return 0 ;;  # An earlier attempt would have failed alike.
        000:3 | 000:58 | 000:60 | 000:77 | 000:127) hopeless=$((hopeless + 1)) ;;
        000:* | 500:* | 502:* | 503:* | 504:*) ;;  # Try the next node.
        *) break 2 ;;
      esac
    done
    # Retrying does not help with a bad URL, a bad certificate or a missing curl.
    ((hopeless < ${#order[@]} && 10#${_now/./}0 < deadline)) || break
    sleep 0.1
  done
  echo "$reported: $status ${value%$'\n'} (applied: $applied)" >&2
  return 1
}

# Sets `_file` to the path in the variable $1, unless that may be a key or token in place of a path.
# Programs get the placeholder too, since they would quote the secret in their errors.
cache_path() {
  local LC_ALL=C
  _file=${!1:-}
  [[ ${#_file} -lt 16 || $_file == pkcs11:* || ($_file =~ ^/*[^/]* && -e ${BASH_REMATCH[0]}) ]] ||
    _file="(not shown, since it may be a secret; check $1)"
}

# Leaves the reason in `value` if a setting is unusable.
cache_read_settings() {
  local _file _try
  token=${KV_TOKEN:-}
  read -r -d '' -a order <<<"${nodes//[,$'\r']/ }" || true
  if [ -z "$token" ] && [ -n "${KV_TOKEN_FILE:-}" ]; then
    # A rewrite leaves the file empty or absent for a moment, and a subshell remembers no token.
    for _try in {1..40}; do
      cache_path KV_TOKEN_FILE
      token=$(cat -- "$_file" 2>/dev/null) && [ -n "$token" ] && break
      sleep 0.05
    done
    [ -n "$token" ] || token=$(cat -- "$_file") || value="cannot read the token file $_file"
  fi
  if [[ ${token#$'\xef\xbb\xbf'} =~ ^[[:space:]]*([^[:space:][:cntrl:]]+)[[:space:]]*$ ]]; then
    token=${BASH_REMATCH[1]}
  elif [ -n "$token${KV_TOKEN_FILE:-}" ]; then
    value=${value:-a token is one word, and a token file holds only that word}
  fi
  # Some headers in curl's own settings must be left out: see cache_attempt.
  for _file in "${CURL_HOME:-}/.curlrc" "${XDG_CONFIG_HOME:-}/.curlrc" "${HOME:-}/.curlrc"; do
    [ -f "$_file" ] || continue
    if grep -qsiE 'authorization:|x-kv-ttl:' "$_file"; then _curlrc=$_file; fi
    break
  done
  cache_path KV_CA
  [ -z "$_file" ] || scheme=https tls+=(--cacert "$_file")
  cache_path KV_CERT
  [ -z "$_file" ] || scheme=https tls+=(--cert "${_file//:/\\:}")
  # Without a certificate, a KV_KEY that names no PEM file is a variable of the script's own.
  if [ -n "${KV_KEY:-}" ] && [ -n "${KV_CERT:-}" ]; then
    cache_path KV_KEY
    tls+=(--key "$_file")
  elif [ -f "${KV_KEY:-}" ] && grep -qs -e -----BEGIN -- "$KV_KEY"; then
    value="a client key (KV_KEY) needs its certificate (KV_CERT)"
  fi
  ((${#order[@]})) || value="no node is known: set nodes, or KV_URLS before this file is sourced"
  for node in ${order[@]+"${order[@]}"}; do
    if [[ $node == *://* && ${node,,} != http://* && ${node,,} != https://* ]]; then
      value="a node is HOST:PORT or a URL such as https://HOST:PORT, not $node"
    fi
  done
}

# `_short` is the timeout of the first attempt, or 0 if that attempt gets the full time.
cache_read_durations() {
  local LC_ALL=C _name _exponent
  if ! { printf -v _patience %.0f "${cache_patience:-10}e3" &&
    printf -v _timeout %.0f "${cache_timeout:-2}e3" && ((_timeout > 0)); } 2>/dev/null; then
    value="cache_patience and cache_timeout are seconds, and cache_timeout is above 0"
    return
  fi
  _short=$((_timeout * 3 / 2 < 1000 ? _timeout * 3 / 2 : 1000))
  ((${#order[@]} > 1 && _patience > _short)) || _short=0
  [[ "&$query" != *"&index="* ]] || _wait=30000
  for _name in timeout wait; do
    if [[ "&$query&" =~ \&$_name=([0-9]+(\.[0-9]+)?)(ms|s)?\& ]]; then
      if [ "${BASH_REMATCH[3]}" = ms ]; then _exponent=0; else _exponent=3; fi
      printf -v "_$_name" %.0f "${BASH_REMATCH[1]}e$_exponent"
    elif [[ "&$query" == *"&$_name="* ]]; then
      printf -v "_$_name" 600000  # The server's limit stands in for a duration in another unit.
    fi
  done
}

# Sets `idempotency_key` to the next one of this shell's name, if there is one. A subshell inherits
# the variable, but must not use the name: its parent would send the same number again.
cache_take_name() {
  local _name
  _name=("${cache_idle_name[@]:-}") cache_idle_name=()  # In one command, since a trap may write.
  [[ ${_name[0]} == "$_owner" ]] && ((10#${_now/./}0 < _name[1])) || return 0
  idempotency_key=${_name[2]%:*}:$((${_name[2]#*:} + 1)) _is_reused=yes
}

# Leaves the name of an answered write to the next one. The cluster forgets it after an idle hour.
cache_keep_name() {
  [ -n "$idempotency_key" ] || return 0
  cache_idle_name=("$_owner" $((10#${_now/./}0 + 1800000)) "$idempotency_key")
}

# cache_open [CURL OPTION...] opens a new name with a write whose condition never holds, and sets
# `idempotency_key`. The cluster executes number 1 of a name again once it has forgotten the name,
# so no real write may have that number.
cache_open() {
  local _name _next _options=()
  read -r _name </proc/sys/kernel/random/uuid
  while (($#)); do  # The options for the connection stay, and those for the write go.
    _next=${2:-}
    case "$1 ${_next,,}" in
      '-d '* | '-T '* | '--data'* | '--upload-file '* | '--json '*) shift ;;
      '-H if-'* | '--header if-'* | '-H x-kv-'* | '--header x-kv-'*) shift ;;
      -[dT]*) ;;
      *) _options+=("$1") ;;
    esac
    shift || break
  done
  method=DELETE query=cas=9007199254740991 idempotency_key=$_name:1 _stdin='' \
    cache_input='' cache_attempt ${_options[@]+"${_options[@]}"}
  outcome=no
  [[ $code == 412 || $code == 2?? ]] && idempotency_key=$_name:2
}

# cache_attempt [CURL OPTION...] asks `node` once, and sets code, exit_code, output and outcome.
cache_attempt() {
  local url=${node%/} _target="$key?$query" _asked=$_timeout _margin _silence _connecting sent cause
  local _body=${cache_input:-$_stdin} _length _server
  local facts='\n%{http_code},%{size_request},%{size_download},%header{x-raft-index},'
  facts+='%header{etag},%header{x-kv-claim},%header{x-raft-node},%header{x-kv-applied},'
  facts+='%header{content-length},%{errormsg}'
  local _loopback='^(localhost|127(\.[0-9]+){3}|\[::1\])(:[0-9]+)?(/|$)'
  if [[ $url != *://* && -n $token && ! ${url,,} =~ $_loopback ]]; then url=https://$url; fi
  [[ $url == *://* ]] || url=$scheme://$url
  _margin=$((deadline - 10#${_now/./}0))
  _margin=$((_margin < _timeout / 2 ? _timeout / 2 : _margin))
  _silence=$((_timeout + (_margin < 1000 ? _margin : 1000)))
  _connecting=$((_short ? _short / 2 : _silence))
  # The server must give up before the client does, or its reason never arrives.
  if [[ "&$query" != *"&timeout="* ]]; then
    if ((_short && !_wait && ${#_body} <= 65536)); then  # A larger body may need longer.
      _silence=$_short _asked=$((_timeout < 800 ? _timeout : 800))
    fi
    if ((_asked % 1000)); then _asked+=ms; else _asked=$((_asked / 1000))s; fi
    _target+="${query:+&}timeout=$_asked"
  fi
  printf -v _connecting %d.%03d $((_connecting / 1000)) $((_connecting % 1000))
  printf -v _silence %d.%03d $(((_silence + _wait) / 1000)) $(((_silence + _wait) % 1000))
  # The server refuses a second token, and a ttl for a deletion.
  local _omitted="^\$${token:+|authorization:}"
  [ "$method" != DELETE ] || _omitted+='|x-kv-ttl:'
  # The output is the body and a line of facts. The token and the value of cache_set stay out of
  # the command line, which other users can read and whose size is limited.
  exit_code=0
  output=$(
    unset http_proxy https_proxy HTTPS_PROXY all_proxy ALL_PROXY  # No other client obeys them.
    if [ -n "${cache_input+set}" ]; then exec < <(printf %s "$cache_input"); fi
    if [ -n "$_stdin" ]; then exec < <(base64 -d <<<"$_stdin"); fi
    curl ${_curlrc:+-q} -K <([ -z "$_curlrc" ] || grep -viE "$_omitted" "$_curlrc") \
      -s --globoff --path-as-is --connect-timeout "$_connecting" -m "$_silence" -X "$method" \
      ${idempotency_key:+-H "Idempotency-Key: $idempotency_key"} \
      -H @<([ -z "$token" ] || echo "Authorization: Bearer $token") ${tls[@]+"${tls[@]}"} "$@" \
      -w "$facts" "$url/v1/kv/$_target"
  ) || exit_code=$?
  IFS=, read -r code sent cache_size index cache_etag cache_claim _server outcome _length cause \
    <<<"${output##*$'\n'}"
  output=${output%$'\n'*}
  # curl reports a reply that is cut within its head as an empty value without a length. A proxy
  # may send such a value too, so a second request checks that the head ends with its blank line.
  if [[ $method == GET || $method == POST ]] && [ -z "$_length${cache_checks_head:-}" ] &&
    [ "$exit_code,$code,$cache_size" = 0,200,0 ]; then
    (
      cache_checks_head=yes cache_attempt "$@" --dump-header -
      [[ $code == 200 && $cache_size == 0 && $output == *$'\r\n\r\n' ]]
    ) || exit_code=18 cause="the reply ends within its head"
  fi
  # There was no response, or only a part of one.
  ((exit_code == 0)) || code=000 outcome='' output=${cause:-curl exits with $exit_code}
  # Another server, such as a proxy with a page of its own, cannot vouch for a result.
  if [[ -z $_server && $code =~ ^(2..|404|410|412)$ ]]; then
    output="a response with the status $code is not from a kvserver: it lacks X-Raft-Node"
    code=000 outcome=''
  fi
  case $code in
    2??) outcome=yes ;;
    4??) outcome=${outcome:-no} ;;
    *) ((${sent:-0} > 0)) || outcome=no ;;
  esac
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

# cache_add_absent KEY VALUE TTL PIN [CLAIM] succeeds with the status 412 if the key is present.
cache_add_absent() {
  local cache_input=$2
  send PUT "$1" "cas=0${3:+&ttl=$3}&pin=$4${5:+&claim=$5}" --data-binary @- || return
  [[ $status == 2?? || $status == 412 ]] || cache_refused
}

# cache_release_fill_lock KEY INDEX spares a lock that has expired and is another client's.
cache_release_fill_lock() {
  local status value index applied
  send DELETE "$1" "cas=$2" || true  # The lock expires in any case.
}

# cache_is_pin WORD succeeds for the last argument of a write, which may be empty.
cache_is_pin() { [[ -z $1 || $1 == pin=true || $1 == pin=false ]]; }

# cache_print_value KEY prints the value that the last request has read.
cache_print_value() {
  local LC_ALL=C
  if ((${#value} < cache_size)); then
    echo "the value of $1 has a zero byte, which no shell variable can hold" >&2
    return 1
  fi
  printf '%s\n' "$value"
}

# cache_get KEY fails if the key is absent.
cache_get() {
  (($# == 1)) || cache_usage "cache_get KEY" || return
  send GET "$1" "" && [ "$status" = 200 ] && cache_print_value "$1"
}

# cache_set KEY VALUE [TTL] [pin=true|pin=false]
cache_set() {
  { (($# >= 2 && $# <= 4)) && cache_is_pin "${4:-}"; } ||
    cache_usage "cache_set KEY VALUE [TTL] [pin=true|pin=false]" || return
  local cache_input=$2
  send PUT "$1" "${3:+ttl=$3}${4:+${3:+&}$4}" --data-binary @- || return
  [[ $status == 2?? ]] || cache_refused
}

# cache_delete KEY
cache_delete() {
  (($# == 1)) || cache_usage "cache_delete KEY" || return
  send DELETE "$1" "" || return
  [[ $status == 2?? ]] || cache_refused
}

# cache_incr KEY [BY] [TTL] [pin=true|pin=false]
cache_incr() {
  { (($# >= 1 && $# <= 4)) && cache_is_pin "${4:-}"; } ||
    cache_usage "cache_incr KEY [BY] [TTL] [pin=true|pin=false]" || return
  send POST "$1" "op=incr&by=${2:-1}${3:+&ttl=$3}${4:+&$4}" || return
  [ "$status" = 200 ] || cache_refused || return
  printf '%s\n' "$value"
}

# cache_fill_once KEY TTL COMMAND [ARGUMENT...]
cache_fill_once() {
  [[ $# -ge 3 && $2 != keep ]] ||
    cache_usage "cache_fill_once KEY TTL COMMAND [ARGUMENT...]" || return
  local key=$1 ttl=$2 cache_lock=fill/$1 cache_taken='' cache_newer result failed=0
  local cache_seen='' cache_claims=0
  shift 2
  while true; do
    if cache_get "$key"; then return 0; fi
    [ "$status" = 404 ] || return 1
    if ! cache_add_absent "$cache_lock" 1 30 true 2>/dev/null; then
      [[ $status == 403 && $cache_lock != "$key.fill-lock" ]] || cache_refused || return
      cache_lock=$key.fill-lock  # A token that may write the key may write this one.
      continue
    fi
    [ "$status" = 412 ] || { cache_taken=${cache_etag//[^0-9]/} && break; }
    # Another client computes the value, and releases the lock also if that fails.
    # A node refuses the long poll if its watches are used up. Then this loop polls.
    cache_patience=0 send GET "$cache_lock" "index=$index&wait=2s" 2>/dev/null || sleep 0.2
    # If deletions keep outdating the others' values, this call computes without the lock.
    cache_patience=0 send GET "$key" "" -H "Prefer: claim" 2>/dev/null || continue
    [[ -z $cache_claim || $cache_claim == "$cache_seen" ]] || cache_claims=$((cache_claims + 1))
    cache_seen=$cache_claim
    [ "$cache_claims" -lt 3 ] || break
  done
  if ! send GET "$key" "" -H "Prefer: claim"; then
    failed=1
  elif [ "$status" = 200 ]; then  # The previous holder of the lock has just set the key.
    result=$(cache_print_value "$key") || failed=1
  else
    local cache_claimed=$cache_claim  # Empty below cluster version 6.
    result=$(cache_output "$@") &&
      cache_add_absent "$key" "$result" "$ttl" false "$cache_claimed" || failed=1
    if [[ $failed == 0 && $status == 412 ]] && cache_newer=$(cache_get "$key"); then
      result=$cache_newer
    fi
  fi
  [ -z "$cache_taken" ] || cache_release_fill_lock "$cache_lock" "$cache_taken"
  [ "$failed" = 0 ] && printf '%s\n' "$result"
}

# A script may export only the public functions to a child shell, with `export -f`. So those that
# need helpers begin by defining them.
eval "$(
  _helpers=$(declare -f cache_read_settings cache_read_durations cache_attempt cache_usage \
    cache_path cache_refused cache_output cache_add_absent cache_release_fill_lock cache_open \
    cache_is_pin cache_take_name cache_keep_name cache_print_value)
  for _name in send cache_get cache_set cache_delete cache_incr cache_fill_once; do
    _definition=$(declare -f "$_name")
    printf '%s() {\n%s\n%s\n}\n' "$_name" "$_helpers" "${_definition#*$'\n'}"
  done
)"
