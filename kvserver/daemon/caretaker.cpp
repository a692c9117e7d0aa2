#include "kvserver/daemon/caretaker.hpp"

#include <chrono>
#include <iterator>

#include "kvserver/api/documents.hpp"

namespace kv {
namespace {

constexpr auto look_interval = std::chrono::seconds(1);
constexpr unsigned reminder_looks = 24 * 60 * 60;
constexpr unsigned recovery_looks = 5;
constexpr unsigned request_period_looks = 10;

}  // namespace

ProblemLog::Lines ProblemLog::update(const std::vector<diagnosis::Finding>& problems) {
  Lines lines;
  ++now_;
  for (const diagnosis::Finding& problem : problems) {
    Entry& entry = entries_.try_emplace({problem.code, problem.node}, Entry{now_}).first->second;
    entry.last_seen = now_;
    const bool is_news =
        entry.logged != problem.message || now_ - entry.logged_at >= reminder_looks;
    if (!is_news || now_ - entry.first_seen < problem.log_delay) continue;
    entry.logged = problem.message;
    entry.logged_at = now_;
    lines.warnings.push_back(problem.code + ": " + diagnosis::to_string(problem));
  }
  for (auto at = entries_.begin(); at != entries_.end();) {
    auto& [key, entry] = *at;
    // Nothing shows whether the other problems of a silent node have ended.
    const auto silence = entries_.find({"silent", key.second});
    const bool is_unknown = silence != entries_.end() && silence->second.last_seen == now_;
    if (is_unknown && !entry.logged.empty()) entry.last_seen = now_;
    const bool has_ended = now_ - entry.last_seen >= (entry.logged.empty() ? 1 : recovery_looks);
    if (has_ended && !entry.logged.empty()) lines.ends.push_back("resolved: " + entry.logged);
    at = has_ended ? entries_.erase(at) : std::next(at);
  }
  return lines;
}

Caretaker::Caretaker(const Cache& cache, const HttpCounters& http, RequestLog& requests,
                     const raft::LogWriter& log)
    : cache_(cache),
      http_(http),
      requests_(requests),
      log_(log),
      timer_(cache.backend().executor()) {}

void Caretaker::start() { wait(); }

void Caretaker::stop() {
  timer_.cancel();
  requests_.end_period();
}

void Caretaker::wait() {
  timer_.expires_after(look_interval);
  timer_.async_wait([this](boost::system::error_code cancelled) {
    if (!cancelled) look();
  });
}

void Caretaker::look() {
  const Facts facts = cache_.facts();
  tell_problems(facts);
  tell_progress(facts.status);
  if (++looks_ % request_period_looks == 0) requests_.end_period();
  wait();
}

void Caretaker::tell_problems(const Facts& facts) {
  std::vector<diagnosis::Finding> problems = problems_of(facts, http_);
  for (diagnosis::Finding& problem : problems) {
    // The cause names files, so only the log may have it.
    const bool is_own_disk = problem.code == "disk_full" && problem.node == facts.status.id.value;
    if (is_own_disk && facts.status.shortage) problem.detail = facts.status.shortage->detail;
  }
  const ProblemLog::Lines lines = problems_.update(problems);
  for (const std::string& line : lines.ends) log_.info(line);
  for (const std::string& line : lines.warnings) log_.warning(line);
}

void Caretaker::tell_progress(const raft::Status& status) {
  if (status.receiving_bytes_total == 0) return;
  const std::uint64_t percent = status.receiving_bytes * 100 / status.receiving_bytes_total;
  log_.info("receiving a snapshot: " + std::to_string(percent) + " % of " +
            std::to_string(status.receiving_bytes_total) + " bytes");
}

}  // namespace kv
