# shellcheck shell=bash
# Starts nodes with the arguments of kvserver/ops/kubernetes.yaml. documents_test.cpp runs it after
# documents.sh, and puts loopback addresses and free ports in place of those here.
manifest=$REPOSITORY/kvserver/ops/kubernetes.yaml

# The manual's rules that are no arguments.
user=$(sed -n 's/^USER \([1-9][0-9]*\):\1$/\1/p' "$REPOSITORY/kvserver/ops/Dockerfile")
for rule in "runAsUser: $user" "fsGroup: $user" startupProbe: 'podManagementPolicy: Parallel' \
  'publishNotReadyAddresses: true' 'clusterIP: None' 'ordinals: {start: 1}'; do
  grep -qx " *$rule" "$manifest"
done

# Browsers and Node's fetch refuse the port of X11, so the clients' Service offers another first.
ports=$(sed -n '1,/^---/s/.* port: \([0-9]*\), targetPort: https}.*/\1/p' "$manifest" | xargs)
[ "$ports" = "6001 6000" ]

# The Secret, with the mode that the manifest gives it.
kvserver certificates --dir=secret 10.0.0.1,10.0.0.2,10.0.0.3
for type in pem key; do mv secret/node-1.$type secret/node.$type; done
token=$(cut -d' ' -f2 secret/tokens)
chmod "$(sed -n 's/.*defaultMode: \([0-7]*\).*/\1/p' "$manifest")" secret/*

# start_pod N: pod N is the host 10.0.0.N, and the Service leads to pod 2.
declare -A pod
start_pod() {
  local arguments
  mapfile -t arguments < <(sed -n 's/^ *- --/--/p' "$manifest" | sed -E "
    s/[$][(]NODE[)]/$1/g; s/[$][(]NAMESPACE[)]/space/g
    s/kvserver-([0-9])[.]kvserver-peers[.]space[.]svc/10.0.0.\1/g
    s/kvserver[.]space[.]svc:/10.0.0.2:/; s/=0[.]0[.]0[.]0:/=10.0.0.$1:/
    s/:6[0]00/:6000/g; s/:7[0]00/:7000/g; s#=/data/#=volume-$1/#; s#=/secret/#=secret/#")
  mkdir -p "volume-$1/lost+found"
  setpriv --pdeathsig KILL "$SERVER" "${arguments[@]}" >>servers.log 2>&1 &
  pod[$1]=$!
}
ask() { curl -fs --cacert secret/ca.pem -H "Authorization: Bearer $token" "${@:3}" "https://10.0.0.$1:6000$2"; }
await() { until ask "$1" /readyz -o ready; do kill -0 "${pod[$1]}"; sleep 0.05; done; }

for n in 3 2 1; do start_pod $n; done
for n in 1 2 3; do await $n; done
ask 3 /v1/kv/name -d ann

# kvctl in a pod, with the manifest's variables.
mapfile -t variables < <(sed -n 's#.*{name: \(KV_[A-Z_]*\), value: /\(.*\)}#\1=\2#p' "$manifest")
urls=$(sed -n '/name: KV_URLS/{n; s/.*value: //p}' "$manifest" |
  sed -E 's/kvserver-([0-9])[^:]*:6[0]00/10.0.0.\1:6000/g')
env "${variables[@]}" KV_URLS="$urls" kvctl status --wait=2m

for n in 1 2 3; do
  until ask 3 /v1/cluster | grep -F "\"http\":\"10.0.0.$n:6000\""; do sleep 0.05; done
done

# The first pod loses its volume. It is refused until its member is removed, and then joins.
kill "${pod[1]}"
wait "${pod[1]}"
rm -r volume-1
start_pod 1
code=0
wait "${pod[1]}" || code=$?
[ $code = 78 ]
ask 2 /v1/cluster/members/1 -X DELETE
start_pod 1
await 1
prints ann ask 1 /v1/kv/name
