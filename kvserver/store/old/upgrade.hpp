// Brings the records and sums of earlier versions to a later one. What takes long is done by empty
// commands, a slice at a time, so that a large store does not hold up the node. No key is
// converted: it stays loose, and keeps its charge, until it is written again.
#pragma once

#include <cstdint>

#include <libraft/ordered_map.hpp>
#include "kvserver/store/records.hpp"

namespace kv::old {

/// An empty command counts so many keys of earlier versions at most, and stops after
/// `values_read_max` bytes; see PinState::is_counting. A part of the format.
inline constexpr std::size_t counted_at_once = 1024;
inline constexpr BytesView ghost_bucket_prefix = "g";

/// Raises `state.version`.
void upgrade(raft::OrderedMap& map, State& state, std::uint32_t version);
/// Whether continue_upgrade() has work left.
bool is_upgrading(const State& state);
void continue_upgrade(raft::OrderedMap& map, State& state);

/// Whether PinState::permanent_bytes leaves this permanent key to continue_upgrade().
bool is_still_to_be_counted(raft::OrderedMap& map, const State& state, BytesView key);

}  // namespace kv::old
