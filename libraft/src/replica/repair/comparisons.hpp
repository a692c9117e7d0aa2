// Compares the states of the replicas. The leader appends a Compare entry; every replica hashes its
// state as of that entry, collects the others' digests, and judges by itself.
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
  /// The end of a comparison in which the operator has named a member to trust.
  struct TrustResult {
    Index index;
    NodeId trusted;
    bool has_digest = false;
    /// The trusted member itself has declined, so no member acts on the comparison.
    bool is_declined = false;
  };
  /// Why the last comparison has not confirmed this replica's state.
  struct Unconfirmed {
    const char* why = nullptr;  ///< Null: the state is confirmed.
    int in_a_row = 0;
    Instant rests_until{};  ///< No comparison is repeated for this reason before then.
  };

  Comparisons(Context& context, StateStanding standing);

  /// Whether the state is to be captured after this entry. Compare entries that the log already had
  /// at the start are ignored.
  bool begins_at(const Entry& entry) const;
  /// Replaces a comparison that is under way.
  void begin(Capture capture, NodeId trusted);
  /// The state is lost or replaced, so its digest says nothing about it any more.
  void abandon();

  StateStanding standing() const { return standing_; }
  /// Changes the standing, and its marks on disk.
  void handle(StandingEvent event);
  /// Reports that a snapshot from `source` has begun to arrive.
  void transfer_begun(NodeId source);
  /// If a copy is unconfirmed, one more comparison is asked for that may confirm it.
  void seek_confirmation();

  /// Asks for a comparison above `after`. To be repeated until one has ended.
  void want(Index after, NodeId trusted = {});
  /// Repeats the comparisons that this class has asked for. The replica calls it periodically.
  void maintain(Instant now);
  /// `is_receiving`: a peer's snapshot is on its way.
  std::optional<Finding> tick(bool is_receiving, Instant now);
  void received(const CompareRequest& request);
  void received(NodeId from, const DigestRequest& request);
  void received(NodeId from, const DigestReply& reply);

  /// Whether no comparison is under way or due.
  bool is_idle(Instant now) const;
  /// Returns the index of the last comparison that has ended.
  Index ended() const { return last_ ? last_->index : Index{}; }
  const TrustResult& last_trust_result() const { return trust_result_; }
  /// A split lasts, or there is a copy that no comparison could confirm yet.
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
    /// These members gave no digest here, but may still give one to others.
    std::set<NodeId> stuck{};
    Instant ask_at{};
    Instant progress_at{};  ///< When a member, this one included, has last got further.
  };
  /// What this replica has appended as the leader of a term.
  struct Leading {
    Term term{};
    std::int64_t period = 0;  ///< The log's time at the last Compare entry, in compare_every.
    Index appended{};
    TrustResult appended_trust{};
  };
  /// The comparison that is to confirm a copy.
  struct Confirmation {
    std::optional<Index> after{};  ///< It must be above this; absent: none is wanted.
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
  /// Whether this replica has an unconfirmed copy, or keeps its log for a peer's copy. Other
  /// members may have received digests that this replica has missed.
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
  std::map<Index, OwnDigest> own_digests_;  ///< The newest few, for slower members.

  std::optional<StateComparison> last_;
  Instant last_ended_at_{};
  bool has_open_copies_ = false;
  /// A split is settled in this state's favour, but these members may not know that yet.
  std::set<NodeId> losers_;
  NodeId source_;  ///< The sender of the last snapshot.
  TrustResult trust_result_{};
  Unconfirmed unconfirmed_{};

  Leading led_{};
  std::optional<CompareRequest> wanted_;
};

}  // namespace raft::replica
