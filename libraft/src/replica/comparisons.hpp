// Compares the states of the replicas. The leader appends a Compare entry; every replica hashes its
// state as of that entry, collects the others' digests, and judges by itself.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include <libraft/options.hpp>
#include <libraft/status.hpp>
#include "core/core.hpp"
#include "protocol/service.hpp"
#include "replica/digest.hpp"
#include "util/log.hpp"

namespace raft::replica {

/// The members that have answered, each with its digest if it has one.
using Digests = std::map<NodeId, std::optional<std::uint64_t>>;

/// Fills verdict, differing and absent.
StateComparison judge(const Digests& digests, const Membership& membership);

class Comparisons {
 public:
  struct Parts {
    const GroupOptions& options;
    core::Core& core;
    Transport& transport;
    Worker& worker;
    Driver& driver;
    const std::set<NodeId>& connected;
    const util::Log& log;
  };
  /// What a comparison has found wrong with this replica.
  struct Finding {
    Error why;
    bool differs = false;  ///< From the majority. Else the state cannot be read.
  };

  explicit Comparisons(const Parts& parts);

  /// Whether the state is to be captured after this entry. Entries that the log had at the start
  /// are old news.
  bool begins_at(const Entry& entry) const;
  /// Replaces a comparison that is under way.
  void begin(Capture capture);
  /// The state is lost or replaced, so its digest says nothing about it any more.
  void abandon();

  /// Asks for a comparison above `after`. To be repeated until one has ended.
  void want(Index after);
  std::optional<Finding> tick(Instant now);
  void received(const CompareRequest& request);
  void received(NodeId from, const DigestRequest& request);
  void received(NodeId from, const DigestReply& reply);

  /// None is under way or due.
  bool is_idle(Instant now) const;
  /// Of the last comparison that has ended.
  Index ended() const { return last_ ? last_->index : Index{}; }
  std::optional<StateComparison> last(Instant now) const;
  std::uint64_t count() const { return count_; }
  /// Why the last comparison has not confirmed this replica's state. Null: it has.
  const char* doubt() const { return doubt_; }
  /// Not before this instant is a comparison repeated because of a doubt.
  Instant doubt_rests_until() const { return doubt_rests_until_; }

 private:
  struct Round {
    Index index;
    MembershipPtr members;
    Digest own;
    Instant begun;
    Digests digests{};
    std::set<NodeId> healing{};
    std::map<NodeId, std::uint64_t> hashed{};  ///< Bytes, of the members that are not done.
    Instant ask_at{};
    Instant progress_at{};  ///< When a member, this one included, has last got further.
  };

  std::int64_t period_at(Instant now) const;
  void lead(Instant now);
  std::optional<Finding> finish_own(Round& round, Instant now);
  bool ask_others(Round& round, Instant now);
  const char* doubt_after(const Round& round, const StateComparison& result) const;
  void end(const Round& round, StateComparison result, Instant now);
  void send(NodeId to, ServiceBody body);

  const Parts parts_;
  const Index last_at_start_;
  std::optional<Round> round_;
  std::map<Index, std::uint64_t> own_digests_;  ///< The newest few, for slower members.

  std::optional<StateComparison> last_;
  Instant last_ended_at_{};
  std::uint64_t count_ = 0;
  const char* doubt_ = nullptr;
  int doubts_in_a_row_ = 0;
  Instant doubt_rests_until_{};

  // As the leader of `led_`.
  Term led_;
  std::int64_t period_ = 0;  ///< The log's time at the last Compare entry, in compare_every.
  Index appended_;
  std::optional<Index> wanted_after_;
};

}  // namespace raft::replica
