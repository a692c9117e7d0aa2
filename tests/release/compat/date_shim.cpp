// Preloaded by make_fixtures.py: moves the date of std::chrono::system_clock by DATE_SHIM_DAYS.
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>
#include <ctime>
#include <string>

extern "C" int clock_gettime(clockid_t clock, timespec* now) noexcept {
  constexpr std::time_t day = std::time_t{24} * 60 * 60;
  const int result = static_cast<int>(syscall(SYS_clock_gettime, clock, now));
  if (result == 0 && clock == CLOCK_REALTIME) {
    now->tv_sec += std::stol(secure_getenv("DATE_SHIM_DAYS")) * day;
  }
  return result;
}
