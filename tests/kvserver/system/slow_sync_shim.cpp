// Preloaded into a server, makes its disk slow, broken or full on demand: while the file `slow`
// lies in the folder that SYNC_SHIM_FOLDER names, fsync and fdatasync take 30 ms longer, and
// with `crawl` 200 ms; while the file `stall` lies there none of them ends; while the
// file `fail` lies there they fail; while the file `full` lies there no file finds room to grow;
// while the file `die` lies there, with a number N in it, the process kills itself in place of its
// N-th sync; while the file `mute` lies there the name server does not answer; while the file
// `small` or `tiny` lies there the node's disk seems to have a fixed size, and with `quota` it has
// a limit that does not show; `free`, `small-store`, `store-quota` and `hold-snapshot` are
// explained below. To kill a process proves nothing about syncs, because the kernel keeps what was
// written; this shows whether anything is acknowledged before its sync is done, and what a start
// finds between any two steps of the one before.
#include <dlfcn.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <random>
#include <string>

namespace {

std::string path_of(const char* name) {
  const char* folder = std::getenv("SYNC_SHIM_FOLDER");
  return folder == nullptr ? std::string() : std::string(folder) + "/" + name;
}

bool is_switched_on(const char* name) { return access(path_of(name).c_str(), F_OK) == 0; }

// Counts the syncs of this process.
void die_if_asked_to() {
  static std::atomic<int> syncs{0};
  const int present = ++syncs;
  int last = 0;
  if (std::ifstream(path_of("die")) >> last && present == last) kill(getpid(), SIGKILL);
}

// If SYNC_SHIM_DELAYS holds a seed, one call in `rarity` is late by up to 20 ms. The threads of all
// processes then meet in unusual orders, which exposes the races of a test.
void delay_at_random(unsigned rarity) {
  static const char* const seed = std::getenv("SYNC_SHIM_DELAYS");
  if (seed == nullptr) return;
  static std::atomic<unsigned long> threads{0};
  thread_local std::mt19937 random(std::strtoul(seed, nullptr, 10) * 1000 + ++threads);
  if (random() % rarity == 0) usleep(static_cast<useconds_t>(random() % 20'000));
}

int sync_through(const char* function, int file) {
  delay_at_random(16);
  die_if_asked_to();
  if (is_switched_on("fail")) {
    errno = EIO;
    return -1;
  }
  // With `thin`, the volume below the file system has run out of space.
  if (is_switched_on("thin")) {
    errno = ENOSPC;
    return -1;
  }
  if (is_switched_on("slow")) {
    const timespec pause{0, 30'000'000};
    nanosleep(&pause, nullptr);
  }
  thread_local unsigned syncs = 0;
  // With `limp`, four syncs in five crawl.
  if (is_switched_on("crawl") || (is_switched_on("limp") && ++syncs % 5 != 0)) {
    const timespec pause{0, 200'000'000};
    nanosleep(&pause, nullptr);
  }
  while (is_switched_on("stall")) {
    const timespec pause{0, 5'000'000};
    nanosleep(&pause, nullptr);
  }
  using Sync = int (*)(int);
  return reinterpret_cast<Sync>(dlsym(RTLD_NEXT, function))(file);
}

// The standard streams go on: what the server says is kept, too.
bool is_without_room(int file) {
  struct stat facts {};
  return file > STDERR_FILENO && is_switched_on("full") && fstat(file, &facts) == 0 &&
         S_ISREG(facts.st_mode);
}

// The folder "switches-N" belongs to the node whose data is in "data/node-N".
std::string folder_of_node() {
  const std::string switches = path_of("");
  return "data/node" + switches.substr(switches.rfind('-'));
}

std::uintmax_t bytes_in(const std::string& folder) {
  std::uintmax_t bytes = 0;
  std::error_code gone;
  std::filesystem::recursive_directory_iterator at(folder, gone);
  for (; at != std::filesystem::end(at); at.increment(gone)) {
    const std::uintmax_t size = at->file_size(gone);
    if (!gone) bytes += size;
  }
  return bytes;
}

// While the file `quota` lies among the switches, the node's files may have 200 MiB together, and
// statvfs does not show that. A negative `offset` stands for the file's position.
bool exceeds_quota(int file, off64_t offset, std::uintmax_t bytes) {
  constexpr std::uintmax_t quota = 200 << 20;
  struct stat facts {};
  if (file <= STDERR_FILENO || !is_switched_on("quota")) return false;
  if (fstat(file, &facts) != 0 || !S_ISREG(facts.st_mode)) return false;
  const auto size = static_cast<std::uintmax_t>(facts.st_size);
  const auto begin = static_cast<std::uintmax_t>(offset < 0 ? lseek(file, 0, SEEK_CUR) : offset);
  return begin + bytes > size && bytes_in(folder_of_node()) + begin + bytes - size > quota;
}

// With `store-quota`, the store has met a quota first. No table grows until the reserve is given
// up, and no new reserve fits.
bool exceeds_quota_of_store(int file, std::uintmax_t bytes) {
  if (file <= STDERR_FILENO || !is_switched_on("store-quota")) return false;
  std::error_code gone;
  const auto path = std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(file), gone);
  const bool is_table = path.extension() == ".sst" && path.parent_path().filename() == "kv";
  return bytes >= 64 << 20 ||
         (is_table && std::filesystem::exists(path.parent_path() / "../log/reserve", gone));
}

// Calls the function of that name in the C library, unless there is no room for the bytes.
template <class Result, class Size, class... Args>
Result write_through(const char* function, off64_t offset, Size bytes, int file, Args... args) {
  const bool is_full = is_without_room(file);
  const auto size = static_cast<std::uintmax_t>(bytes);
  if (is_full || exceeds_quota(file, offset, size) || exceeds_quota_of_store(file, size)) {
    errno = is_full ? ENOSPC : EDQUOT;
    return -1;
  }
  using Write = Result (*)(int, Args...);
  return reinterpret_cast<Write>(dlsym(RTLD_NEXT, function))(file, args...);
}

// A node leaves 256 MiB free and has a reserve of 64 MiB. A small disk has 80 MiB more, a tiny one
// 20 MiB. With `small-store`, the folder kv has a disk of its own with room for 20 MiB. The file
// `free` has the number of MiB that are free, whatever the node writes.
template <class Space>
int space_through(const char* function, const char* path, Space* space) {
  using Look = int (*)(const char*, Space*);
  const int result = reinterpret_cast<Look>(dlsym(RTLD_NEXT, function))(path, space);
  if (std::uintmax_t free = 0; result == 0 && std::ifstream(path_of("free")) >> free) {
    space->f_bavail = (free << 20) / space->f_frsize;
  }
  if (std::error_code gone; result == 0 && is_switched_on("small-store") &&
                            std::filesystem::canonical(path, gone).filename() == "kv") {
    const std::uintmax_t size = (256 + 20) << 20;
    space->f_bavail = (size - std::min(size, bytes_in(path))) / space->f_frsize;
  }
  const std::uintmax_t more = is_switched_on("tiny") ? 20 : is_switched_on("small") ? 80 : 0;
  if (result != 0 || more == 0) return result;
  const std::uintmax_t size = (256 + 64 + more) << 20;
  space->f_bavail = (size - std::min(size, bytes_in(folder_of_node()))) / space->f_frsize;
  return result;
}

// While the file `hold-snapshot` has the number N, no read of a complete snapshot file from byte N
// on ends. The file `held-N` then tells that a read is waiting.
void hold_snapshot(int file, off_t offset) {
  for (off_t first = 0; std::ifstream(path_of("hold-snapshot")) >> first && offset >= first;) {
    std::error_code gone;
    const auto path = std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(file), gone);
    if (path.extension() != ".snap") break;
    const std::ofstream held(path_of("held-") + std::to_string(first));
    usleep(5000);
  }
}

}  // namespace

