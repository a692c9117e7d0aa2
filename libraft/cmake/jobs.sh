# How many compilers may run at once. A part of bootstrap.sh.
# shellcheck shell=bash

# number_in FILE [LABEL]: the number after that label at the start of a line, or nothing.
number_in() { sed -nE "s/^${2:-} *([0-9]+).*/\1/p" "$1" 2>/dev/null || true; }

# room_in_cgroups MOUNT CONTROLLER LIMIT_FILE USE_LABEL: the bytes that are left in our control group
# and in each one above it. Cached files count as free, since the kernel can drop them.
room_in_cgroups() {
  local group limit used
  group=$(sed -n "s/^[0-9]*:$2://p" /proc/self/cgroup 2>/dev/null) || return 0
  while true; do
    limit=$(number_in "$1$group/$3")
    used=$(number_in "$1$group/memory.stat" "$4")
    [ -z "$limit" ] || echo $((limit - ${used:-0}))
    [[ $group == */* ]] || return 0
    group=${group%/*}
  done
}

# Prints the bytes that the machine and each limit of a container leave us, one number a line.
memory_bounds() {
  local kib
  kib=$(number_in /proc/meminfo MemAvailable:)
  [ -z "$kib" ] || echo $((kib * 1024))
  room_in_cgroups /sys/fs/cgroup '' memory.max anon
  room_in_cgroups /sys/fs/cgroup '' memory.high anon
  room_in_cgroups /sys/fs/cgroup/memory memory memory.limit_in_bytes total_rss
}

# Prints CMAKE_BUILD_PARALLEL_LEVEL if it is set. Otherwise prints Ninja's own choice, or as many as
# the memory holds if that is less.
build_jobs() {
  # The two largest units take 1.9 GiB each with g++ 12, and all others at most 1.3 GiB.
  local job_mib=1536 reserve_mib=768 jobs=${CMAKE_BUILD_PARALLEL_LEVEL:-} bytes fitting
  if [ -z "$jobs" ]; then
    jobs=$(nproc)
    if [[ $(ninja -h 2>&1) =~ default=([0-9]+)\ on ]]; then jobs=${BASH_REMATCH[1]}; fi
    for bytes in $(memory_bounds); do
      fitting=$((((bytes >> 20) - reserve_mib) / job_mib))
      ((jobs <= fitting)) || jobs=$((fitting > 1 ? fitting : 1))
    done
  fi
  [[ $jobs =~ ^0*[1-9][0-9]*$ ]] || die "CMAKE_BUILD_PARALLEL_LEVEL is $jobs, not a positive number"
  echo "$jobs"
}
