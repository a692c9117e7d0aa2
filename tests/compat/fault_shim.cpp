// Preloaded into a process, ends it or fills its disk at a chosen step.
//
//   KILL_AT=N   SIGKILL in place of the N-th call that syncs, renames, makes a folder or removes
//   FULL_AT=N   from the N-th write to a file on, each one fails with ENOSPC
#include <dlfcn.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdlib>

namespace {

bool is_reached(const char* variable, std::atomic<long>& calls) {
  const char* step = std::getenv(variable);
  return step != nullptr && ++calls >= std::strtol(step, nullptr, 10);
}

template <class Result, class... Args>
Result call_next(const char* function, Args... args) {
  return reinterpret_cast<Result (*)(Args...)>(dlsym(RTLD_NEXT, function))(args...);
}

std::atomic<long> steps{0};
std::atomic<long> writes{0};

template <class... Args>
int step(const char* function, Args... args) {
  if (is_reached("KILL_AT", steps)) kill(getpid(), SIGKILL);
  return call_next<int>(function, args...);
}

template <class... Args>
ssize_t write_if_room(const char* function, int file, Args... args) {
  struct stat facts {};
  const bool is_data = file > STDERR_FILENO && fstat(file, &facts) == 0 && S_ISREG(facts.st_mode);
  if (!is_data || !is_reached("FULL_AT", writes))
    return call_next<ssize_t>(function, file, args...);
  errno = ENOSPC;
  return -1;
}

}  // namespace

extern "C" {
int fsync(int file) { return step("fsync", file); }
int fdatasync(int file) { return step("fdatasync", file); }
int mkdir(const char* path, mode_t mode) noexcept { return step("mkdir", path, mode); }
int rename(const char* from, const char* to) noexcept { return step("rename", from, to); }
int renameat(int from_folder, const char* from, int to_folder, const char* to) noexcept {
  return step("renameat", from_folder, from, to_folder, to);
}
int remove(const char* path) noexcept { return step("remove", path); }
int rmdir(const char* path) noexcept { return step("rmdir", path); }
int unlink(const char* path) noexcept { return step("unlink", path); }
int unlinkat(int folder, const char* path, int flags) noexcept {
  return step("unlinkat", folder, path, flags);
}

ssize_t write(int file, const void* bytes, size_t size) {
  return write_if_room("write", file, bytes, size);
}
ssize_t pwrite(int file, const void* bytes, size_t size, off_t offset) {
  return write_if_room("pwrite", file, bytes, size, offset);
}
ssize_t pwrite64(int file, const void* bytes, size_t size, off64_t offset) {
  return write_if_room("pwrite64", file, bytes, size, offset);
}
}
