// Preloaded into a process, ends it, fills its disk or fails a call at a chosen step.
//
//   KILL_AT=N   SIGKILL in place of the N-th call that syncs, renames, makes a folder or removes
//   FULL_AT=N   from the N-th write to a file on, each one fails with ENOSPC
//   TRACE=FILE  appends a line for each call that changes or syncs a file;
//               tests/libraft/syncs reads them
//   FAIL_AT=N   with TRACE: the N-th sync or rename outside RocksDB fails with the errno FAIL_WITH
//
// line := ( "own" | "rocksdb" | "failed" ) TAB verb TAB path TAB new_path
// NOLINTNEXTLINE(clang-diagnostic-reserved-macro-identifier): it would define open() inline.
#undef _FORTIFY_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdarg>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <string>

namespace {

namespace fs = std::filesystem;

long number_in(const char* variable) {
  const char* text = std::getenv(variable);
  return text == nullptr ? 0 : std::strtol(text, nullptr, 10);
}

bool is_reached(const char* variable, std::atomic<long>& calls) {
  return std::getenv(variable) != nullptr && ++calls >= number_in(variable);
}

template <class Result, class... Args>
Result call_next(const char* function, Args... args) {
  return reinterpret_cast<Result (*)(Args...)>(dlsym(RTLD_NEXT, function))(args...);
}

// A name as openat() takes it. Without a name, it is the file of the descriptor.
struct Place {
  int descriptor = -1;
  const char* name = nullptr;

  // Follows links, except in the last component.
  std::string path() const {
    if (descriptor == -1) return {};
    std::error_code gone;
    const std::string link = descriptor == AT_FDCWD ? "cwd" : "fd/" + std::to_string(descriptor);
    const fs::path base = fs::read_symlink("/proc/self/" + link, gone);
    if (name == nullptr) return base;
    const fs::path whole = base / name;
    return fs::weakly_canonical(whole.parent_path(), gone) / whole.filename();
  }
};

Place named(const char* path) { return {AT_FDCWD, path}; }

// A call as the trace shows it. It must be constructed in the function that the program has called.
struct Call {
  const char* verb;
  Place place;
  Place new_place{};
  const void* caller = __builtin_return_address(0);

  bool is_own() const {
    Dl_info found{};
    return dladdr(caller, &found) == 0 || std::strstr(found.dli_fname, "librocksdb") == nullptr;
  }

  void note(const char* who = nullptr) const {
    const char* const trace = std::getenv("TRACE");
    if (trace == nullptr) return;
    if (who == nullptr) who = is_own() ? "own" : "rocksdb";
    const std::string line =
        std::string(who) + '\t' + verb + '\t' + place.path() + '\t' + new_place.path() + '\n';
    const long file = syscall(SYS_openat, AT_FDCWD, trace, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (syscall(SYS_write, file, line.data(), line.size()) < 0) std::abort();
    close(static_cast<int>(file));
  }

  template <class Result>
  Result noted(Result result) const {
    if (result >= 0) note();
    return result;
  }

  bool is_to_fail() const {
    static std::atomic<long> calls{0};
    if (std::getenv("FAIL_AT") == nullptr || !is_own() || ++calls != number_in("FAIL_AT")) {
      return false;
    }
    note("failed");
    errno = static_cast<int>(number_in("FAIL_WITH"));
    return true;
  }
};

std::atomic<long> steps{0};
std::atomic<long> writes{0};

template <class... Args>
int step(const Call& call, const char* function, Args... args) {
  if (is_reached("KILL_AT", steps)) kill(getpid(), SIGKILL);
  return call.noted(call_next<int>(function, args...));
}

template <class... Args>
int step_or_fail(const Call& call, const char* function, Args... args) {
  return call.is_to_fail() ? -1 : step(call, function, args...);
}

template <class... Args>
ssize_t write_if_room(const Call& call, const char* function, int file, Args... args) {
  struct stat facts {};
  const bool is_data = file > STDERR_FILENO && fstat(file, &facts) == 0 && S_ISREG(facts.st_mode);
  if (!is_data) return call_next<ssize_t>(function, file, args...);
  if (!is_reached("FULL_AT", writes))
    return call.noted(call_next<ssize_t>(function, file, args...));
  errno = ENOSPC;
  return -1;
}

bool is_absent(const Place& place) { return faccessat(place.descriptor, place.name, F_OK, 0) != 0; }

int open_file(const Call& call, int flags, va_list rest) {
  const bool may_create = (flags & O_CREAT) != 0;
  const mode_t mode = may_create || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, mode_t) : 0;
  const bool creates = may_create && is_absent(call.place);
  const int file = call_next<int>("openat", call.place.descriptor, call.place.name, flags, mode);
  return creates ? call.noted(file) : file;
}

FILE* open_stream(const Call& call, const char* mode) {
  const bool creates = is_absent(call.place);
  FILE* const stream = call_next<FILE*>("fopen64", call.place.name, mode);
  if (creates && stream != nullptr) call.note();
  return stream;
}

}  // namespace

