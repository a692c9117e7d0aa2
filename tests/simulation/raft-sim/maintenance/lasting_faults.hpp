// Injects faults that last until the test ends them, and tracks when the leader should have
// detected each one.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "scenarios/stage.hpp"

namespace raft::sim::maintenance {

class LastingFaults {
 public:
  /// What is wrong with a node.
  enum class Kind : std::uint8_t {
    down,
    cut_off,
    stalled,         ///< Its disk writes never complete.
    full,            ///< Its disk refuses every write.
    short_of_space,  ///< It reports low disk space, but still appends to its log.
    behind,          ///< It needs a snapshot, and has no room for one.
    healing,         ///< Its state machine is unreadable, and it has no room for a snapshot.
    undialable,      ///< It can dial, but cannot be dialled.
    slow,            ///< Its disk latency is high but harmless: a fifth of an election timeout.
    count_           ///< The number of kinds.
  };

  explicit LastingFaults(Stage& stage) : stage_(stage), world_(stage.world) {}

  /// Injects a fault into the node, unless the node already has one or the run does not allow
  /// `kind`.
  void strike(NodeId id, Kind kind);
  /// Stops the node, and lets the others compact their logs beyond its last entry.
  void leave_behind(NodeId id);
  void make_all_disks_short();
  /// Records that a write succeeded. are_noticeable() needs this, because the leader detects most
  /// faults only from the replies to an append.
  void written();
  /// Crashes the node and wipes its disk. This ends the node's fault, unless it is a network fault.
  void replace(NodeId id);
  /// Crashes every node whose disk is stalled. Nemesis::stop() ends the other kinds of fault.
  void end_stalls();

  /// Lists the faults, for a report.
  std::string describe() const;
  bool has(Kind kind) const;
  /// Whether the node is running and healthy. A disk that is slow or low on space counts as
  /// healthy.
  bool is_well(NodeId id) const;
  /// Whether the node cannot answer an append.
  bool is_silent(NodeId id) const;
  /// Whether the running node needs a snapshot, but cannot dial the leader to fetch it. There must
  /// be a leader.
  bool is_stranded(NodeId id) const;
  bool has_room(NodeId id) const { return !world_.node(id).disk_weather->is_full; }
  /// Whether the node has room, or the leader must assume so because the node has not been able to
  /// report its shortage. There must be a leader.
  bool seems_to_have_room(NodeId id) const;
  /// Whether the node answers the leader, and has disk space for both log entries and a snapshot.
  bool answers_with_room(NodeId id) const;
  /// Whether the leader has compacted entries that the node lacks. Both must work.
  bool needs_snapshot(NodeId id) const;
  /// Whether the leader has had the time and the evidence to notice every fault.
  bool are_noticeable() const;

 private:
  struct Struck {
    Kind kind;
    /// The time by which the leader must have noticed the fault. Unset until the first successful
    /// client write after the fault.
    std::optional<Duration> noticeable_at{};
  };

  bool damage(NodeId id);
  /// False if the node is down or cut off, or if its disk is stalled or full.
  bool can_vote(NodeId id) const;
  bool is_undialable(NodeId id) const;
  Duration time_to_notice() const;
  bool is_connected_with_leader(NodeId id) const;

  Stage& stage_;
  World& world_;
  std::map<NodeId, Struck> struck_;
  Duration shortage_noticeable_at_{0};
};

}  // namespace raft::sim::maintenance
