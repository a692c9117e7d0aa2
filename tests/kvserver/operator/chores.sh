#!/usr/bin/env bash
# chores.sh KVSERVER KVCTL [OLDER_KVSERVER]: runs the manual's routine procedures on the cluster of
# deploy.md, while a client writes. After each chore it restarts every enabled node. Catches a chore
# that fails a request, loses a write, or leaves a trap for the next boot.
# The hosts run OLDER_KVSERVER until the upgrade. Without it they run a copy of KVSERVER.
set -euo pipefail
repository=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../../..")

# The namespaces have their own ports and users, and all their processes end with this script.
if [ $$ != 1 ]; then
  private=(unshare --net --mount --pid --mount-proc --kill-child)
  "${private[@]}" setpriv --reuid=60999 true || { echo "skipped: this needs root" && exit 77; }
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  chmod 755 "$work"
  install -D -t "$work/new" "$1" "$2"
  install -D "${3:-$1}" "$work/old/kvserver"
  cd "$work"
  setpriv --pdeathsig KILL "${private[@]}" "$repository/tests/kvserver/operator/chores.sh" && exit
  tail -n 20 hosts/*/*.log
  exit 1
fi
umask 022
PATH=$PWD/new:$PATH
unset "${!KV_@}" "${!KVSERVER_@}"
python3 -c 'import fcntl, socket, struct  # SIOCSIFFLAGS brings the loopback interface up.
fcntl.ioctl(socket.socket(), 0x8914, struct.pack("16sH22x", b"lo", 1))'
echo 'kvserver:x:60999:60999::/:/bin/false' | cat - /etc/passwd >passwd
echo 'kvserver:x:60999:' | cat - /etc/group >group
for file in passwd group; do mount --bind $file /etc/$file; done
# shellcheck source=hosts.sh
source "$repository/tests/kvserver/operator/hosts.sh"

fail() { echo "$*" >&2 && exit 1; }
same() { [ "$1" = "$2" ] || fail "\"$1\" instead of \"$2\""; }
prints() { same "$("${@:2}")" "$1"; }

# It increments a counter with the nodes and the token that the page has last given to the clients.
keep_writing() {
  local count
  for ((count = $(wc -l <acknowledged) + 1; ; ++count)); do
    [ ! -e client.stop ] || return 0
    # shellcheck source=/dev/null
    source client.settings
    prints $count kvctl incr writes --patience=4m
    echo $count >>acknowledged
    sleep
  done
}

# Returns once the writer has made a whole write with the present settings.
update_writer() {
  local before
  declare -p KV_URLS KV_CA KV_TOKEN >client.next && mv client.next client.settings
  if [ -z "${writer:-}" ]; then
    : >>acknowledged
    keep_writing &
    writer=$!
  fi
  before=$(wc -l <acknowledged)
  until (($(wc -l <acknowledged) > before + 1)); do
    kill -0 "$writer" || fail "the client has seen an error"
    sleep
  done
}

# The writer finishes its write first. The next update_writer starts it again.
stop_writer() {
  touch client.stop
  wait "$writer" || fail "the client has seen an error"
  rm client.stop
  writer=
}

# follow PAGE HEADING runs the blocks under that heading, with hosts on loopback addresses.
follow() {
  local block
  echo "=== $2"
  echo "$1 $2" >>followed
  rm -f block-*
  awk -v heading="$2" '
    /^```/ { is_code = $0 ~ /^```(ba)?sh$/; blocks += is_code; next }
    /^#+ / && !is_code { is_wanted = substr($0, index($0, " ") + 1) == heading }
    is_code && is_wanted { print > sprintf("block-%02d", blocks) }' "$repository/docs/server/$1"
  for block in block-*; do
    sed -i -E 's#10[.]0[.]0[.]#127.0.1.#g; s#/(etc|var)/#\1/#g' "$block"
    sed -i -E "s/(.*)# prints (.*)/prints '\2' \1/" "$block"
    # shellcheck source=/dev/null
    source "$block"
    if [ -n "${KV_TOKEN:-}" ]; then update_writer; fi
  done
}

# The cluster's id, and the id, instance and addresses of each member. All must be voters.
describe_cluster() {
  kvctl status --wait=4m --json | python3 -c 'import json, sys
status = json.load(sys.stdin)
assert not status["warnings"], status["warnings"]
for node in status["nodes"]:
    assert node["status"], ("an unexpected member", node)
    assert node["role"] in ("leader", "voter"), node
    print(node["id"], node["http"], node["raft"], node["instance"], node["status"]["cluster"])'
}

# expect_after_boot MEMBERS, each as ID@HOST with the last number of the host's address.
expect_after_boot() {
  local before after enabled unit
  kvctl get name >/dev/null
  before=$(describe_cluster)
  for enabled in hosts/*/*.enabled; do
    unit=$(basename "$enabled" .enabled)
    (cd "${enabled%/*}" && systemctl restart "$unit")
    kvctl status --wait=4m >/dev/null
  done
  after=$(describe_cluster)
  same "$after" "$before"
  same "$(sed -E 's/ 127.0.1.([0-9]):6001 127.0.1.\1:7000 .*/@\1/' <<<"$before" | xargs)" "$1"
  same "$(cut -d' ' -f5 <<<"$before" | sort -u)" "${cluster:=${before##* }}"
  same "$(find hosts -name '*.enabled' | wc -l)" "$(wc -l <<<"$before")"
  for enabled in hosts/*/*.enabled; do  # Each node could join through each of the others.
    unit=$(basename "$enabled" .enabled)
    same "$(sed -n 's/^join = //p' "${enabled%/*}/etc/kvserver/node-${unit#*@}.conf")" \
      "$(cut -d' ' -f2 <<<"$before" | xargs | sed 's/ /, /g')"
  done
  prints ann kvctl get name
  update_writer
}

# served_by HOST [PORT] prints the certificate.
served_by() {
  { openssl s_client -connect "127.0.1.$1:${2:-6001}" </dev/null 2>/dev/null || true; } | openssl x509
}

on_each_unit() {
  local enabled
  for enabled in hosts/*/*.enabled; do
    (cd "${enabled%/*}" && systemctl "$1" "$(basename "$enabled" .enabled)")
  done
}

