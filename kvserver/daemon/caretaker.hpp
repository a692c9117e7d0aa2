// What a running node logs by itself now and then: why there is no leader, how far a snapshot has
// come, and when space is short, the cache is full, its limit changes or the certificate ends.
#pragma once

#include <boost/asio/steady_timer.hpp>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <libraft/log_writer.hpp>
#include <libraft/node.hpp>
#include "kvserver/api/request_log.hpp"
#include "kvserver/cache/cache.hpp"
#include "kvserver/http/http_counters.hpp"

namespace kv {

/// Why no leader can be seen: which nodes cannot be reached, and the reason for each. Pure.
std::string leaderless_line(const raft::TransportStatus& transport);

/// What to say about space on the disk: a line when it has become short, and one when it has not
/// been for a while. Around the limit it comes and goes, which nobody needs to read each time.
class SpaceWatch {
 public:
  enum class News { none, short_of_space, recovered };
  News look(bool is_full);

 private:
  bool told_short_ = false;
  unsigned looks_with_space_ = 0;  // In a row.
};

/// Runs on the node's executor until destroyed or stopped, where stop() is called, too.
class Caretaker {
 public:
  /// All outlive it.
  Caretaker(const Cache& cache, const HttpCounters& http, RequestLog& requests,
            const raft::LogWriter& log);

  void start();
  void stop();

 private:
  void wait();
  void look();
  void tell_leaderless(const raft::Status& status);
  void tell_silence(const raft::Status& status);
  void tell_progress(const raft::Status& status);
  void tell_space(const raft::Status& status);
  void tell_full(const State& state);
  void tell_limit(const State& state);
  void tell_certificate();

  const Cache& cache_;
  Backend& backend_;
  const HttpCounters& http_;
  RequestLog& requests_;
  const raft::LogWriter& log_;
  boost::asio::steady_timer timer_;
  std::set<raft::NodeId> silent_;
  SpaceWatch space_;
  SpaceWatch fullness_;
  std::uint64_t limit_seen_;  // At the last look,
  std::uint64_t limit_told_;  // and in the last line about it.
  std::uint64_t looks_ = 0;
  unsigned leaderless_ = 0;             // Looks in a row without a leader.
  std::uint64_t certificate_told_ = 0;  // For the last time, in seconds since 1970.
};

}  // namespace kv