extern "C" {
int fsync(int file) { return step_or_fail({"sync", {file}}, "fsync", file); }
int fdatasync(int file) { return step_or_fail({"sync", {file}}, "fdatasync", file); }
int sync_file_range(int file, off64_t offset, off64_t bytes, unsigned flags) {
  const Call call{"write-back", {file}};
  return call.is_to_fail() ? -1 : call_next<int>("sync_file_range", file, offset, bytes, flags);
}

int rename(const char* from, const char* to) noexcept {
  return step_or_fail({"rename", named(from), named(to)}, "rename", from, to);
}
int renameat(int from_folder, const char* from, int to_folder, const char* to) noexcept {
  const Call call{"rename", {from_folder, from}, {to_folder, to}};
  return step_or_fail(call, "renameat", from_folder, from, to_folder, to);
}
int renameat2(int from_folder, const char* from, int to_folder, const char* to,
              unsigned flags) noexcept {
  const Call call{"rename", {from_folder, from}, {to_folder, to}};
  return step_or_fail(call, "renameat2", from_folder, from, to_folder, to, flags);
}

int remove(const char* path) noexcept { return step({"remove", named(path)}, "remove", path); }
int rmdir(const char* path) noexcept { return step({"remove", named(path)}, "rmdir", path); }
int unlink(const char* path) noexcept { return step({"remove", named(path)}, "unlink", path); }
int unlinkat(int folder, const char* path, int flags) noexcept {
  return step({"remove", {folder, path}}, "unlinkat", folder, path, flags);
}

int mkdir(const char* path, mode_t mode) noexcept {
  return step({"name", named(path)}, "mkdir", path, mode);
}
char* mkdtemp(char* pattern) noexcept {
  char* const made = call_next<char*>("mkdtemp", pattern);
  if (made != nullptr) Call{"name", named(made)}.note();
  return made;
}
int link(const char* from, const char* to) noexcept {
  return Call{"name", named(to)}.noted(call_next<int>("link", from, to));
}
int symlink(const char* target, const char* path) noexcept {
  return Call{"name", named(path)}.noted(call_next<int>("symlink", target, path));
}

int open(const char* path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  const int file = open_file({"create", named(path)}, flags, rest);
  va_end(rest);
  return file;
}
int openat(int folder, const char* path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  const int file = open_file({"create", {folder, path}}, flags, rest);
  va_end(rest);
  return file;
}
FILE* fopen(const char* path, const char* mode) {
  return open_stream({"create", named(path)}, mode);
}
FILE* fopen64(const char* path, const char* mode) {
  return open_stream({"create", named(path)}, mode);
}
int mkstemp(char* pattern) {
  return Call{"create", named(pattern)}.noted(call_next<int>("mkstemp", pattern));
}

ssize_t write(int file, const void* bytes, size_t size) {
  return write_if_room({"write", {file}}, "write", file, bytes, size);
}
ssize_t pwrite(int file, const void* bytes, size_t size, off_t offset) {
  return write_if_room({"write", {file}}, "pwrite", file, bytes, size, offset);
}
ssize_t pwrite64(int file, const void* bytes, size_t size, off64_t offset) {
  return write_if_room({"write", {file}}, "pwrite64", file, bytes, size, offset);
}
int ftruncate(int file, off_t size) noexcept {
  return Call{"write", {file}}.noted(call_next<int>("ftruncate", file, size));
}
int fchmod(int file, mode_t mode) noexcept {
  return Call{"write", {file}}.noted(call_next<int>("fchmod", file, mode));
}
}
