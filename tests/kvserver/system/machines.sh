# The three machines of docs/server/deploy.md, with systemd and ssh, are folders and
# functions here: documents_test.cpp runs this behind documents.sh, and puts the test's folder before
# /etc, /usr/local and /var.
mkdir -p var/lib/kvserver
[ -d packages ] || install -D /dev/null packages/kvserver_0_all.deb

# What the guide needs of the package, which tests/release/package/debs.sh checks.
apt-get() { [ "$1" = update ] || { [ -f "${!#}" ] && mkdir -p etc/kvserver; }; }
chown() { :; }
sudo() { "$@"; }
sleep() { command sleep 0.1; }  # The guide sleeps only between two looks at a condition.
runuser() { "${@:4}"; }  # runuser -u USER -- COMMAND
ssh() { eval "${*:2}"; }                # ssh HOST COMMAND
scp() { cp "${@:1:$#-1}" "${!##*:}"; }  # scp FILE... HOST:FOLDER

declare -A process_of  # unit -> process

# systemctl VERB... kvserver@N does it with the command of the real unit.
systemctl() {
  local unit=${!#} command
  if [[ $unit = kvserver-replace@* ]]; then
    command=$(sed -n 's/^ExecStart=[^ ]* //p' "$REPOSITORY/kvserver/ops/kvserver-replace@.service")
    command=${command//%i/${unit#*@}}
    # shellcheck disable=SC2086
    "$SERVER" ${command//=\//=$PWD/} >>servers.log 2>&1
    unit=kvserver@${unit#*@}  # OnSuccess
  fi
  case $1 in
    stop | restart)
      kill "${process_of[$unit]}"
      wait "${process_of[$unit]}"
      ;;
    reload) kill -HUP "${process_of[$unit]}" ;;
  esac
  case $1 in
    start | restart | enable)
      # The real start waits for no leader, which a node lacks after all were stopped.
      command=$(sed -n 's/^ExecStart=[^ ]* //p' "$REPOSITORY/kvserver/ops/kvserver@.service")
      command=${command//%i/${unit#*@}}
      # shellcheck disable=SC2086
      awaited=$([ "$1" != start ] || echo livez) kvserver ${command//=\//=$PWD/}
      process_of[$unit]=$started
      ;;
  esac
}
