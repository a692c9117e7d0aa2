// The interface through which a Server uses its node, which may be real or simulated.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include <libraft/server.hpp>
#include <libraft/session_pool.hpp>
#include "server/latch.hpp"

namespace raft::detail {

/// How long a node that shuts down waits for its pending requests.
inline constexpr Duration stop_grace = std::chrono::seconds(5);

/// Each request method makes a single attempt. Unless its name begins with `start`, it blocks until
/// the reply arrives or the deadline `until` passes.
class ServerPort {
 public:
  using Time = SessionPool::Clock::time_point;
  /// Called once, on the node's thread or within the call that gets it.
  template <class Value>
  using Done = std::function<void(const Result<Value>&)>;

  virtual ~ServerPort() = default;

  virtual Time now() const = 0;
  /// Returns the time left before `until`. The result is always positive, because a request would
  /// interpret a timeout of 0 as "use default_deadline".
  Duration time_until(Time until) const { return std::max(until - now(), Duration{1}); }
  virtual void sleep(Duration duration) = 0;
  /// Blocks until the latch is set, or `until` has passed.
  virtual void wait(Latch& latch, Time until) = 0;
  /// Whether the calling thread is one that serves requests. A blocking call there could deadlock.
  virtual bool is_own_thread() const = 0;
  virtual SessionPool new_sessions() = 0;

  // The node enforces the deadlines of propose(), read() and backup(), so the port does not have to
  // cancel them.
  virtual Result<Applied> propose(const Bytes& command, const ProposeOptions& options) = 0;
  /// `function` must not throw. If it is empty, the call is only a read barrier.
  virtual Result<void> read(ReadLevel level, Time until,
                            const std::function<void(Index)>& function) = 0;
  /// Returns an error if reading the state fails, but throws if writing the file fails.
  virtual Result<Index> backup(const std::string& path, Time until) = 0;

  // The port cancels the following requests at `until`. Error::detail is then "cancelled".
  virtual Result<LogPage> read_log(Index from, std::size_t bytes_max, Time until) = 0;
  virtual Result<void> await_applied(Index index, Time until) = 0;
  virtual Result<Term> await_leadership(Time until) = 0;
  virtual Result<LoggedMembership> await_membership(Index after, Time until) = 0;
  virtual Result<void> add_member(const Member& member, Time until) = 0;
  virtual Result<void> change_membership(const MembershipChange& change, Time until) = 0;
  virtual Result<void> transfer_leadership(NodeId target, Time until) = 0;

  // These return at once, and may be called on any thread.
  /// `function` must not throw.
  virtual void start_read(ReadLevel level, Time until, std::function<void(Index)> function,
                          Done<void> done) = 0;
  /// `done` gets the index that the node has applied by then.
  virtual void start_await_applied(Index index, Done<Index> done) = 0;
  virtual void start_await_leadership_end(Term term, Done<void> done) = 0;
  /// Begins the node's shutdown. The node refuses each request that is made after this call.
  virtual void start_stop() = 0;

  /// Returns a cached status if the node does not answer within `wait`.
  virtual Status status(Duration wait) = 0;
  virtual std::vector<TransportStatus::Peer> peers() = 0;
  virtual std::string address() = 0;
  virtual Group& group() = 0;
  virtual Node& node() = 0;
};

/// Throws invalid_argument if `patience` is out of range for ServerOptions::patience.
void check_patience(Duration patience);

}  // namespace raft::detail
