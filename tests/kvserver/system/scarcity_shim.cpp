// Preloaded into a node, slows its disk or limits its threads. These files in the node's working
// directory are the switches:
//
//   slow-syncs   Each sync takes 30 ms longer.
//   slow-merges  A merged table waits before its sync, for as many seconds as the file says.
//   late-tables  A table of large values waits likewise before its first byte.
//   threads      The process may have as many threads as the file says. RLIMIT_NPROC would count
//                the user's other processes too, and does not apply to root.
#include <dlfcn.h>
#include <pthread.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <thread>

namespace {

namespace fs = std::filesystem;

constexpr off_t merged_bytes_min = 4 << 20;
constexpr size_t large_write_bytes = 256 << 10;

template <class Function>
Function* original(Function*, const char* name) {
  return reinterpret_cast<Function*>(dlsym(RTLD_NEXT, name));
}

void delay_table(const char* name, int file) {
  int seconds = 0;
  if (!(std::ifstream(name) >> seconds)) return;
  std::error_code gone;
  const fs::path path = fs::read_symlink("/proc/self/fd/" + std::to_string(file), gone);
  if (path.extension() == ".sst") std::this_thread::sleep_for(std::chrono::seconds(seconds));
}

void delay_sync(int file) {
  if (access("slow-syncs", F_OK) == 0) std::this_thread::sleep_for(std::chrono::milliseconds(30));
  if (lseek(file, 0, SEEK_CUR) >= merged_bytes_min) delay_table("slow-merges", file);
}

}  // namespace

extern "C" int fsync(int file) {
  delay_sync(file);
  return original(fsync, "fsync")(file);
}

extern "C" int fdatasync(int file) {
  delay_sync(file);
  return original(fdatasync, "fdatasync")(file);
}

extern "C" ssize_t write(int file, const void* bytes, size_t size) {
  static const auto next = original(write, "write");
  if (size >= large_write_bytes && lseek(file, 0, SEEK_CUR) == 0) delay_table("late-tables", file);
  return next(file, bytes, size);
}

// The C libraries differ in how they declare this function, so it has another name in C++.
extern "C" int start_thread(pthread_t*, const pthread_attr_t*, void* (*)(void*),
                            void*) __asm__("pthread_create");
int start_thread(pthread_t* thread, const pthread_attr_t* attributes, void* (*run)(void*),
                 void* argument) {
  long limit = 0;
  if (std::ifstream("threads") >> limit &&
      std::distance(fs::directory_iterator("/proc/self/task"), {}) >= limit) {
    return EAGAIN;
  }
  return original(start_thread, "pthread_create")(thread, attributes, run, argument);
}
