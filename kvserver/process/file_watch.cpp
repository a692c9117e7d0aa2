#include "kvserver/process/file_watch.hpp"

#include <sys/stat.h>

#include <chrono>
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

FileWatch::FileWatch(std::vector<std::string> files, std::function<void()> on_change,
                     std::chrono::milliseconds interval)
    : files_(std::move(files)),
      on_change_(std::move(on_change)),
      interval_(interval),
      thread_(&FileWatch::watch, this, state_of_files(files_), stop_.get_future()) {}

FileWatch::~FileWatch() {
  stop_.set_value();
  thread_.join();
}

void FileWatch::watch(std::string reported, const std::future<void>& stopped) {
  std::string seen = reported;
  while (stopped.wait_for(interval_) == std::future_status::timeout) {
    const std::string before = std::exchange(seen, state_of_files(files_));
    if (seen != before || (!repeats_.exchange(false) && seen == reported)) continue;
    reported = seen;
    on_change_();
  }
}

}  // namespace kv
