#include "kvserver/api/process_usage.hpp"

#include <sys/resource.h>
#include <unistd.h>

#include <ctime>
#include <filesystem>
#include <fstream>

namespace kv {
namespace {

std::optional<std::uint64_t> count_entries(const char* folder) {
  std::error_code error;
  std::uint64_t count = 0;
  for (std::filesystem::directory_iterator at(folder, error), end; at != end; at.increment(error)) {
    ++count;
  }
  return error ? std::nullopt : std::optional(count);
}

}  // namespace

ProcessUsage process_usage() {
  ProcessUsage used;
  used.cpu_seconds = static_cast<double>(std::clock()) / CLOCKS_PER_SEC;
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  used.descriptors_max = limit.rlim_cur;
  used.descriptors = count_entries("/proc/self/fd");
  used.threads = count_entries("/proc/self/task");
  std::uint64_t virtual_pages = 0;
  std::uint64_t resident_pages = 0;
  if (std::ifstream("/proc/self/statm") >> virtual_pages >> resident_pages) {
    const auto page_size = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
    used.virtual_bytes = virtual_pages * page_size;
    used.resident_bytes = resident_pages * page_size;
  }
  return used;
}

}  // namespace kv
