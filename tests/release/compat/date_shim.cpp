// Preloaded to write fixtures at another time, and on another boot than that of any real host. It
// moves the date by DATE_SHIM_DAYS, and the time since the boot by DATE_SHIM_UPTIME seconds.
#include <dlfcn.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <string>
#include <string_view>

namespace {

std::time_t number_in(const char* variable) {
  const char* const text = secure_getenv(variable);
  return text == nullptr ? 0 : std::stol(text);
}

}  // namespace

extern "C" int clock_gettime(clockid_t clock, timespec* now) noexcept {
  constexpr std::time_t day = std::time_t{24} * 60 * 60;
  const int result = static_cast<int>(syscall(SYS_clock_gettime, clock, now));
  if (result == 0 && clock == CLOCK_REALTIME) now->tv_sec += number_in("DATE_SHIM_DAYS") * day;
  if (result == 0 && clock == CLOCK_BOOTTIME) now->tv_sec += number_in("DATE_SHIM_UPTIME");
  return result;
}

// std::ifstream opens its files with this function. The boot's id becomes "Linux" on every host.
extern "C" FILE* fopen64(const char* path, const char* mode) {
  const std::string_view name = path;
  if (name == "/proc/sys/kernel/random/boot_id") path = "/proc/sys/kernel/ostype";
  if (name == "/proc/self/timens_offsets") path = "/dev/null";
  return reinterpret_cast<decltype(&fopen64)>(dlsym(RTLD_NEXT, "fopen64"))(path, mode);
}
