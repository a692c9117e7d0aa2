# shellcheck shell=bash
# Stands in for hosts with ssh, apt and systemd. A host is the folder hosts/ADDRESS, and its commands
# run there with relative paths. Owners and modes are real, and nodes run as the user kvserver.
# A package is a file with the path of its kvserver.

ssh() (cd "hosts/${1#root@}" && eval "${*:2}")
runuser() { setpriv --reuid="$2" --regid="$2" --clear-groups "usr/bin/$4" "${@:5}"; }
sudo() { "$@"; }
sleep() { command sleep 0.1; }  # The pages sleep only between two looks at a condition.

# As the real one, it keeps the owner and mode of a file that it overwrites.
scp() {
  local target=${!#}
  target=${target#root@}
  mkdir -p "hosts/${target%%:*}"
  cp "${@:1:$#-1}" "hosts/${target/://}"
}

apt-get() {
  [ "$1" != update ] || return 0
  mkdir -p usr/bin
  ln -sf "$(cat "${!#}")" usr/bin/kvserver
  [ -e etc/kvserver ] || install -d -m 750 -g kvserver etc/kvserver
}

is_running() { [ -e "$1.pid" ] && kill -0 "$(cat "$1.pid")" 2>/dev/null; }

stop_unit() {
  if is_running "$1"; then kill "$(cat "$1.pid")"; fi
  while is_running "$1"; do sleep; done
}

start_unit() {
  local words
  read -ra words < <(sed -n "/^ExecStart=/{s/^[^ ]* //; s/%i/${1#*@}/g; s#=/#=#g; p}" \
    "${repository:?}/kvserver/ops/kvserver@.service")
  install -d -m 700 -o kvserver -g kvserver var/lib/kvserver
  : >"$1.log"
  # On a busy machine, an election within a removal would leave its outcome unknown.
  KVSERVER_ELECTION_TIMEOUT=3s setpriv --reuid=kvserver --regid=kvserver --clear-groups \
    usr/bin/kvserver "${words[@]}" </dev/null >>"$1.log" 2>&1 &
  echo $! >"$1.pid"
  until grep -q 'last index' "$1.log"; do
    is_running "$1" || { echo "$1 does not start" >&2 && return 1; }
    sleep
  done
}

systemctl() {
  local unit=${!#}
  case ${*:1:$#-1} in
    'enable --now') touch "$unit.enabled" && start_unit "$unit" ;;
    'disable --now') rm "$unit.enabled" && stop_unit "$unit" ;;
    start) start_unit "$unit" ;;
    stop) stop_unit "$unit" ;;
    restart) stop_unit "$unit" && start_unit "$unit" ;;
    reload) kill -HUP "$(cat "$unit.pid")" ;;
    *) echo "systemctl $* has no stand-in" >&2 && return 1 ;;
  esac
}
