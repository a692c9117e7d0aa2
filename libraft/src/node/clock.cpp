#include "node/clock.hpp"

#include <ctime>
#include <fstream>
#include <functional>
#include <string>

namespace raft::node {

Instant boot_time_now() {
  timespec time{};
  clock_gettime(CLOCK_BOOTTIME, &time);
  return Instant(std::chrono::seconds(time.tv_sec) + Duration(time.tv_nsec));
}

// A time namespace, as of a container, shifts the clock within one boot.
std::uint64_t boot_clock_id() {
  std::string boot;
  std::string shift;
  std::getline(std::ifstream("/proc/sys/kernel/random/boot_id"), boot);
  std::getline(std::ifstream("/proc/self/timens_offsets"), shift, '\0');
  return boot.empty() ? 0 : std::hash<std::string>()(boot + shift);
}

}  // namespace raft::node
