#include "core/leader.hpp"

namespace raft::core {

Progress* Leader::find(NodeId id) {
  const auto found = peers.find(id);
  return found == peers.end() ? nullptr : &found->second;
}

const Progress* Leader::find(NodeId id) const {
  const auto found = peers.find(id);
  return found == peers.end() ? nullptr : &found->second;
}

/// A new leader knows the commit index only once an entry of its own term is committed
/// (thesis 6.4).
bool Leader::serves_reads(Index commit) const {
  return commit >= term_start && commit >= reads_held_for;
}

}  // namespace raft::core
