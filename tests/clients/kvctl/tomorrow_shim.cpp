// Preloaded into kvctl: the date is a day ahead while the file `tomorrow` exists in its folder.
#include <sys/syscall.h>
#include <unistd.h>

#include <ctime>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
  const auto result = static_cast<int>(::syscall(SYS_clock_gettime, clock, time));
  if (clock == CLOCK_REALTIME && ::access("tomorrow", F_OK) == 0) time->tv_sec += 86'400;
  return result;
}
