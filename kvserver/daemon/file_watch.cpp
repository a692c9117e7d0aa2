#include "kvserver/daemon/file_watch.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <utility>

namespace kv {
namespace {

// Returns a string that changes whenever one of the files changes. It uses the inode's ctime, which
// reflects changes to content, mode and owner, and which programs cannot reset.
std::string state_of_files(const std::vector<std::string>& files) {
  std::string state;
  for (const std::string& file : files) {
    struct stat status {};
    if (::stat(file.c_str(), &status) == 0) {
      state += std::to_string(status.st_ino) + " " + std::to_string(status.st_size) + " " +
               std::to_string(status.st_ctim.tv_sec) + " " + std::to_string(status.st_ctim.tv_nsec);
    }
    state += "\n";
  }
  return state;
}

}  // namespace

// Linux refuses a read lease on a file that is open for writing. NFS and SMB also refuse it for
// other reasons.
bool is_being_written(const std::string& file) {
  struct stat status {};
  struct statfs system {};
  if (::stat(file.c_str(), &status) != 0 || ::statfs(file.c_str(), &system) != 0) return false;
  for (const std::uint32_t nfs_or_smb : {0x6969U, 0xff534d42U, 0xfe534d42U}) {
    if (static_cast<std::uint32_t>(system.f_type) == nfs_or_smb) return false;
  }
  if (!S_ISREG(status.st_mode) || std::abs(std::time(nullptr) - status.st_ctime) > 60) return false;
  const int descriptor = ::open(file.c_str(), O_RDONLY | O_CLOEXEC);
  if (descriptor < 0) return false;
  // A writer that arrives during the lease would raise SIGIO, which ends the process.
  const bool is_refused = ::fcntl(descriptor, F_SETSIG, SIGURG) == 0 &&
                          ::fcntl(descriptor, F_SETLEASE, F_RDLCK) != 0 && errno == EAGAIN;
  ::close(descriptor);
  return is_refused;
}

FileWatch::FileWatch(std::vector<std::string> files, std::function<void()> on_change)
    : files_(std::move(files)),
      on_change_(std::move(on_change)),
      thread_(&FileWatch::watch, this, state_of_files(files_), stop_.get_future()) {}

FileWatch::~FileWatch() {
  stop_.set_value();
  thread_.join();
}

void FileWatch::watch(std::string reported, const std::future<void>& stopped) {
  std::string seen = reported;
  while (stopped.wait_for(std::chrono::seconds(1)) == std::future_status::timeout) {
    const std::string before = std::exchange(seen, state_of_files(files_));
    if (seen != before || (!repeats_.exchange(false) && seen == reported)) continue;
    reported = seen;
    on_change_();
  }
}

}  // namespace kv
