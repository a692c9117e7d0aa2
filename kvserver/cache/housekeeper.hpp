// What a node does for the cache without a client: it proposes which keys were read here and, as
// the leader, the entries that let keys expire and put its limit in force; it frees the disk
// space of deleted keys; and it notices when the node is cut off.
#pragma once

#include <algorithm>
#include <boost/asio/awaitable.hpp>
#include <cstdint>

#include "kvserver/cache/cache.hpp"

namespace kv {

/// Says when most of the data on a disk is dead, from the size of the live data once a second.
class DeadSpace {
 public:
  /// `stored`: what the files hold at the start.
  explicit DeadSpace(std::uint64_t stored) : peak_(stored) {}

  /// The data has had this size at some time since the last look.
  void note_peak(std::uint64_t bytes) { peak_ = std::max(peak_, bytes); }
  /// True: rewrite the files now. On a disk that `is_short`, any dead space is worth it.
  bool look(std::uint64_t bytes, bool is_short = false);

 private:
  std::uint64_t peak_;  // Since the files were last rewritten.
  std::uint64_t last_ = 0;
  unsigned looks_dead_ = 0;  // In a row.
  bool was_short_ = false;
};

/// Used on the backend's executor only, which runs no handler after this is destroyed.
class Housekeeper {
 public:
  /// The cache outlives it. `stored_bytes`: the size of the store's and the snapshots' files.
  Housekeeper(Cache& cache, std::uint64_t stored_bytes);

  void start();
  void stop() { has_stopped_ = true; }

 private:
  boost::asio::awaitable<void> tick();
  boost::asio::awaitable<void> propose_marks();
  boost::asio::awaitable<void> reclaim_space();
  boost::asio::awaitable<void> watch_contact();
  bool needs_space(std::uint64_t live_bytes) const;
  boost::asio::awaitable<void> rest(raft::Duration pause);

  Cache& cache_;
  Backend& backend_;
  DeadSpace dead_space_;
  bool has_stopped_ = false;
};

}  // namespace kv
