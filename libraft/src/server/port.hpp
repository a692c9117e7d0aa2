// What a Server needs of its node, real or simulated.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include <libraft/server.hpp>
#include <libraft/session_pool.hpp>

namespace raft::detail {

/// How long a node that shuts down waits for its pending requests.
inline constexpr Duration stop_grace = std::chrono::seconds(5);

/// Each request is one attempt, which blocks until it has an answer or `until` has passed.
class ServerPort {
 public:
  using Time = SessionPool::Clock::time_point;

  virtual ~ServerPort() = default;

  virtual Time now() const = 0;
  /// Never 0, which would mean default_deadline.
  Duration time_until(Time until) const { return std::max(until - now(), Duration{1}); }
  virtual void sleep(Duration duration) = 0;
  /// Whether the caller is a thread that answers requests, and so must not wait for one.
  virtual bool is_own_thread() const = 0;
  virtual SessionPool new_sessions() = 0;

  // These end at their deadline by themselves.
  virtual Result<Applied> propose(const Bytes& command, const ProposeOptions& options) = 0;
  /// `function` must not throw. If it is empty, the read only waits.
  virtual Result<void> read(ReadLevel level, Time until,
                            const std::function<void(Index)>& function) = 0;
  /// Returns the error of the read, and throws that of the file.
  virtual Result<Index> backup(const std::string& path, Time until) = 0;

  // These are cancelled at `until`, and their error then has the detail "cancelled".
  virtual Result<LogPage> read_log(Index from, std::size_t bytes_max, Time until) = 0;
  virtual Result<void> await_applied(Index index, Time until) = 0;
  virtual Result<Term> await_leadership(Time until) = 0;
  virtual Result<LoggedMembership> await_membership(Index after, Time until) = 0;
  virtual Result<void> add_member(const Member& member, Time until) = 0;
  virtual Result<void> change_membership(const MembershipChange& change, Time until) = 0;
  virtual Result<void> transfer_leadership(NodeId target, Time until) = 0;

  /// Returns an older copy if the node does not answer within `wait`.
  virtual Status status(Duration wait) = 0;
  virtual std::vector<TransportStatus::Peer> peers() = 0;
  virtual std::string address() = 0;
  virtual Group& group() = 0;
  virtual Node& node() = 0;
};

/// Throws invalid_argument unless it is a valid ServerOptions::patience.
void check_patience(Duration patience);

}  // namespace raft::detail
