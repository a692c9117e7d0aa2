# What the commands of a document find when documents_test.cpp runs them. SERVER and SIMULATOR,
# which ctest sets, are programs, REPOSITORY is the root of the sources, and BUILD_TREE has kvctl.
set -euo pipefail
PATH=${BUILD_TREE:-}/kvserver:$PATH
unset "${!KV_@}"

raft-sim() { "$SIMULATOR" "$@"; }

# Starts a node as a terminal of its own would, and goes on once it is ready. The kernel kills it
# with this shell. Its process is `started`.
kvserver() {
  local settings url data
  case " $*" in
    *" --check-config"* | *" --print-config"* | *" --version"* | " inspect"* | " recover"* | " bench"* | " certificates"*)
      "$SERVER" "$@"
      return
      ;;
  esac
  settings=$("$SERVER" "$@" --print-config)
  url=http://$(sed -n 's/^http = \([^ ]*\).*/\1/p' <<<"$settings")/readyz
  if grep -q '^tls-cert = [^ ]' <<<"$settings"; then url=${url/http:/https:}; fi
  # A founder cannot be ready before the other members are started.
  data=$(sed -n 's/^data = \([^ ]*\).*/\1/p' <<<"$settings")
  if grep -q '^members = [^ ]' <<<"$settings" && [ ! -e "$data" ]; then url=${url/readyz/livez}; fi
  url=${url/readyz/${awaited:-readyz}}
  setpriv --pdeathsig KILL "$SERVER" "$@" >>servers.log 2>&1 &
  started=$!
  for _ in $(seq 300); do
    if command curl -sfk -m 1 -o ready "$url"; then return; fi
    kill -0 "$started" || break
    sleep 0.1
  done
  echo "kvserver $* does not get ready" >&2
  return 1
}

# An error of the server fails the command. A watch is ended after a second, as by Ctrl-C.
curl() {
  case " $* " in
    *" -N "*) command curl -sS -m 1 "$@" || [ $? = 28 ] ;;
    *" -f"*) command curl -m 10 "$@" ;;
    *) command curl -sS -m 60 --fail-with-body "$@" ;;
  esac
}

# prints TEXT COMMAND...: whether the command prints it.
prints() {
  local wanted=$1 printed
  shift
  printed=$("$@")
  [ "$printed" = "$wanted" ] || {
    printf '%s\nprints "%s", not "%s"\n' "$*" "$printed" "$wanted" >&2
    return 1
  }
}
