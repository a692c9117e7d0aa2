// Notices that files have changed, also where a symbolic link in their path was switched.
#pragma once

#include <atomic>
#include <functional>
#include <future>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace kv {

/// Looks at the files every second, on a thread of its own: their file system may stall.
class FileWatch {
 public:
  /// Calls `on_change` on that thread when the files differ from their state at construction or at
  /// the last call. They must have been the same for two looks, so that none is half written.
  FileWatch(std::vector<std::string> files, std::function<void()> on_change);
  ~FileWatch();
  FileWatch(const FileWatch&) = delete;
  FileWatch& operator=(const FileWatch&) = delete;

  /// Has `on_change` called again, even if nothing changes. Any thread.
  void repeat() { repeats_ = true; }
  /// Watches these files from now on. Other files count as a change. Only within `on_change`.
  void set_files(std::vector<std::string> files) { files_ = std::move(files); }

 private:
  void watch(std::string reported, const std::future<void>& stopped);

  std::vector<std::string> files_;
  const std::function<void()> on_change_;
  std::atomic<bool> repeats_ = false;
  std::promise<void> stop_;
  std::thread thread_;  // Last: it uses all of the above.
};

}  // namespace kv
