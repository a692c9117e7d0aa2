// Sessions for requests whose clients name none. With one, libraft may send a request again when
// the leader dies in the middle of it, and it is executed once all the same.
#pragma once

#include <chrono>
#include <cstdint>
#include <vector>

#include <libraft/request.hpp>

namespace raft {

/// Each session has one request under way at a time, and then serves the next. So the group keeps
/// only its last reply. One thread at a time. A session belongs to one group, so keep one pool for
/// each group.
class SessionPool {
 public:
  using Clock = std::chrono::steady_clock;

  /// The group knows a pool's sessions by this start of their names. Text has no zero byte, so
  /// clients that choose their own names never meet it.
  static constexpr BytesView name_prefix{"\0pool/", 6};

  /// No other pool, of this process or another one, gives the same names.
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
