// Fakes the wall clock for the calling thread.
#pragma once

#include <chrono>
#include <optional>

namespace raft::sandbox {

/// While it lives, this thread's wall clock begins at the given time and advances by a millisecond
/// with each reading. Monotonic clocks are not changed.
class Date {
 public:
  explicit Date(std::chrono::milliseconds since_1970);
  ~Date();
  Date(const Date&) = delete;
  Date& operator=(const Date&) = delete;

  bool was_read() const { return was_read_; }

  /// Returns the fake time for system_calls.cpp, or nothing if this thread uses the real clock.
  static std::optional<std::chrono::milliseconds> read();

 private:
  std::chrono::milliseconds next_;
  Date* const outer_;
  bool was_read_ = false;
};

}  // namespace raft::sandbox
