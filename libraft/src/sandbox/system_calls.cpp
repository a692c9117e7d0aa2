#include "sandbox/system_calls.hpp"

#include <cstdio>
#include <ctime>

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include "sandbox/date.hpp"
#include "sandbox/folder.hpp"

namespace {

using raft::sandbox::Date;
using raft::sandbox::Folder;

/// The definition that ours hides; null in a statically linked program.
template <class Function>
Function* hidden(const char* name) {
  return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
}

int sync_file(int descriptor, int (*real)(int), long number) {
  if (Folder::sync(descriptor)) return 0;
  return real != nullptr ? real(descriptor) : static_cast<int>(::syscall(number, descriptor));
}

timespec wall_clock() {
  timespec now{};
  ::clock_gettime(CLOCK_REALTIME, &now);
  return now;
}

}  // namespace

void raft::sandbox::link_system_calls() {}

extern "C" {

[[gnu::weak, gnu::visibility("default")]] int fsync(int descriptor) {
  static const auto real = hidden<int(int)>("fsync");
  return sync_file(descriptor, real, SYS_fsync);
}

[[gnu::weak, gnu::visibility("default")]] int fdatasync(int descriptor) {
  static const auto real = hidden<int(int)>("fdatasync");
  return sync_file(descriptor, real, SYS_fdatasync);
}

[[gnu::weak, gnu::visibility("default")]] int rename(const char* from, const char* to) noexcept {
  static const auto real = hidden<int(const char*, const char*)>("rename");
  if (real == nullptr) return ::renameat(AT_FDCWD, from, AT_FDCWD, to);
  return Folder::rename(AT_FDCWD, to, [&] { return real(from, to); });
}

[[gnu::weak, gnu::visibility("default")]] int renameat(int from_folder, const char* from,
                                                       int to_folder, const char* to) noexcept {
  return ::renameat2(from_folder, from, to_folder, to, 0);
}

[[gnu::weak, gnu::visibility("default")]] int renameat2(int from_folder, const char* from,
                                                        int to_folder, const char* to,
                                                        unsigned flags) noexcept {
  return Folder::rename(to_folder, to, [&] {
    return static_cast<int>(::syscall(SYS_renameat2, from_folder, from, to_folder, to, flags));
  });
}

[[gnu::weak, gnu::visibility("default")]] int clock_gettime(clockid_t clock,
                                                            timespec* now) noexcept {
  const bool is_wall_clock =
      clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE || clock == CLOCK_TAI;
  if (const auto date = is_wall_clock ? Date::read() : std::nullopt) {
    *now = {date->count() / 1000, date->count() % 1000 * 1'000'000};
    return 0;
  }
  static const auto real = hidden<int(clockid_t, timespec*)>("clock_gettime");
  return real != nullptr ? real(clock, now)
                         : static_cast<int>(::syscall(SYS_clock_gettime, clock, now));
}

[[gnu::weak, gnu::visibility("default")]] int gettimeofday(timeval* now, void* zone) noexcept {
  const timespec exact = wall_clock();
  *now = {exact.tv_sec, exact.tv_nsec / 1000};
  if (zone != nullptr) *static_cast<struct timezone*>(zone) = {};
  return 0;
}

[[gnu::weak, gnu::visibility("default")]] time_t time(time_t* now) noexcept {
  const time_t seconds = wall_clock().tv_sec;
  if (now != nullptr) *now = seconds;
  return seconds;
}

[[gnu::weak, gnu::visibility("default")]] int timespec_get(timespec* now, int base) noexcept {
  if (base != TIME_UTC) return 0;
  *now = wall_clock();
  return base;
}

}  // extern "C"
