#include "util/progress_log.hpp"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "util/log.hpp"

namespace raft::util {

struct ProgressLog::Shared {
  static constexpr Duration interval = std::chrono::seconds(10);

  Log log;
  std::function<Instant()> now;
  std::optional<Instant> next_line{};
  std::uint64_t done = 0;  // As of the last report.
};

ProgressLog::ProgressLog(const Log& log, std::function<Instant()> now)
    : shared_(std::make_shared<Shared>(Shared{log, std::move(now)})) {}

void ProgressLog::report(const Step& step, std::uint64_t done) const {
  if (!shared_ || std::exchange(shared_->done, done) == done || done == 0) return;
  const Instant now = shared_->now();
  if (!shared_->next_line) shared_->next_line = now + Shared::interval;
  if (now < *shared_->next_line) return;
  shared_->next_line = now + Shared::interval;
  const std::uint64_t total = std::max(step.total, done);
  RAFT_LOG(shared_->log, info,
           std::string(step.name) + ": " + std::to_string(done * 100 / total) + " % of " +
               std::to_string(total) + " " + std::string(step.unit));
}

}  // namespace raft::util
