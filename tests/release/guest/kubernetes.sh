# shellcheck shell=bash
# The manifest and the manual's commands for it. The guest, 10.1.0.2, is the only node. The control
# plane, the name server and the clients run without emulation at 10.1.0.1, the other end of its
# network card.

on_host() {
  PATH=$PWD/srv/package/usr/bin:$(realpath ../system/conda/bin):$PATH
  export HOME=$PWD KUBECONFIG=$PWD/srv/kubeconfig
  export KV_URLS=kvserver:6001 KV_CA=$PWD/srv/source/ca.pem KV_TOKEN_FILE=$PWD/srv/source/tokens
  make_network
  start_control_plane
  make_images
  cp ../system/conda/bin/{kubelet,kube-proxy} srv
  power_on '' -netdev tap,id=card,ifname=guest,script=no,downscript=no \
    -device virtio-net-pci,netdev=card,romfile=
  guest start_node
  await kubectl wait --for=condition=Ready node/guest
  kubectl get nodes --output=wide
  make_volumes

  cd srv/source || exit
  # Five pods must fit on the one node.
  change kvserver/ops/kubernetes.yaml 's/requests: \{cpu.*/requests: {cpu: 100m, memory: 256Mi}/'
  change kvserver/ops/kubernetes.yaml 's/timeoutSeconds: .*/timeoutSeconds: 30/'
  local step
  for step in start update delete_pod lose_volume grow_and_shrink lose_majority; do
    say "$step"
    $step
  done
}

make_network() {
  ip link set lo up
  ip tuntap add guest mode tap
  ip address add 10.1.0.1/24 dev guest
  ip link set guest up
  ip route add 10.2.0.0/16 via 10.1.0.2  # Pods have 10.2.0.*, and Services 10.2.1.*.
  printf 'nameserver 10.1.0.1\nsearch default.svc.cluster.local cluster.local\noptions ndots:5\n' >resolv.conf
  mount --bind resolv.conf /etc/resolv.conf
}

start_control_plane() {
  local token program
  token=$(openssl rand -hex 16)
  echo "$token,admin,admin,system:masters" >users
  openssl genrsa -out accounts.key
  etcd --data-dir=etcd &>etcd.log &
  kube-apiserver --etcd-servers=http://127.0.0.1:2379 --{bind,advertise}-address=10.1.0.1 \
    --cert-dir=api --token-auth-file=users --service-cluster-ip-range=10.2.1.0/24 \
    --service-account-{key,signing-key}-file=accounts.key --service-account-issuer=test \
    --kubelet-preferred-address-types=InternalIP &>kube-apiserver.log &
  await test -s api/apiserver.key
  {
    kubectl config set-cluster test --server=https://10.1.0.1:6443 --embed-certs \
      --certificate-authority=api/apiserver.crt
    kubectl config set-credentials admin --token="$token"
    kubectl config set-context test --cluster=test --user=admin
    kubectl config use-context test
  } >/dev/null
  await kubectl get --raw=/readyz
  for program in kube-scheduler 'kube-controller-manager --node-monitor-grace-period=15m'; do
    $program --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0 &>"${program%% *}.log" &
  done
  # The times for which answers are cached are those of a cluster from kubeadm.
  cat >Corefile <<END
cluster.local {
  bind 10.1.0.1
  kubernetes {
    kubeconfig $KUBECONFIG test
    ttl 30
  }
  cache 30
}
END
  coredns &>coredns.log &
}

# The image has the base system, the package's programs, and the Dockerfile's settings. The image
# `pause` holds a pod's namespaces.
make_images() {
  local name layers dockerfile=${repository:?}/kvserver/ops/Dockerfile
  local -A commands=([kvserver]=$(sed -n 's/^ENTRYPOINT //p' "$dockerfile") [pause]='["sleep", "infinity"]')
  mkdir images
  ln ../system/base.tar images
  tar -C srv/package -cf images/programs.tar usr/bin
  layers=$(sha256sum images/{base,programs}.tar | jq -Rn '[inputs | "sha256:" + .[:64]]')
  for name in kvserver pause; do
    jq -n --argjson layers "$layers" --argjson command "${commands[$name]}" \
      --arg user "$(sed -n 's/^USER //p' "$dockerfile")" \
      --arg variables "PATH=/usr/bin $(sed -n 's/^ENV //p' "$dockerfile") ${slow_node[*]:?}" \
      '{os: "linux", architecture: "amd64", rootfs: {type: "layers", diff_ids: $layers},
        config: {Entrypoint: $command, User: $user, Env: ($variables / " ")}}' >images/$name.json
  done
  jq -n '["kvserver", "pause"] | map({Config: (. + ".json"), RepoTags: [. + ":latest"],
    Layers: ["base.tar", "programs.tar"]})' >images/manifest.json
  (cd images && tar -cf ../srv/images.tar -- *)
}

