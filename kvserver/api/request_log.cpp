#include "kvserver/api/request_log.hpp"

#include <utility>

#include "kvserver/api/call.hpp"
#include "kvserver/api/handlers.hpp"

namespace kv {
namespace {

bool deletes_all_keys(const Call& call) {
  const auto* const route = std::get_if<Unbounded>(&call.matched->cost);
  if (route == nullptr || route->handle != delete_prefix) return false;
  if (call.text("confirm") == nullptr) return false;
  const std::string* const prefix = call.text("prefix");
  return prefix == nullptr || prefix->empty();
}

std::string credentials_of(const Request& request, const Tokens* tokens) {
  if (tokens == nullptr) return {};
  if (!request.headers.authorization) return " without a token";
  const std::size_t line = tokens->line_of(*request.headers.authorization);
  return line == 0 ? " with an unknown token" : " with the token of line " + std::to_string(line);
}

}  // namespace

void RequestLog::record(const Call& call, unsigned status, const Tokens* tokens) {
  const auto line = [&](std::string_view path) {
    return std::string(to_string(call.request.method)) + " " + std::string(path) + " from " +
           std::string(call.client.address()) + credentials_of(call.request, tokens) + ": " +
           std::to_string(status);
  };
  const Route* const route = call.matched;
  const std::string_view pattern = route != nullptr ? route->path : "(no valid route)";
  if (status == 401 || status == 403 || status == 421) {
    write(refused_, line(pattern));
  } else if (route != nullptr && route->right == Right::admin) {
    write(administered_, line(printable(call.target.path)));
  } else if (route != nullptr && deletes_all_keys(call)) {
    write(administered_, line("/v1/kv (all keys)"));
  } else if (logs_all_) {
    writer_.write(raft::LogLevel::debug, "http", line(pattern));
  }
}

void RequestLog::write(Period& period, const std::string& line) {
  if (const auto known = period.repetitions.find(line); known != period.repetitions.end()) {
    ++known->second;
  } else if (period.repetitions.size() == period.lines_max) {
    ++period.others;
  } else {
    period.repetitions.emplace(line, 0);
    writer_.write(period.level, "http", period.what + " request: " + line);
  }
}

void RequestLog::end_period() {
  for (Period* const period : {&refused_, &administered_}) {
    for (const auto& [line, count] : std::exchange(period->repetitions, {})) {
      if (count == 0) continue;
      writer_.write(period->level, "http",
                    period->what + " request: " + line + " (" + std::to_string(count) + " more)");
    }
    if (const std::uint64_t others = std::exchange(period->others, 0); others != 0) {
      writer_.write(
          period->level, "http",
          std::to_string(others) + " further " + period->what + " requests are not shown");
    }
  }
}

}  // namespace kv
