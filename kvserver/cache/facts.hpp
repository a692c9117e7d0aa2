// The state of a node and its cache at one moment.
#pragma once

#include <cstdint>
#include <optional>

#include <libraft/status.hpp>
#include "kvserver/store/records.hpp"

namespace kv {

/// The input data for the status, health and metrics responses.
struct Facts {
  raft::Status status;
  raft::TransportStatus transport;
  raft::NodeIdentity identity;
  State state;
  std::uint64_t data_bytes_max = 0;  ///< The data limit that this node sets when it leads.
  std::uint64_t hits = 0;            ///< Reads on this node that found their key.
  std::uint64_t misses = 0;          ///< Reads on this node that did not find their key.
  std::uint64_t writes = 0;          ///< See Machine::writes().
  std::uint64_t watchers = 0;
  std::uint64_t watch_overflows = 0;
  /// The free space on the log's disk or the store's disk, whichever has less.
  std::optional<std::uint64_t> free_bytes{};
  raft::Duration uptime{0};
  bool draining = false;
  /// The node is replaying its log after a start, so the store's totals are still too low.
  bool is_replaying = false;
  bool is_current = false;  ///< A linearizable read has just succeeded on this node.
  bool lacks_room = false;  ///< An evictable key was recently refused for lack of space.

  /// Whether writes that add data are refused because of the data size limit (--max-data).
  bool is_full() const { return state.full != 0 || lacks_room; }
};

}  // namespace kv