start_node() {
  local card
  card=$(basename /sys/class/net/e*)
  ip address add 10.1.0.2/24 dev "$card"
  ip link set "$card" up
  ip route add default via 10.1.0.1
  modprobe -a br_netfilter overlay nf_conntrack
  sysctl -q net.ipv4.ip_forward=1
  mkdir -p /etc/cni/net.d /volumes/{1..12}
  cat >/etc/cni/net.d/bridge.conf <<END
{"cniVersion": "1.0.0", "name": "pods", "type": "bridge", "isDefaultGateway": true,
 "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "10.2.0.0/24"}}
END
  cat >/etc/containerd/config.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "pause:latest"
cni.bin_dir = "/usr/lib/cni"
containerd.runtimes.runc = {runtime_type = "io.containerd.runc.v2", options = {SystemdCgroup = true}}
END
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupDriver: systemd
clusterDNS: [10.1.0.1]
clusterDomain: cluster.local
runtimeRequestTimeout: 15m
END
  systemctl start containerd
  ctr --namespace=k8s.io images import /srv/images.tar
  systemd-run --unit=kubelet /srv/kubelet --config=/root/kubelet.yaml --kubeconfig=/srv/kubeconfig \
    --node-ip=10.1.0.2
  systemd-run --unit=kube-proxy /srv/kube-proxy --kubeconfig=/srv/kubeconfig
}

# Each claim takes a new volume, because a released one keeps its files.
make_volumes() {
  local n
  for n in {1..12}; do
    cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume-$n}
spec:
  capacity: {storage: 5Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /volumes/$n}
  nodeAffinity:
    required: {nodeSelectorTerms: [matchExpressions: [{key: kubernetes.io/os, operator: Exists}]]}
END
  done | kubectl apply -f - >/dev/null
}

voters() { kvctl members --json | jq '[.members[] | select(.role == "leader" or .role == "voter")] | length'; }

expect_members() {
  kubectl rollout status statefulset kvserver --timeout=15m >/dev/null
  await says "$1" voters
  kvctl status --wait=15m
  prints ann kvctl get name
}

start() {
  follow deploy.md Kubernetes
  await kvctl put name ann
  expect_members 3
}

restart_pods() {
  kubectl rollout restart statefulset kvserver
  kubectl rollout status statefulset kvserver --timeout=15m
}

pod_ids() { kubectl get pods --output=jsonpath='{range .items[*]}{.metadata.uid}{"\n"}{end}'; }

update() {
  renews pod_ids under_load restart_pods
  expect_members 3
}

leader() { kvctl members --json | jq -e '.members[] | select(.role == "leader").id'; }

delete_pod() {
  under_load kubectl delete "pod/kvserver-$(leader)"
  expect_members 3
}

last_exit_code() {
  kubectl get "pod/$1" --output=jsonpath='{.status.containerStatuses[0].lastState.terminated.exitCode}'
}

# from_table TASK ID prints the task's first command of kubectl in the manual's table.
from_table() {
  grep "^| $1" "$repository/docs/server/deploy.md" | grep -o 'kubectl [^`]*' | sed -n "1{s/ID/$2/g; p}"
}

lose_volume() {
  local command
  command=$(from_table 'replace a node whose volume is lost' 1)
  ${command:?}
  await says 78 last_exit_code kvserver-1
  kubectl exec kvserver-2 -- kvctl members remove 1 "${slow_client[@]:?}"
  expect_members 3
}

grow_and_shrink() {
  local n
  kubectl scale statefulset kvserver --replicas=5
  expect_members 5
  kvctl transfer 5  # The removal of a leader is the harder case.
  for n in 5 4; do
    kvctl members remove $n
    kubectl scale statefulset kvserver --replicas=$((n - 1))
    kubectl delete pvc/data-kvserver-$n
  done
  expect_members 3
}

lose_majority() {
  kubectl delete {pvc/data-,pod/}kvserver-{1,3}
  await says 69 last_exit_code kvserver-1  # No leader answers its join.
  follow backups.md 'A lost majority on Kubernetes'
  expect_members 3
}