extern "C" int statvfs(const char* path, struct statvfs* space) noexcept {
  return space_through("statvfs", path, space);
}
extern "C" int statvfs64(const char* path, struct statvfs64* space) noexcept {
  return space_through("statvfs64", path, space);
}

extern "C" int getaddrinfo(const char* name, const char* service, const addrinfo* hints,
                           addrinfo** found) {
  const bool is_numeric = name == nullptr || (*name >= '0' && *name <= '9');
  if (!is_numeric && is_switched_on("mute")) sleep(60);
  using Look = int (*)(const char*, const char*, const addrinfo*, addrinfo**);
  return reinterpret_cast<Look>(dlsym(RTLD_NEXT, "getaddrinfo"))(name, service, hints, found);
}

// With `drag`, each commit of a store on disk takes 200 ms longer: it ends with this call of
// WriteBatchWithIndex::Clear(), which the log does not use.
#define CLEAR_BATCH "_ZN7rocksdb19WriteBatchWithIndex5ClearEv"
extern "C" void clear_batch(void* batch) __asm__(CLEAR_BATCH);
void clear_batch(void* batch) {
  if (is_switched_on("drag")) usleep(200'000);
  reinterpret_cast<void (*)(void*)>(dlsym(RTLD_NEXT, CLEAR_BATCH))(batch);
}

extern "C" int epoll_wait(int file, epoll_event* events, int count, int timeout) {
  static const auto next = reinterpret_cast<decltype(&epoll_wait)>(dlsym(RTLD_NEXT, "epoll_wait"));
  delay_at_random(64);
  return next(file, events, count, timeout);
}
// The C library's header may define poll() inline, so this definition has another name in C++.
extern "C" int delayed_poll(pollfd* files, nfds_t count, int timeout) __asm__("poll");
int delayed_poll(pollfd* files, nfds_t count, int timeout) {
  static const auto next = reinterpret_cast<decltype(&delayed_poll)>(dlsym(RTLD_NEXT, "poll"));
  delay_at_random(64);
  return next(files, count, timeout);
}

// The same holds for pread().
extern "C" ssize_t held_pread(int file, void* bytes, size_t size, off_t offset) __asm__("pread");
ssize_t held_pread(int file, void* bytes, size_t size, off_t offset) {
  static const auto next = reinterpret_cast<decltype(&held_pread)>(dlsym(RTLD_NEXT, "pread"));
  if (is_switched_on("hold-snapshot")) hold_snapshot(file, offset);
  return next(file, bytes, size, offset);
}

extern "C" int fsync(int file) { return sync_through("fsync", file); }
extern "C" int fdatasync(int file) { return sync_through("fdatasync", file); }

extern "C" ssize_t write(int file, const void* bytes, size_t size) {
  return write_through<ssize_t>("write", -1, size, file, bytes, size);
}
extern "C" ssize_t pwrite(int file, const void* bytes, size_t size, off_t offset) {
  return write_through<ssize_t>("pwrite", offset, size, file, bytes, size, offset);
}
extern "C" ssize_t pwrite64(int file, const void* bytes, size_t size, off64_t offset) {
  return write_through<ssize_t>("pwrite64", offset, size, file, bytes, size, offset);
}
extern "C" int fallocate(int file, int mode, off_t offset, off_t size) {
  return write_through<int>("fallocate", offset, size, file, mode, offset, size);
}
extern "C" int fallocate64(int file, int mode, off64_t offset, off64_t size) {
  return write_through<int>("fallocate64", offset, size, file, mode, offset, size);
}