# Turns the cluster into one that has never had tokens or TLS.
make_insecure() {
  stop_writer
  on_each_unit stop
  rm -f {.,hosts/*/etc/kvserver}/{*.pem,*.key,tokens}
  sed -i -E '/^(tls-|token-file|join-token-file)/d; 1i insecure = true' hosts/*/etc/kvserver/*.conf
  on_each_unit start
  KV_CA='' KV_TOKEN=''
  update_writer
  kvctl status --wait=4m >/dev/null
}

mkdir packages
echo "$PWD/old/kvserver" >packages/kvserver_1_all.deb
for heading in Install 'Start three nodes' 'Use it from the command line'; do
  follow deploy.md "$heading"
done
follow members.md 'Adding, removing and replacing nodes'

former=$(cat node-2.pem)
follow security.md 'Renewing certificates'
[ "$(cat node-2.pem)" != "$former" ] || fail "the certificate is the old one"
for n in 1 2 3; do until served_by $n | cmp -s - node-$n.pem; do sleep; done; done
expect_after_boot '1@1 2@2 3@3'

follow security.md Tokens
shop=$(sed -n 's#^write \(.*\) prefix=shop/$#\1#p' tokens)
for n in 1 2 3; do
  until KV_TOKEN=$shop kvctl put shop/cart 1 --urls=127.0.1.$n:6001; do sleep; done
done
same "$(KV_TOKEN=$shop kvctl get name 2>/dev/null || echo $?)" 6

former=$KV_TOKEN
follow security.md 'Rotating a token'
for n in 1 2 3; do
  same "$(KV_TOKEN=$former kvctl get name --urls=127.0.1.$n:6001 2>/dev/null || echo $?)" 6
done
expect_after_boot '1@1 2@2 3@3'

follow members.md 'Adding nodes'
expect_after_boot '1@1 2@2 3@3 4@4 5@5'

follow members.md 'Removing nodes'
expect_after_boot '1@1 2@2 3@3'

follow members.md 'Moving a node'
expect_after_boot '1@1 2@2 3@4'

(cd hosts/127.0.1.2 && kill -KILL "$(cat kvserver@2.pid)")
rm -r hosts/127.0.1.2
update_writer
follow members.md 'Replacing a dead host'
expect_after_boot '1@1 3@4 6@6'

echo "$PWD/new/kvserver" >packages/kvserver_1_all.deb
for heading in 'Hold the version' 'Upgrade each node' 'Let the version rise'; do
  follow upgrading.md "$heading"
done
for enabled in hosts/*/*.enabled; do
  same "$(readlink "/proc/$(cat "${enabled%.*}.pid")/exe")" "$PWD/new/kvserver"
done
expect_after_boot '1@1 3@4 6@6'

follow backups.md 'Checking a backup'
expect_after_boot '1@1 3@4 6@6'

make_insecure
follow security.md 'Adding tokens'
same "$KV_URLS" http://127.0.1.1:6001,http://127.0.1.6:6001,http://127.0.1.4:6001
for n in 1 4 6; do
  same "$(KV_TOKEN='' kvctl get name --urls=127.0.1.$n:6001 2>/dev/null || echo $?)" 6
done
stop_writer
follow security.md 'Adding TLS'
for member in 1@1 3@4 6@6; do
  for port in 6001 7000; do served_by "${member#*@}" $port | cmp - "node-${member%@*}.pem"; done
done
same "$(grep -l insecure hosts/*/etc/kvserver/*.conf)" ''
expect_after_boot '1@1 3@4 6@6'

# No other test runs the blocks that are marked `bash`.
(cd "$repository/docs/server" && awk '/^#+ / { heading = substr($0, index($0, " ") + 1) }
  $0 == "```bash" { print FILENAME, heading }' [a-z]*.md) >marked
same "$(grep -vxFf followed marked)" ''
echo "the client has made $(wc -l <acknowledged) writes, and each has counted once"
