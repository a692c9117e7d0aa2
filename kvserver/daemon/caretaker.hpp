// What a running node logs by itself now and then: its problems, and how far a snapshot has come.
#pragma once

#include <boost/asio/steady_timer.hpp>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <libraft/log_writer.hpp>
#include <libraft/node.hpp>
#include "kvserver/api/request_log.hpp"
#include "kvserver/cache/cache.hpp"
#include "kvserver/diagnosis/diagnosis.hpp"
#include "kvserver/http/http_counters.hpp"

namespace kv {

/// Decides what the log says of the node's problems. It reports one when it has lasted for its
/// `log_delay`, when its message changes, and once a day. It reports the end only after five
/// seconds, because a problem near its threshold comes and goes.
class ProblemLog {
 public:
  struct Lines {
    std::vector<std::string> warnings;
    std::vector<std::string> ends;
  };
  /// Call it once a second.
  Lines update(const std::vector<diagnosis::Finding>& problems);

 private:
  // The times count calls of update().
  struct Entry {
    std::uint64_t first_seen = 0;
    std::uint64_t last_seen = 0;
    std::uint64_t logged_at = 0;
    std::string logged{};  // The last message in the log. Empty: there is none.
  };
  std::map<std::pair<std::string, std::uint64_t>, Entry> entries_;  // By code and node.
  std::uint64_t now_ = 0;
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
  void tell_problems(const Facts& facts);
  void tell_progress(const raft::Status& status);

  const Cache& cache_;
  const HttpCounters& http_;
  RequestLog& requests_;
  const raft::LogWriter& log_;
  boost::asio::steady_timer timer_;
  ProblemLog problems_;
  std::uint64_t looks_ = 0;
};

}  // namespace kv
