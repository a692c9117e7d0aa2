// Logs which clients were refused and which have administered the cluster.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include <libraft/log_writer.hpp>

namespace kv {

class Call;
class Tokens;

/// A line has the client's address, the route, the status, and the token's line in its file. It has
/// no token, key, value or query. Runs on the service's executor only.
class RequestLog {
 public:
  /// `writer` must outlive this object. `logs_all` also logs all other requests, at debug level.
  RequestLog(const raft::LogWriter& writer, bool logs_all) : writer_(writer), logs_all_(logs_all) {}

  /// `tokens` is null if clients need none.
  void record(const Call& call, unsigned status, const Tokens* tokens);
  /// Logs how many lines were held back, and begins a new period.
  void end_period();

 private:
  /// Rate-limits the log. Within one period, a repeated line is written only once, and at most
  /// `lines_max` different lines are written.
  struct Period {
    raft::LogLevel level;
    std::string what;
    std::size_t lines_max;
    std::map<std::string, std::uint64_t> repetitions{};
    std::uint64_t others = 0;
  };

  void write(Period& period, const std::string& line);

  const raft::LogWriter& writer_;
  const bool logs_all_;
  // Each has its own limit, so that refusals cannot keep an administrator's request out of the log.
  Period refused_{raft::LogLevel::warning, "refused", 20};
  Period administered_{raft::LogLevel::info, "administrative", 100};
};

}  // namespace kv
