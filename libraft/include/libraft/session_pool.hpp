// Sessions for requests whose clients name none. With one, libraft may send a request again when
// the leader dies in the middle of it, and it is executed once all the same.
#pragma once

#include <chrono>
#include <cstdint>
#include <vector>

#include <libraft/request.hpp>

namespace raft {

/// Each session has one request under way at a time, and then serves the next. One thread at a
/// time. A session belongs to one group, so keep one pool for each group.
class SessionPool {
 public:
  using Clock = std::chrono::steady_clock;

  /// No other pool, of this process or another one, gives the same names. They begin with a zero
  /// byte, so that clients who choose names from text never meet them.
  SessionPool();
  /// For names that must be the same in each run. No other pool of the cluster may ever get the
  /// same `name`, which has at most 40 bytes.
  explicit SessionPool(BytesView name);

  Session take(Clock::time_point now = Clock::now());
  /// Only of a request that was carried out. Of any other it is not known whether the cluster has
  /// heard of the session, so it is not used again.
  void give_back(Session session, Clock::time_point now = Clock::now());

 private:
  struct Free {
    Session session;
    Clock::time_point since;
  };

  Bytes prefix_;
  std::vector<Free> free_;  // The longest unused first.
  std::uint64_t made_ = 0;
};

}  // namespace raft
