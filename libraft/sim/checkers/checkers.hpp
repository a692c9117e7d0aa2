// All invariants of the protocol that can be observed from outside, checked after every step
// against the state of all nodes. Their ids are those of docs/internals/invariants.md.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include <libraft/membership.hpp>
#include <libraft/request.hpp>
#include <libraft/state_machine.hpp>
#include "core/core.hpp"
#include "protocol/message.hpp"
#include "protocol/service.hpp"
#include "replica/ports.hpp"
#include "sim/checkers/disk_view.hpp"
#include "sim/checkers/fingerprint.hpp"
#include "sim/checkers/ghost.hpp"
#include "sim/checkers/receipts.hpp"
#include "sim/checkers/report.hpp"

namespace raft::sim {

/// The rules after a step that need no other node, but for check_role(). The node's log and commit
/// index must have been followed. Then `now` becomes what the node was last seen as.
void check_alone(Ghost& ghost, WatchedNode& node, const Sight& now, bool log_changed);

/// To be called for every event, in order. The first violation is kept; results after it mean
/// nothing. Each call costs time in proportion to what has changed.
class Checkers {
 public:
  const std::optional<Violation>& violation() const { return ghost_.report.first(); }
  void violated(std::string_view invariant, std::string what) {
    ghost_.report.violated(invariant, std::move(what));
  }

  /// For groups whose disks begin with a membership and without an entry that sets it. Before the
  /// first life.
  void founded(MembershipPtr membership) { ghost_.committed.begin_with(std::move(membership)); }

  /// For groups that begin with a snapshot. Before the first life.
  void founded_on(const SnapshotMeta& base);

  // --- nodes ---
  /// A live node. Core and storage stay where they are until life_ended(), the disk longer: until
  /// forget() and a life on another one.
  struct View {
    NodeId node;
    const core::Core& core;
    const DiskView& disk;
    const replica::Storage& storage;  ///< Reads entries that have left the memory.
  };
  /// After recovery and DiskView::recovered(), before any event reaches the core. `now` is true
  /// time, for the report.
  void life_begins(const View& view, Duration now);
  /// Before the core is destroyed.
  void life_ended(NodeId node);
  /// Around each Core::receive().
  void before_receive(const View& view, const Message& message);
  void after_receive(const View& view, const Message& message);
  /// After each event of that node, behind its pump, before results reach clients.
  void after_step(const View& view, Duration now);
  /// A long frame is arriving, behind which answers may wait.
  void is_receiving(NodeId node) { watched(node).unheard_since.reset(); }
  /// The number of pending requests at that node.
  void waiting(const View& view, std::size_t proposals, std::size_t reads);
  /// Before the message can arrive anywhere.
  void sends(const View& view, const Message& message);
  void sends(const View& view, const ServiceMessage& message);
  /// The node's directory is lost, or was replaced by an older one: its promises are void, and this
  /// instance counts in no majority any more. Called while the node is down.
  void forget(NodeId node);
  /// A sync failed and the node knows: it may send nothing more until it restarts.
  void disk_failed(NodeId node);

  // --- snapshots; optional, each makes more visible ---
  /// A power cut would leave the machine at this index at least: its newest complete and synced
  /// snapshot, or what a durable machine has flushed.
  void restorable(NodeId node, Index index);
  /// A power cut would leave this finished snapshot on its disk. Absent: it is not complete.
  void snapshot_file(NodeId node, const std::optional<SnapshotInfo>& found, BytesView content);
  /// The machine's snapshots of equal states may differ.
  void allow_unequal_snapshots() { ghost_.allows_unequal_snapshots = true; }
  /// A received snapshot is complete: so many bytes with this CRC32C lie in the file.
  void received(NodeId node, const SnapshotInfo& announced, std::uint64_t bytes, std::uint32_t crc);

