// The peers of a copy that leads.
#pragma once

#include <functional>
#include <vector>

#include "sim/what_if/copy.hpp"

namespace raft::sim::what_if {

/// None if the copy does not lead.
std::vector<NodeId> peers_of(const Copy& copy);
const core::Progress& view_of(const Copy& copy, NodeId id);
/// Of a peer that is as well as the leader.
PeerMark mark_of(const Copy& copy, NodeId id);
bool gets_entries(const Copy& copy, NodeId id);

Copy& propose(Copy& copy);
/// The peer has the whole log.
Copy& acknowledge(Copy& copy, NodeId id);
/// All peers answer a heartbeat.
Copy& hear_all(Copy& copy, const std::function<void(PeerMark&)>& change = {});
/// All peers take all entries at once, until no change is left to complete. False: the copy does
/// not lead any more, or hands over.
bool settle(Copy& copy);

}  // namespace raft::sim::what_if
