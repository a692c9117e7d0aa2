// Fakes the wall clock for the calling thread.
#pragma once

#include <chrono>
#include <optional>

namespace raft::sandbox {

/// Fakes this thread's wall clock while the object exists. The clock starts at the given time and
/// advances by a millisecond each time it is read. Monotonic clocks are unaffected. Without a time,
/// the clock stays real, and the object only notes whether it is read.
class Date {
 public:
  explicit Date(std::optional<std::chrono::milliseconds> since_1970);
  ~Date();
  Date(const Date&) = delete;
  Date& operator=(const Date&) = delete;

  bool was_read() const { return was_read_; }

  /// Returns the fake time for system_calls.cpp, or nothing if this thread uses the real clock.
  static std::optional<std::chrono::milliseconds> read();

 private:
  std::optional<std::chrono::milliseconds> next_;
  Date* const outer_;
  bool was_read_ = false;
};

}  // namespace raft::sandbox
