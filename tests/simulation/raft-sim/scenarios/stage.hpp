// What all scenarios share: a cluster without random faults, and blocking calls into it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/random.hpp"
#include "sim/run/cluster.hpp"

namespace raft::sim {

/// The cluster as scenarios use it. Random faults are off and each scenario injects its own, so
/// every call has one correct outcome and a short time limit. All calls go to the first group.
class Stage {
 public:
  struct Outcome {
    Result<Applied> result = Error{Errc::timed_out, "no answer"};
    Duration took{0};
    bool is_answered = false;
  };
  using Pending = std::shared_ptr<const Outcome>;
  using Call = std::function<void(replica::Replica&, const Inquiries::Answer&)>;

  explicit Stage(Cluster& cluster);

  // --- calls ---
  Pending begin(NodeId node, const Call& call);
  Outcome await(const Pending& pending, Duration at_most);
  Outcome call(NodeId node, const Call& call) { return await(begin(node, call), patience()); }
  Pending begin_write(NodeId node, const replica::Proposal& proposal);
  Pending begin_write(NodeId node, const Command& command) {
    return begin_write(node, replica::Proposal{command});
  }
  Outcome write(NodeId node, const Command& command) {
    return await(begin_write(node, command), patience());
  }
  /// Writes a new command, and requires that it succeeds.
  Outcome write(NodeId node);
  Outcome change(NodeId node, const MembershipChange& change);
  Outcome transfer(NodeId node, NodeId target);
  Outcome take_snapshot(NodeId node);
  void restart(NodeId node);
  /// In half of the runs, lets a quiet phase pass: no client writes, and random nodes get a few
  /// other calls. A scenario calls this once its fault has begun.
  void may_stay_quiet();

  /// Records that the scenario has set up its situation, so that it counts as covered. require()
  /// does this too.
  void is_staged() { has_staged_ = true; }
  /// Returns whether is_staged() or require() was called, and resets that flag.
  bool take_staged() { return std::exchange(has_staged_, false); }

  // --- checks; each returns whether the run goes on ---
  bool require(bool is_so, const char* invariant, const std::string& what);
  /// Requires that the call has failed with `error`, or has succeeded if `error` is absent. Any
  /// other outcome is reported as a violation of invariant V22.
  bool expect(const Outcome& outcome, std::optional<Errc> error, const std::string& what);
  bool succeeds(const Outcome& outcome, const std::string& what) {
    return expect(outcome, std::nullopt, what);
  }
  /// Waits until `wrong()` returns an empty string. If that takes longer than `at_most`, reports
  /// the returned string as a violation of `invariant`.
  bool eventually(const char* invariant, Duration at_most,
                  const std::function<std::string()>& wrong);
  /// Waits until all nodes are members and have applied the whole log.
  bool settles();
  bool has_failed() const { return world.checkers().violation().has_value(); }

  /// Whether the cluster serves writes sent to node `through`: three writes in a row must each
  /// succeed within a second. Gives up after 20 election timeouts plus 10 s.
  bool serves(NodeId through, bool frees_space = false);

  // --- the cluster ---
  Term term() const { return world.checkers().newest_term(); }
  NodeId leader() const { return world.leader(); }
  const Membership& members() const { return *world.checkers().membership().membership; }
  Status status(NodeId node) const { return world.replica(node)->status(); }
  NodeId anyone();
  /// Returns the voters other than the leader, in random order.
  std::vector<NodeId> followers();
  /// Returns a voter other than the leader, or 0 if there is none.
  NodeId follower();
  /// Returns a follower that can fail without any group losing its quorum. Returns 0 if there is
  /// none, or if election priorities may cause leadership transfers in this run.
  NodeId spare();
  bool chance(std::uint64_t percent) { return random.between(0, 100) < percent; }
  /// The timeout for a call. It is long enough even if the call waits for worker threads.
  Duration patience() const;

  World& world;
  Operator& its_operator;
  Inquiries& inquiries;
  core::Random random;
  const TunedOptions& options;
  const Timing& timing;
  const Duration timeout;  ///< The election timeout.

 private:
  bool has_staged_ = false;
};

}  // namespace raft::sim
