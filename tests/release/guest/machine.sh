# shellcheck shell=bash
# Controls the guest from the host, in a part's folder. The guest sees the subfolder srv as /srv.
# Its root disk is new at each `power_on`, and outlasts only a reboot.

# power_on "KERNEL ARGUMENT ..." [QEMU ARGUMENT...]
power_on() {
  local clock
  # The guest reads the host's time stamp counter. If it measured that counter's rate itself on a
  # busy host, its clock could run many times too fast.
  clock=$(awk '/^bogomips/ { printf "tsc=reliable tsc_early_khz=%d", $3 * 500; exit }' /proc/cpuinfo)
  rm -f srv.img agent.{in,out}
  mke2fs -qt ext4 -d srv srv.img 2G >/dev/null
  mkfifo agent.{in,out}
  TMPDIR=$PWD qemu-system-x86_64 -accel tcg -cpu Westmere -smp 2 -m 4G -nodefaults -display none \
    -kernel ../system/kernel -initrd ../system/initrd -serial file:console.log \
    -append "root=/dev/vda rw console=ttyS0 quiet mitigations=off no_timer_check $clock $1" \
    -drive file=../system/root.img,format=raw,if=virtio,snapshot=on \
    -drive file=srv.img,format=raw,if=virtio,readonly=on -device virtio-rng-pci \
    -chardev pipe,id=agent,path=agent -device virtio-serial-pci \
    -device virtserialport,chardev=agent "${@:2}" >agent.out &
  qemu=$!
  disown
  exec {answers}<agent.out
  await_agent
}

# Prints the whole lines that the guest has still sent.
cut_power() {
  local line
  kill -KILL "$qemu"
  while IFS= read -r -u "$answers" line; do printf '%s\n' "$line"; done
  exec {answers}<&-
}

reboot_guest() {
  say reboot
  send 'systemctl reboot && exec sleep infinity'
  await_agent
}

send() { printf '%s\0' "$1" 1<>agent.in; }

# Prints the guest's output up to the end of its script, and returns the script's exit code. The
# guest may also ask for a power cut.
await_agent() {
  local line end=$((SECONDS + 2 * ${patience:?}))
  while ((SECONDS < end)) && IFS= read -r -t $((end - SECONDS)) -u "$answers" line; do
    case $line in
      *'agent: exit '*) return "${line##* }" ;;
      'agent: cut the power') cut_power && return ;;
      *) printf '%s\n' "$line" ;;
    esac
  done
  fail "the guest has ended or hangs; see $PWD/console.log"
}

# guest COMMAND... runs a function of the part in the guest, in a new shell.
guest() {
  say "$*"
  send "$(cat "${here:?}/common.sh" "$here/${part:?}.sh")"$'\n'"repository=/srv/source; ${*@Q}"
  await_agent
}
