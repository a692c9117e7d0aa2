# Whether kvserver/ops names metrics, flags and settings that exist. documents_test.cpp runs it
# behind documents.sh.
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

# Each node of the compose file, with the settings of its image.
sed -n 's/^ENV //p' "$ops/Dockerfile" | tr ' ' '\n' >settings
sed -n 's/^ *command: //p' "$ops/compose.yaml" >nodes
[ "$(wc -l <nodes)" = 3 ]
while read -r flags; do
  # shellcheck disable=SC2086,SC2046
  env $(cat settings) "$SERVER" $flags --check-config
done <nodes
diff <(sed 's/.*--advertise-http=\([^ ]*\).*/\1/' nodes) <(sed -n 's/^ *ports: \["\(.*\):6000"\]/\1/p' "$ops/compose.yaml")

# With the real program in the place where it is not installed.
for unit in kvserver@.service kvserver-replace@.service; do
  sed "s#/usr/local/bin/kvserver#$SERVER#" "$ops/$unit" >$unit
  if command -v systemd-analyze; then
    systemd-analyze verify "$PWD/$unit"
    systemd-analyze security --offline=yes --threshold=20 --no-pager "$PWD/$unit" >security
  fi
done
if command -v promtool; then promtool check rules "$ops/alerts.yaml"; fi
if docker compose version; then docker compose -f "$ops/compose.yaml" config -q; fi
if python3 -c 'import yaml'; then
  python3 -c 'import sys, yaml; [yaml.safe_load(open(f)) for f in sys.argv[1:]]' "$ops"/*.yaml
fi
