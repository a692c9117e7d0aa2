// Helpers that use real time: to wait for a thread of the user's state machine, and to limit the
// time spent on explaining a failure.
#pragma once

#include <chrono>
#include <functional>

namespace raft::sandbox {

/// Polls until `is_so` returns true. Returns false if that takes longer than about `at_most`.
bool wait_until(const std::function<bool()>& is_so, std::chrono::seconds at_most);

/// A time limit measured in this process's CPU time, so that other load on the host does not reduce
/// the work that can be done within the limit.
class TimeLimit {
 public:
  explicit TimeLimit(std::chrono::seconds length);
  bool is_over() const;

 private:
  std::chrono::duration<double> end_;
};

}  // namespace raft::sandbox
