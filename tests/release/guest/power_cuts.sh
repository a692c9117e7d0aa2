# shellcheck shell=bash
# Kills the guest while four single nodes write: each store on each file system. The host remembers
# what was acknowledged, and the next boot looks for it.

on_host() {
  local moment
  install -t srv "${here:?}/writer.py"
  new_disks
  for moment in writes backup={ext4,xfs} snapshot={memory,rocksdb}-{ext4,xfs}; do round "$moment"; done
  round ttl
  say "the power stays off for longer than a key's ttl"
  sleep 70
  round outage
  say "$(grep -c '^write ' srv/acknowledged) writes and $(grep -c '^backup ' srv/acknowledged)" \
    "backups have survived"

  say "the control: without syncs, each node must lose writes, and each backup must be lost"
  new_disks
  round backup=ext4,xfs eatmydata
  round control
}

new_disks() {
  rm -f {ext4,xfs}.img
  truncate -s 4G {ext4,xfs}.img
  mkfs.ext4 -q ext4.img
  mkfs.xfs -q xfs.img
  : >srv/acknowledged
}

# round MOMENT [LAUNCHER]
round() {
  power_on init=/usr/local/sbin/agent -drive file=ext4.img,format=raw,if=virtio \
    -drive file=xfs.img,format=raw,if=virtio
  guest check_and_write "$@" >output || fail "$(grep -v '^acknowledged ' output)"
  grep -v '^acknowledged ' output
  sed -n 's/^acknowledged //p' output >>srv/acknowledged
}

check_and_write() {
  modprobe xfs
  mkdir /mnt/{ext4,xfs}
  # By default the kernel would make up for a missing sync within half a minute.
  sysctl -q vm.dirty_writeback_centisecs=0 fs.xfs.xfssyncd_centisecs=360000
  mount -t ext4 -o commit=3600 /dev/vdc /mnt/ext4
  mount -t xfs /dev/vdd /mnt/xfs
  PATH=/srv/package/usr/bin:$PATH "${@:2}" python3 /srv/writer.py "$1" "${slow_client[@]:?}"
}
