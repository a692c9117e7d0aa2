#include "kvserver/daemon/cores.hpp"

#include <sched.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <thread>

namespace kv {
namespace {

// More I/O threads than this would not help: a third to a half of each request's work runs on the
// node's single strand, which becomes the bottleneck.
constexpr std::size_t default_io_threads_max = 4;

// Returns the CPU quota of a cgroup (v1 or v2) in whole cores. Returns `fallback` if there is no
// quota: the file is missing, or holds "max" or -1.
std::size_t quota_cores(const std::filesystem::path& group, std::size_t fallback) {
  std::int64_t quota = 0;
  std::int64_t period = 0;
  if (!(std::ifstream(group / "cpu.max") >> quota >> period)) {
    std::ifstream(group / "cpu.cfs_quota_us") >> quota;
    std::ifstream(group / "cpu.cfs_period_us") >> period;
  }
  return quota > 0 && period > 0 ? static_cast<std::size_t>(quota / period) : fallback;
}

std::size_t affinity_cores() {
  cpu_set_t allowed;
  if (::sched_getaffinity(0, sizeof(allowed), &allowed) != 0) {
    return std::thread::hardware_concurrency();  // The host has more cores than cpu_set_t holds.
  }
  return static_cast<std::size_t>(CPU_COUNT(&allowed));
}

}  // namespace

std::size_t usable_cores(const std::string& root) {
  std::size_t cores = affinity_cores();
  std::ifstream groups(root + "/proc/self/cgroup");
  // A line has the form "0::/path" for cgroup v2, or "4:cpu,cpuacct:/path" for cgroup v1.
  for (std::string line; std::getline(groups, line);) {
    const bool is_unified = line.starts_with("0::");
    const auto names = [&line](const char* text) { return line.find(text) != std::string::npos; };
    if (!is_unified && !names(":cpu:") && !names(":cpu,") && !names(",cpu:")) continue;
    const std::filesystem::path mount =
        root + (is_unified ? "/sys/fs/cgroup" : "/sys/fs/cgroup/cpu");
    std::filesystem::path group = line.substr(std::min(line.size(), line.find(":/") + 1));
    for (;; group = group.parent_path()) {
      cores = std::min(cores, quota_cores(mount / group.relative_path(), cores));
      if (group == group.parent_path()) break;
    }
  }
  return std::max<std::size_t>(cores, 1);
}

std::size_t default_io_threads(std::size_t cores) {
  return cores <= 2 ? 0 : std::min(cores - 2, default_io_threads_max);
}

}  // namespace kv
