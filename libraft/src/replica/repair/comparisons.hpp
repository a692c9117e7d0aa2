// Compares the states of the replicas. The leader appends a Compare entry; every replica hashes its
// state as of that entry, collects the others' digests, and reaches its own verdict.
//
// A "copy" is a state that came from a peer's snapshot and that no comparison has confirmed yet. A
// "split" means that the states differ and no majority agrees.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "replica/context.hpp"
#include "replica/repair/digest.hpp"
#include "replica/repair/standing.hpp"
#include "replica/repair/verdict.hpp"

namespace raft::replica {

class Comparisons {
 public:
  /// What a comparison has found wrong with this replica.
  struct Finding {
    Error why;
    /// True if the state differs from the majority's, and false if it cannot be read.
    bool differs = false;
  };
  /// The result of a comparison in which the operator has declared one member's state to be right.
  struct TrustResult {
    Index index;
    NodeId trusted;
    bool has_digest = false;
    /// Node `trusted` has answered that it has no digest. With nothing to compare against, no
    /// member acts on the operator's declaration.
    bool is_declined = false;
  };
  /// Why the last comparison has not confirmed this replica's state.
  struct Unconfirmed {
    const char* why = nullptr;  ///< Null if the state is confirmed.
    int in_a_row = 0;
    /// A damaged peer that asks for a snapshot of this unconfirmed state triggers a new comparison.
    /// To limit the rate of comparisons, requests before this time trigger none.
    Instant rests_until{};
  };

  Comparisons(Context& context, StateStanding standing);

  /// Whether `entry` is a Compare entry that starts a comparison. If so, the caller must capture
  /// the state just after applying it. False for entries that were in the log when the replica
  /// started.
  bool begins_at(const Entry& entry) const;
  /// Starts a comparison of the captured state, and cancels any comparison in progress.
  void begin(Capture capture, NodeId trusted);
  /// Cancels the comparison in progress. Its digest is useless once the state is lost or replaced.
  void abandon();

  StateStanding standing() const { return standing_; }
  /// Updates standing(), which says how far this replica's state can be trusted, and the marker
  /// files that persist it.
  void handle(StandingEvent event);
  /// Reports that a snapshot from `source` has begun to arrive.
  void transfer_begun(NodeId source);
  /// State restored from a peer's snapshot may be wrong. It is "unconfirmed" until a comparison of
  /// the members' digests verifies it. Schedules another comparison if this replica or a peer has
  /// such a state.
  void seek_confirmation();

  /// Asks the leader to have the members compare their state digests at a log index above `after`.
  /// The caller must repeat the call until that comparison has ended.
  void want(Index after, NodeId trusted = {});
  /// Asks for the comparison that seek_confirmation() has scheduled, if it is due. The replica
  /// calls this periodically.
  void maintain(Instant now);
  /// Advances the comparison, and returns a Finding if this replica's state is wrong or unreadable.
  /// `is_receiving` says whether the replica is receiving a peer's snapshot.
  std::optional<Finding> tick(bool is_receiving, Instant now);
  void received(const CompareRequest& request);
  void received(NodeId from, const DigestRequest& request);
  void received(NodeId from, const DigestReply& reply);

  /// Whether no comparison is under way or due.
  bool is_idle(Instant now) const;
  /// Returns the index of the last comparison that has ended.
  Index ended() const { return last_ ? last_->index : Index{}; }
  const TrustResult& last_trust_result() const { return trust_result_; }
  /// Whether another comparison is needed: either the replicas' digests differ and none has a
  /// majority, or a state restored from a peer's snapshot has not been confirmed yet.
  bool is_open() const;
  std::optional<StateComparison> last(Instant now) const;
  const Unconfirmed& unconfirmed() const { return unconfirmed_; }

 private:
  struct Round {
    Index index;
    MembershipPtr members;
    Digest own;
    Instant begun;
    CollectedDigests collected{};
    /// The bytes hashed so far by each member that is not done.
    std::map<NodeId, std::uint64_t> hashed{};
    /// The members that answered this replica's digest request by reporting that they are
    /// stalled. They may still send a digest to other members later.
    std::set<NodeId> stuck{};
    Instant ask_at{};
    Instant progress_at{};  ///< When any member, including this one, last made progress in hashing.
  };
  /// Tracks the Compare entries that this replica has appended as the leader of `term`.
  struct Leading {
    Term term{};
    /// Log time is divided into numbered periods of length `compare_every`. This is the period of
    /// the last Compare entry, or of the start of `term` if there is none yet. A periodic
    /// comparison is due when the next period begins.
    std::int64_t period = 0;
    Index appended{};
    TrustResult appended_trust{};
  };
  /// The schedule for the next comparison, which is needed to confirm a state restored from a
  /// peer's snapshot.
  struct Confirmation {
    /// The comparison's log index must exceed this. It is nullopt if no comparison is scheduled.
    std::optional<Index> after{};
    Instant not_before{};
    Duration pause{};

    bool is_due(Instant now) const { return after && now >= not_before; }
  };
  struct OwnDigest {
    std::uint64_t value = 0;
    bool is_copy = false;
    bool is_void = false;
  };

  std::int64_t period_at(Instant now) const;
  void lead(Instant now);
  std::optional<Finding> finish_own(Round& round, Instant now);
  bool ask_others(Round& round, Instant now);
  const char* why_unconfirmed(const Round& round, const StateComparison& result) const;
  /// Whether this replica or a peer holds a state that came from a snapshot transfer, and that no
  /// comparison has confirmed yet.
  ///
  /// This replica postpones log compaction while a peer's state is unconfirmed, so it requests a
  /// comparison in that case too. It cannot leave the request to the peer: the peer may already
  /// consider itself confirmed, by digests that this replica missed.
  bool awaits_confirmation() const { return is_copy(standing_) || has_open_copies_; }
  void note_losers(const CollectedDigests& collected, const StateComparison& result);
  void draw_conclusions(const Round& round, StateComparison& result, bool is_receiving);
  void plan_confirmation(const Round& round, const StateComparison& result, Instant now);
  void end(const Round& round, StateComparison result, Instant now);
  void send(NodeId to, ServiceBody body);

  Context& context_;
  core::Core& core_ = context_.core;
  const Integrity& integrity_ = context_.options.integrity;
  const EntryId last_at_start_ = core_.log().last();
  StateStanding standing_;
  Confirmation confirmation_{};
  std::optional<Round> round_;
  /// This replica's latest digests by log index, kept for slower members that ask late.
  std::map<Index, OwnDigest> own_digests_;

  std::optional<StateComparison> last_;
  Instant last_ended_at_{};
  bool has_open_copies_ = false;
  /// The members whose digest was rejected in favour of this replica's when a disagreement was
  /// resolved. They may not have learned the result yet, and may still hold the rejected state.
  std::set<NodeId> losers_;
  NodeId source_;  ///< The peer that most recently began to send this replica a snapshot.
  TrustResult trust_result_{};
  Unconfirmed unconfirmed_{};

  Leading led_{};
  std::optional<CompareRequest> wanted_;
};

}  // namespace raft::replica
