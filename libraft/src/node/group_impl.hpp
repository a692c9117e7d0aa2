// One group on a node as its callers see it: their handlers, and a copy of its status.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include <libraft/node.hpp>
#include "node/call.hpp"
#include "node/group_run.hpp"
#include "util/mutex.hpp"

namespace raft {

/// Lives from the group's first start until the end of the node, through all of its runs. Only the
/// strand uses it, except for the copy of the status and the count of calls in transit.
class Group::Impl final {
 public:
  Impl(Node::Impl& node, GroupId id);
  ~Impl();

  void begin_run(std::unique_ptr<node::GroupRun> run);
  /// Refuses requests from now on, and completes those that have not reached the replica.
  std::unique_ptr<node::GroupRun> end_run();
  /// The replica is open: starts the requests that have waited for it.
  void opened();
  /// Completes requests that wait for a replica and whose deadline is not after `due`.
  void end_early(const Error& error, Instant due = replica::never);
  /// Completes all pending calls. Functions posted to this group earlier do nothing any more.
  void close();
  void tick(Instant now);
  /// For callers on other threads.
  void publish_status();
  /// Any thread.
  void publish(Status status);

  /// What a caller can cancel: the number of a request to the replica, or of an introduction that
  /// comes before it. Null: the call cannot be cancelled.
  using Ticket = std::shared_ptr<std::uint64_t>;
  /// Runs `start` on the strand with a call to complete, once there is a replica, and lets the
  /// caller cancel it. Any thread.
  template <class Start, class... Args>
  void initiate(detail::Completion<Args...> done, Instant deadline, Start start);
  /// Completes a call whose arguments are wrong. Any thread.
  template <class... Args>
  void refuse(detail::Completion<Args...> done, const Error& why);
  std::uint64_t ask_for_introduction(Member member, node::Call<> call, Ticket ticket);
  replica::Done done_changing(node::Call<> call);
  /// Only during a run.
  bool is_winding_down() { return hosted().phase() >= replica::HostedGroup::Phase::winding_down; }
  replica::Replica* replica() { return run_ ? run_->hosted().replica() : nullptr; }
  /// For the function of a read, which may still run on a worker after the run has ended.
  replica::Replica& replica_of_reads() { return *opened_; }
  /// Only during a run.
  replica::HostedGroup& hosted() { return run_->hosted(); }

  // --- any thread ---
  Status status() const;
  bool has_calls_in_transit() const { return calls_in_transit_ > 0; }
  GroupId id() const { return id_; }
  Group& handle() { return handle_; }
  const node::Strand& strand() const;
  /// For a handler that names none. It runs the handler even if the node stops meanwhile.
  boost::asio::any_io_executor executor_for_call() const;

 private:
  /// A node that is to be added, and is first asked for its identity.
  struct Asking {
    Member member;
    node::Call<> call;
    Ticket ticket;
  };

  /// A request that waits for the replica to open, as a founder's does until the other nodes agree.
  struct Early {
    Instant deadline;
    /// Begins the request, or ends it with an error.
    util::UniqueFunction<void(const Result<void>&)> go_on;
  };

  void to_strand(util::UniqueFunction<void()> function, bool must_queue);
  std::optional<Error> reason_to_refuse();
  void end_calls();
  void cancel(std::uint64_t ticket);
  void introduced(std::uint64_t number, const Result<Introduction>& introduction);

  Node::Impl& node_;
  const GroupId id_;
  Group handle_;
  std::shared_ptr<const void> life_ = std::make_shared<int>();
  const node::Alive alive_{life_};  ///< Never changes, so that any thread may copy it.
  std::atomic<std::size_t> calls_in_transit_{0};  ///< Made, and not yet on the strand.

  std::unique_ptr<node::GroupRun> run_;  ///< Null: the group is stopped.
  replica::Replica* opened_ = nullptr;   ///< Lives until the jobs of its run have ended.
  std::map<std::uint64_t, Asking> introductions_;
  std::map<std::uint64_t, Early> early_;
  std::uint64_t last_ticket_ = 0;  ///< Counts down, since the replica's tickets count up.

  Instant publish_again_{};
  Instant publish_asleep_again_{};
  bool was_asleep_ = false;
  mutable util::Mutex status_mutex_;
  /// For callers off the strand.
  Status published_ RAFT_GUARDED_BY(status_mutex_);
};

}  // namespace raft
