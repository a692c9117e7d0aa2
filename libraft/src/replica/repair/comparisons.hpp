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
#include "replica/repair/digest.hpp"
#include "replica/repair/verdict.hpp"
#include "replica/serial_queue.hpp"
#include "storage/snapshot_format.hpp"

namespace raft::replica {

class Comparisons {
 public:
  /// What a comparison has found wrong with this replica.
  struct Finding {
    Error why;
    bool differs = false;  ///< From the majority. Else the state cannot be read.
  };
  /// A comparison in which a member was trusted has ended.
  struct Ruling {
    Index index;
    NodeId trusted;
    bool has_digest = false;
    bool is_declined = false;  ///< By that member itself, and so for all.
  };

  /// `files_queue`: of all that changes snapshot files.
  Comparisons(const GroupOptions& options, core::Core& core, const Ports& ports,
              SerialQueue& files_queue, std::set<storage::StateMark> marks);

  /// Whether the state is to be captured after this entry. Entries that the log had at the start
  /// are old news.
  bool begins_at(const Entry& entry) const;
  /// Replaces a comparison that is under way.
  void begin(Capture capture, NodeId trusted);
  /// The state is lost or replaced, so its digest says nothing about it any more.
  void abandon();

  /// A peer's snapshot is on its way, and SnapshotFiles::receive() marks the state as a copy.
  void state_may_be_copied();
  void state_was_copied();
  /// If the state is a copy, one more comparison is asked for that may confirm it.
  void seek_confirmation();

  /// Asks for a comparison above `after`. To be repeated until one has ended.
  void want(Index after, NodeId trusted = {});
  /// Repeats the requests of this class itself. To be called now and then.
  void maintain();
  /// `is_receiving`: a peer's snapshot is on its way.
  std::optional<Finding> tick(const std::set<NodeId>& connected, bool is_receiving, Instant now);
  void received(const CompareRequest& request);
  void received(NodeId from, const DigestRequest& request);
  void received(NodeId from, const DigestReply& reply);

  /// None is under way or due.
  bool is_idle(Instant now) const;
  /// Of the last comparison that has ended.
  Index ended() const { return last_ ? last_->index : Index{}; }
  const Ruling& last_ruling() const { return ruling_; }
  bool is_split() const { return marks_.contains(storage::StateMark::split); }
  /// The state may be the only right one.
  bool is_disputed() const { return is_split() && !marks_.contains(storage::StateMark::replaced); }
  /// A split lasts, or there is a copy that no comparison could confirm yet.
  bool is_open() const;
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
    Testimony testimony{};
    std::map<NodeId, std::uint64_t> hashed{};  ///< Bytes, of the members that are not done.
    std::set<NodeId> stuck{};  ///< Absent here, but they may yet give others a digest.
    Instant ask_at{};
    Instant progress_at{};  ///< When a member, this one included, has last got further.
  };
  struct OwnDigest {
    std::uint64_t value = 0;
    bool is_copy = false;
    bool is_void = false;
  };

  std::int64_t period_at(Instant now) const;
  void lead(Instant now);
  std::optional<Finding> finish_own(Round& round, Instant now);
  bool ask_others(Round& round, const std::set<NodeId>& connected, Instant now);
  const char* doubt_after(const Round& round, const StateComparison& result) const;
  void draw_conclusions(const Round& round, StateComparison& result, bool is_receiving);
  void end(const Round& round, StateComparison result, Instant now);
  void set_mark(storage::StateMark mark, bool is_set);
  void send(NodeId to, ServiceBody body);

  const GroupId group_;
  const Integrity integrity_;
  const Timing timing_;
  core::Core& core_;
  const Ports ports_;
  SerialQueue& files_queue_;
  const EntryId last_at_start_;
  std::set<storage::StateMark> marks_;
  bool is_trusted_ = false;  ///< By a person, in a dispute that no later comparison has closed.
  std::optional<Index> confirm_after_;  ///< A comparison above it is to confirm the copy.
  std::optional<Round> round_;
  std::map<Index, OwnDigest> own_digests_;  ///< The newest few, for slower members.

  std::optional<StateComparison> last_;
  Instant last_ended_at_{};
  bool has_open_copies_ = false;
  Ruling ruling_{};
  std::uint64_t count_ = 0;
  const char* doubt_ = nullptr;
  int doubts_in_a_row_ = 0;
  Instant doubt_rests_until_{};

  // As the leader of `led_`.
  Term led_;
  std::int64_t period_ = 0;  ///< The log's time at the last Compare entry, in compare_every.
  Index appended_;
  Ruling appended_ruling_{};
  std::optional<CompareRequest> wanted_;
};

}  // namespace raft::replica