  // --- machines ---
  /// The user's machine was given a command and has replied. Hashes are the caller's own.
  void applied(NodeId node, Index index, std::uint64_t command_hash, std::uint64_t reply_hash);
  /// What the session keeps of that reply, and gives to a repetition of the request.
  void remembered(Index index, std::uint64_t reply_hash) {
    ghost_.effects.at(index).remembered = reply_hash;
  }
  /// That reply allows another attempt: see Subject::next_attempt.
  void put_off(Index index) { ghost_.put_off.insert(index); }
  /// It is about to be given a command that was proposed for version `needed` of the machine.
  void version(NodeId node, const AppliedEntry& entry, std::uint32_t needed);
  /// The machine, which names `deadline`, is about to get apply() or on_time() for the entry.
  void advances(NodeId node, const AppliedEntry& entry, const std::optional<Deadline>& deadline);
  /// The machine's on_time() has returned.
  void told(NodeId node, const AppliedEntry& entry);
  /// What next_deadline() returns for the state at the index.
  void deadline(NodeId node, Index index, const std::optional<Deadline>& deadline);
  /// A digest of its whole state, behind the command at the index.
  void state(NodeId node, Index index, std::uint64_t digest);
  /// What one of the user's reads gave behind the command at the index: the same read on all nodes.
  void read_by_user(NodeId node, Index index, std::uint64_t reply_hash);
  /// A digest of what is replicated beside it, sessions and membership, behind the same entry.
  void meta(NodeId node, Index index, std::uint64_t digest);
  /// The machine was restored to the state that some machine had at the index.
  void restored(NodeId node, Index index, std::uint64_t digest);

  // --- clients ---
  /// Before the first attempt. A request is what a user wants once; all its attempts are the same
  /// command.
  void proposed(std::uint64_t request, const Command& command);
  /// `reply_hash` as in applied().
  void acknowledged(std::uint64_t request, EntryId id, std::uint64_t reply_hash);
  /// Every attempt was refused as certainly not applied, and there will be no more.
  void refused_for_good(std::uint64_t request);
  /// One of the two, as far as the answer to the only attempt of a request allows.
  void answered(std::uint64_t request, const Result<Applied>& result);

  /// The deadline of the command's last attempt has passed, and its client was told so.
  void timed_out(const Command& command) { timed_out_.insert(fingerprint(command)); }
  /// Never for a command that several requests have made: the others may still be in time.
  bool has_timed_out(const Command& command) const {
    const std::uint64_t asked = fingerprint(command);
    return timed_out_.contains(asked) && ghost_.requests_of.at(asked) == 1;
  }

  /// A client's linearizable read. Each ends once.
  struct ReadToken {
    std::uint64_t number = 0;
  };
  ReadToken read_invoked();
  /// The node's machine was looked at with all commands up to `applied` in it. `read_index` is what
  /// the core granted.
  void read_served(NodeId node, ReadToken read, Index applied, Index read_index);
  void read_failed(ReadToken read);

  // --- at the end, with nothing under way ---
  void check_final();

  // --- the committed state ---
  /// Learns also what was committed in the middle of a step.
  void catch_up_to(Index index);
  const CommittedLog& log() const { return ghost_.committed; }
  Index committed() const { return ghost_.committed.last(); }
  /// Without those of comparisons, which replicas ask for by themselves.
  std::uint64_t ordered_entries() const {
    return committed().value - ghost_.committed.comparisons();
  }
  /// The newest leader; 0 before the first.
  NodeId newest_leader() const;
  Term newest_term() const;
  /// 0: the term has had none.
  NodeId leader_of(Term term) const;
  /// Whether a command after `applied` and up to `upto` takes effect.
  bool has_commands(Index applied, Index upto) const;
  /// The number of messages other than heartbeats from one node to the other, over all processes.
  std::uint64_t news(NodeId from, NodeId to) const { return traffic(from, to).news; }
  std::uint64_t heartbeats(NodeId from, NodeId to) const { return traffic(from, to).heartbeats; }
  std::uint64_t chunk_bytes(NodeId from, NodeId to) const { return traffic(from, to).chunk_bytes; }
  /// The digest of the command that machines have executed at the index; absent: none has.
  std::optional<std::uint64_t> executed(Index index) const;
  /// The newest committed membership; index 0 and null before the first.
  LoggedMembership membership() const { return ghost_.committed.membership(); }
  bool was_member(NodeId id, InstanceId instance) const {
    return ghost_.committed.was_member(id, instance);
  }
  bool was_removed(NodeId id, InstanceId instance) const {
    return ghost_.committed.was_removed(id, instance);
  }

 private:
  WatchedNode& watched(NodeId node) { return ghost_.nodes.at(node); }
  WatchedNode& watched(const View& view);
  WatchedNode::Traffic traffic(NodeId from, NodeId to) const;
  void observe(WatchedNode& node);
  void observe_disk(WatchedNode& node);

  Ghost ghost_;
  std::optional<Receipt> receipt_;
  std::set<std::uint64_t> timed_out_;  ///< Fingerprints of commands.
};

}  // namespace raft::sim
