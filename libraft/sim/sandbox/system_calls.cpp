#include "sim/sandbox/system_calls.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <optional>
#include <span>
#include <system_error>

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <unistd.h>

#include "sim/sandbox/date.hpp"
#include "sim/sandbox/folder.hpp"
#include "sim/sandbox/space.hpp"

namespace {

using raft::sandbox::Date;
using raft::sandbox::Folder;
using raft::sandbox::Shortage;

/// Returns the C library's function that ours overrides, or null in a statically linked program.
template <class Function>
Function* hidden(const char* name) {
  return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
}

int sync_file(int descriptor, int (*real)(int), long number) {
  if (Folder::sync(descriptor)) return 0;
  return real != nullptr ? real(descriptor) : static_cast<int>(::syscall(number, descriptor));
}

/// Calls `write` with the number of bytes that fit on the disk, or fails with ENOSPC if none do.
template <class Write>
ssize_t write_if_room(int descriptor, std::optional<std::uint64_t> offset, size_t bytes,
                      Write write) {
  const auto allowed = static_cast<size_t>(Shortage::allow(descriptor, offset, bytes));
  if (allowed > 0 || bytes == 0) return write(allowed);
  errno = ENOSPC;
  return -1;
}

timespec wall_clock() {
  timespec now{};
  ::clock_gettime(CLOCK_REALTIME, &now);
  return now;
}

}  // namespace

void raft::sandbox::link_system_calls() {}

std::string raft::sandbox::path_of(int descriptor) {
  std::error_code ignored;
  if (descriptor == AT_FDCWD) return std::filesystem::current_path(ignored);
  return std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(descriptor), ignored);
}

extern "C" {

[[gnu::weak, gnu::visibility("default")]] int fsync(int descriptor) {
  static const auto real = hidden<int(int)>("fsync");
  return sync_file(descriptor, real, SYS_fsync);
}

[[gnu::weak, gnu::visibility("default")]] int fdatasync(int descriptor) {
  static const auto real = hidden<int(int)>("fdatasync");
  return sync_file(descriptor, real, SYS_fdatasync);
}

// syncfs() and sync() must be noexcept to match the C library. Folder::sync_all() throws if the
// real disk fails, which then terminates the program.
// NOLINTNEXTLINE(bugprone-exception-escape)
[[gnu::weak, gnu::visibility("default")]] int syncfs(int descriptor) noexcept {
  return Folder::sync_all(descriptor) ? 0 : static_cast<int>(::syscall(SYS_syncfs, descriptor));
}

// NOLINTNEXTLINE(bugprone-exception-escape)
[[gnu::weak, gnu::visibility("default")]] void sync() noexcept {
  if (!Folder::sync_all(std::nullopt)) ::syscall(SYS_sync);
}

[[gnu::weak, gnu::visibility("default")]] ssize_t write(int descriptor, const void* data,
                                                        size_t bytes) {
  static const auto real = hidden<ssize_t(int, const void*, size_t)>("write");
  return write_if_room(descriptor, std::nullopt, bytes, [&](size_t allowed) {
    return real != nullptr ? real(descriptor, data, allowed)
                           : ::syscall(SYS_write, descriptor, data, allowed);
  });
}

[[gnu::weak, gnu::visibility("default")]] ssize_t pwrite64(int descriptor, const void* data,
                                                           size_t bytes, off64_t offset) {
  static const auto real = hidden<ssize_t(int, const void*, size_t, off64_t)>("pwrite64");
  return write_if_room(descriptor, static_cast<std::uint64_t>(offset), bytes, [&](size_t allowed) {
    const iovec piece{const_cast<void*>(data), allowed};
    return real != nullptr ? real(descriptor, data, allowed, offset)
                           : ::pwritev64(descriptor, &piece, 1, offset);
  });
}

#ifndef __USE_FILE_OFFSET64  // If this macro is defined, pwrite already aliases pwrite64.
[[gnu::weak, gnu::visibility("default")]] ssize_t pwrite(int descriptor, const void* data,
                                                         size_t bytes, off_t offset) {
  return ::pwrite64(descriptor, data, bytes, offset);
}
#endif

[[gnu::weak, gnu::visibility("default")]] ssize_t writev(int descriptor, const iovec* pieces,
                                                         int count) {
  static const auto real = hidden<ssize_t(int, const iovec*, int)>("writev");
  const auto pass_on = [&](const iovec* first, int number) -> ssize_t {
    return real != nullptr ? real(descriptor, first, number)
                           : ::syscall(SYS_writev, descriptor, first, number);
  };
  const std::span all(pieces, static_cast<size_t>(std::max(count, 0)));
  size_t bytes = 0;
  for (const iovec& piece : all) bytes += piece.iov_len;
  return write_if_room(descriptor, std::nullopt, bytes, [&](size_t allowed) {
    if (allowed == bytes) return pass_on(pieces, count);
    iovec piece = *std::ranges::find_if(all, [](const iovec& one) { return one.iov_len > 0; });
    piece.iov_len = std::min(piece.iov_len, allowed);
    return pass_on(&piece, 1);
  });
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
