# Whether kvserver/ops names metrics, flags and settings that exist, and whether a node behaves as
# its image needs. documents_test.cpp runs it behind documents.sh.
ops=$REPOSITORY/kvserver/ops

kvserver --dev --http=127.0.0.1:6000
curl http://127.0.0.1:6000/metrics | sed -n 's/^# TYPE \([^ ]*\).*/\1/p' >metrics
grep -ohE '\b(kv|raft)_[a-z_]+' "$ops/alerts.yaml" "$ops/dashboard.json" |
  sed -E 's/_(bucket|sum|count)$//' | sort -u >named
[ -s named ] && [ -s metrics ]
if grep -vxFf metrics named; then
  echo "are no metrics of kvserver" >&2
  exit 1
fi
python3 -m json.tool "$ops/dashboard.json" json

for metric in kv_files_unusable kv_certificate_end_seconds raft_peer_answered; do
  grep -q "expr: .*$metric" "$ops/alerts.yaml"
done
# A node with --http-cert trusts the system's CAs when it joins.
grep -qw ca-certificates "$ops/Dockerfile"

# Each node of the compose file, with the settings of its image.
sed -n 's/^ENV //p' "$ops/Dockerfile" | tr ' ' '\n' >settings
sed -n 's/^ *\(KVSERVER_[A-Z_]*\): /\1=/p' "$ops/compose.yaml" >>settings
grep -q ^KVSERVER_MEMBERS= settings
sed -n 's/^ *command: //p' "$ops/compose.yaml" >nodes
[ "$(wc -l <nodes)" = 3 ]
while read -r flags; do
  # shellcheck disable=SC2086,SC2046
  env $(cat settings) "$SERVER" $flags --check-config
done <nodes
diff <(sed 's/.*--advertise-http=\([^ ]*\).*/\1/' nodes) <(sed -n 's/^ *ports: \["\(.*\):6000"\]/\1/p' "$ops/compose.yaml")
# Docker would restart a node with damaged data for ever.
grep -qx '  restart: "no"' "$ops/compose.yaml"

# The health check of the image: without TLS, with it, and without a node.
address=127.0.0.1:6000
check=$(sed -n "s/localhost:[0-9]*/$address/g; s/^ *CMD //p" "$ops/Dockerfile")
sh -c "$check"
kill "$started" && wait "$started"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=node -keyout key -out pem
kvserver --dev --http=$address --tls-cert=pem --tls-key=key
sh -c "$check"
kill "$started" && wait "$started"
if sh -c "$check"; then exit 1; fi

# A second signal ends a node whose upload holds it up, also as process 1 of a container, for which
# a signal without a handler does nothing.
ends_at_once() {  # ends_at_once [COMMAND...]: the command starts the node, perhaps as its child.
  local job node code=0
  setpriv --pdeathsig KILL "$@" "$SERVER" --node=1 --bootstrap --data="ended$#" --http=$address \
    --raft=127.0.0.1:0 2>"log$#" &
  job=$!
  until curl -f -so ready http://$address/readyz; do kill -0 $job; sleep 0.1; done
  read -r node <"/proc/$job/task/$job/children" || true
  exec 3<>"/dev/tcp/${address/://}"
  printf 'PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n' >&3
  read -r _ <&3
  kill "${node:-$job}"
  until grep -q 'a second one ends at once' "log$#"; do kill -0 $job; sleep 0.01; done
  kill "${node:-$job}"
  wait $job || code=$?
  [ $code = 143 ]
}
ends_at_once
container=(unshare --map-root-user --pid --kill-child)
if "${container[@]}" true && [ -e /proc/$$/task/$$/children ]; then
  ends_at_once "${container[@]}"
else
  echo "skipped: this machine makes no namespace in which a node is process 1"
fi

has() { command -v "$1" || { echo "skipped: $1 is missing" && false; }; }

# With the real program in the place where it is not installed.
for unit in kvserver@.service kvserver-replace@.service; do
  sed "s#/usr/local/bin/kvserver#$SERVER#" "$ops/$unit" >$unit
  grep -qx SyslogLevel=err $unit  # For errors that precede the log.
  # A mount point above a listed path counts too.
  for name in log kv snapshots; do grep -qE "^RequiresMountsFor=.*node-%i/$name( |$)" $unit; done
  if has systemd-analyze; then
    systemd-analyze verify "$PWD/$unit"
    systemd-analyze security --offline=yes --threshold=20 --no-pager "$PWD/$unit" >security
  fi
done
# By default systemd gives up after five starts in ten seconds, as on a disk that is full for a while.
grep -qx StartLimitIntervalSec=0 kvserver@.service
# A conversion or a restore takes as long as its data needs.
grep -qx TimeoutStartSec=infinity kvserver@.service
if has promtool; then promtool check rules "$ops/alerts.yaml"; fi
if docker compose version; then
  docker compose -f "$ops/compose.yaml" config -q
elif has docker-compose; then
  docker-compose -f "$ops/compose.yaml" config -q
fi
