// Faults that stay until the maintenance ends them, and what a leader can know of them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "scenarios/stage.hpp"

namespace raft::sim::maintenance {

class LastingFaults {
 public:
  enum class Kind : std::uint8_t {
    down,
    cut_off,
    stalled,         ///< Its disk confirms no write.
    full,            ///< Its disk refuses every write.
    short_of_space,  ///< It reports a shortage, but still appends to its log.
    behind,          ///< It needs a snapshot, and has no room for one.
    healing,         ///< Its state cannot be read, and it has no room for a snapshot.
    undialable,      ///< It can dial, but cannot be dialled.
    slow,            ///< Its disk takes a fifth of an election timeout, which does no harm.
    count_           ///< The number of kinds.
  };

  explicit LastingFaults(Stage& stage) : stage_(stage), world_(stage.world) {}

  /// Does nothing if the node has a fault already, or the run does not allow this one.
  void strike(NodeId id, Kind kind);
  /// Stops the node, and lets the others compact their logs beyond its last entry.
  void leave_behind(NodeId id);
  void make_all_disks_short();
  /// Notes a successful write. The leader can notice most faults only in the replies to an append.
  void written();
  /// The node gets a new disk, on a host without a fault.
  void replace(NodeId id);
  /// Ends the processes that hang on their disks. Nemesis::stop() ends the other faults.
  void end_stalls();

  /// Lists the faults, for a report.
  std::string describe() const;
  bool has(Kind kind) const;
  /// Whether the node runs, and has no fault but a short or slow disk.
  bool is_well(NodeId id) const;
  /// Whether the node cannot answer an append.
  bool is_silent(NodeId id) const;
  bool has_room(NodeId id) const { return !world_.node(id).disk_weather->is_full; }
  /// Whether the leader has had the time and the evidence to notice every fault.
  bool are_noticeable() const;

 private:
  struct Struck {
    Kind kind;
    std::optional<Duration> noticeable_at{};  ///< Absent until the next write.
  };

  bool damage(NodeId id);
  Duration time_to_notice() const;
  bool is_connected_with_leader(NodeId id) const;

  Stage& stage_;
  World& world_;
  std::map<NodeId, Struck> struck_;
  Duration shortage_noticeable_at_{0};
};

}  // namespace raft::sim::maintenance
