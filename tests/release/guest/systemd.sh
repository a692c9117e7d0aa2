# shellcheck shell=bash
# The package under systemd. The guest plays the workstation and all three hosts of the manual.

on_host() {
  install -D -t srv/last "${last_package:?}"
  install -D -t srv/new "${package:?}"
  power_on ''
  guest install_cluster last
  guest hold_version
  guest upgrade
  guest downgrade
  guest upgrade
  guest raise_version
  cut_power
  power_on ''
  guest install_cluster new
  guest reload
  guest replace
  reboot_guest
  guest expect_cluster
  guest move_to_disks
  reboot_guest
  guest attach_disks_late
  guest purge
}

ssh() (cd /root && bash -c "${*:2}")
scp() (target=${!#} && cp "${@:1:$#-1}" "$(cd /root && realpath -m "${target#*:}")")
nodes=(kvserver@{1,2,3})
property() { systemctl show --value --property="$1" "${@:2}" | xargs; }

expect_cluster() {
  cd /root/cluster || exit
  await says 'active active active' property ActiveState "${nodes[@]}"
  follow deploy.md 'Use it from the command line' 1
  prints ann kvctl get name
  prints /var/lib/kvserver/node-3/kv/CURRENT compgen -G '/var/lib/kvserver/*/kv/CURRENT'  # RocksDB's.
}

install_cluster() {
  local unit
  systemctl --version | sed -n 1p
  uname -sr
  mkdir /etc/systemd/system/kvserver{@,@3,-replace@}.service.d cluster
  for unit in kvserver@ kvserver-replace@; do
    printf '[Service]\nEnvironment=%s\n' "${slow_node[*]:?}" >/etc/systemd/system/$unit.service.d/slow.conf
  done
  printf '[Service]\nEnvironment=KVSERVER_STORE=rocksdb\n' >/etc/systemd/system/kvserver@3.service.d/store.conf
  cd cluster || exit
  cp -r "/srv/$1" packages
  follow deploy.md Install 2
  follow deploy.md 'Start three nodes'
  follow deploy.md 'Use it from the command line'
}

# expect_release FOLDER: each node runs the server of that package, at the held cluster version.
expect_release() {
  local process
  for process in $(property MainPID "${nodes[@]}"); do
    dpkg-deb --fsys-tarfile "/srv/$1"/*.deb | tar -xO ./usr/bin/kvserver | cmp - "/proc/$process/exe"
  done
  expect_cluster
  grep "cluster version $(sed -n 's/^hold-version = //p' /etc/kvserver/node-1.conf)" <<<"$(kvctl status)"
}

hold_version() {
  expect_cluster
  follow upgrading.md 'Hold the version'
}

upgrade() {
  expect_cluster
  rm -f packages/* before-upgrade.backup
  cp /srv/new/* packages
  under_load follow upgrading.md 'Upgrade each node'
  expect_release new
}

install_last_release() {
  local node
  apt-get install -y --allow-downgrades /srv/last/*.deb
  for node in "${nodes[@]}"; do
    systemctl restart "$node"
    await kvctl status
  done
}

downgrade() {
  expect_cluster
  under_load install_last_release
  expect_release last
}

raise_version() {
  expect_cluster
  under_load follow upgrading.md 'Let the version rise'
  expect_cluster
}

serves_certificate() {
  openssl s_client -connect "10.0.0.$1:6001" </dev/null | openssl x509 | cmp - "node-$1.pem"
}

reload() {
  local processes former n
  expect_cluster
  processes=$(property MainPID "${nodes[@]}") former=$(<node-1.pem)
  follow security.md 'Renewing certificates'
  [ "$(<node-1.pem)" != "$former" ] || fail "the certificate is the old one"
  for n in 1 2 3; do await serves_certificate $n; done
  prints "$processes" property MainPID "${nodes[@]}"
}

third_instance() { kvctl members --json | jq -er '.members[] | select(.id == 3).instance'; }

replace() {
  local former
  expect_cluster
  former=$(third_instance)
  if systemctl start kvserver-replace@3; then fail "a running node was replaced"; fi
  prints "$former" third_instance
  renews third_instance follow members.md 'Replacing a node'

  # systemd restarts a killed node. But it gives up on one that has lost its data.
  rm -r /var/lib/kvserver/node-2
  systemctl kill --signal=KILL kvserver@2
  await says failed property ActiveState kvserver@2
  prints 78 property ExecMainStatus kvserver@2
  prints 1 property NRestarts kvserver@2
  systemctl start kvserver-replace@2
  expect_cluster
}

# Each node leaves an empty mount point that it may write to. systemd soon stops waiting for the
# third disk.
move_to_disks() {
  local n options=(nofail nofail 'nofail,x-systemd.device-timeout=1s')
  systemctl stop "${nodes[@]}"
  for n in 1 2 3; do
    mke2fs -qt ext4 -L node-$n -d /var/lib/kvserver/node-$n -E root_owner="$(id -u kvserver):0" disk-$n 1G
    find /var/lib/kvserver/node-$n -mindepth 1 -delete
    echo "LABEL=node-$n /var/lib/kvserver/node-$n ext4 ${options[n - 1]}" >>/etc/fstab
  done
}

waits_only_for_disks() {
  systemctl is-active network-online.target &&
    ! systemctl list-jobs --no-legend | grep -v 'node.x2d[12].device' | grep -w running
}

attach_disks_late() {
  local n
  await waits_only_for_disks
  says '' find /var/lib/kvserver -mindepth 2 || fail "a node has started without its disk"
  for n in 1 2 3; do losetup --find disk-$n; done
  await says 'active active inactive' property ActiveState "${nodes[@]}"
  await test -e /dev/disk/by-label/node-3
  systemctl start kvserver@3
  expect_cluster
}

purge() {
  apt-get purge -y kvserver
  if pgrep -x kvserver; then fail "a node still runs"; fi
  prints '' find /etc/systemd/system/multi-user.target.wants -name 'kvserver*'
  ls /var/lib/kvserver/node-{1,2,3}/identity /etc/kvserver/node-{1,2,3}.conf
}
