// Logs administrative requests and requests that were denied access, with each client's address.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include <libraft/log_writer.hpp>

namespace kv {

class Call;
class Tokens;

/// Logs requests. Each log line contains the client's address, the route, the status, and the
/// token's line number in the token file. Tokens, keys, values and queries are never logged. Use it
/// only on the service's executor.
class RequestLog {
 public:
  /// By default, logs administrative requests and requests refused with status 401, 403 or 421.
  /// With `logs_all`, also logs all other requests, at debug level. `writer` must outlive this
  /// object.
  RequestLog(const raft::LogWriter& writer, bool logs_all) : writer_(writer), logs_all_(logs_all) {}

  /// `tokens` is null if the server does not require tokens.
  void record(const Call& call, unsigned status, const Tokens* tokens);
  /// Logs how many lines the rate limit suppressed, and starts a new rate-limit period.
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
  // The two kinds of log line have separate rate limits, so that a flood of refused requests cannot
  // suppress the logging of administrative requests.
  Period refused_{raft::LogLevel::warning, "refused", 20};
  Period administered_{raft::LogLevel::info, "administrative", 100};
};

}  // namespace kv
