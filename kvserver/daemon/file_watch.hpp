// Detects changes to files, including a change of a symbolic link in a file's path.
#pragma once

#include <atomic>
#include <functional>
#include <future>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace kv {

/// Whether a process has changed the file within the last minute, and still has it open for
/// writing. Linux tells that only to the file's owner, and not on a network file system.
bool is_being_written(const std::string& file);

/// Polls files for changes. It uses a dedicated thread, because file system calls may block.
class FileWatch {
 public:
  /// Calls `on_change` on the watcher's thread whenever the files change. The call is delayed until
  /// two consecutive polls see no difference, so that a file is unlikely to be half-written.
  FileWatch(std::vector<std::string> files, std::function<void()> on_change);
  ~FileWatch();
  FileWatch(const FileWatch&) = delete;
  FileWatch& operator=(const FileWatch&) = delete;

  /// Requests another call of `on_change`, even if nothing changes. Thread-safe.
  void repeat() { repeats_ = true; }
  /// Replaces the list of files; a different list counts as a change. Call it only from
  /// `on_change`.
  void set_files(std::vector<std::string> files) { files_ = std::move(files); }

 private:
  void watch(std::string reported, const std::future<void>& stopped);

  std::vector<std::string> files_;
  const std::function<void()> on_change_;
  std::atomic<bool> repeats_ = false;
  std::promise<void> stop_;
  std::thread thread_;  // Declared last, because it uses all the other fields.
};

}  // namespace kv
