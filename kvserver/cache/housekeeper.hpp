// The cache's background tasks. Every node:
// - tells the eviction policy, through the Raft log, which keys clients have read;
// - frees the disk space and memory of deleted keys;
// - detects when it is cut off from the cluster.
// The leader also proposes the log entries that expire keys and set the data size limit.
#pragma once

#include <boost/asio/awaitable.hpp>
#include <cstdint>
#include <functional>
#include <string>

#include "kvserver/cache/cache.hpp"
#include "kvserver/cache/dead_space.hpp"

namespace kv {

/// Runs the cache's background tasks. Use it only on the backend's executor, and stop that executor
/// before destroying this object.
class Housekeeper {
 public:
  /// `cache` must outlive this object. `stored_bytes` is the total size of the store and snapshot
  /// files. `warn` takes a line for the log.
  Housekeeper(Cache& cache, std::uint64_t stored_bytes,
              std::function<void(const std::string&)> warn = {});

  void start();
  void stop() { has_stopped_ = true; }

 private:
  boost::asio::awaitable<void> tick();
  boost::asio::awaitable<void> propose_marks();
  boost::asio::awaitable<void> reclaim_space();
  boost::asio::awaitable<void> watch_space();
  boost::asio::awaitable<void> reclaim_memory();
  boost::asio::awaitable<void> watch_contact();
  void warn_of_excess(const State& state) const;
  bool is_short() const;
  bool needs_space(std::uint64_t live_bytes) const;
  boost::asio::awaitable<void> rest(raft::Duration pause);

  Cache& cache_;
  Backend& backend_;
  DeadSpace dead_space_;
  const std::function<void(const std::string&)> warn_;
  bool has_stopped_ = false;
};

}  // namespace kv
