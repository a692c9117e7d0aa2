#include "sim/world/voice.hpp"

#include <chrono>

#include "sim/world/world.hpp"
#include "util/phrases.hpp"

namespace raft::sim {

util::Log Voice::log() {
  return {[this](LogLevel level, std::string_view, std::string_view line) { say(level, line); },
          world_.trace().prints() ? LogLevel::debug : LogLevel::info};
}

bool Voice::has_warned(std::string_view beginning) const {
  const auto found = kinds_.lower_bound(beginning);
  return found != kinds_.end() && found->first.starts_with(beginning);
}

/// Writes a log line to the trace and counts warnings. Reports a violation of V24 if a warning
/// repeats so often that it floods the log.
void Voice::say(LogLevel level, std::string_view line) {
  constexpr Duration period = std::chrono::seconds(5);
  constexpr std::uint64_t repetitions_max = 40;
  if (world_.trace().prints()) world_.trace().remark(node_, "says " + std::string(line));
  if (line.find(phrase::waits_for_fresh_snapshot) != std::string_view::npos) {
    world_.effects().reach("a peer waits for a fresh snapshot");
  }
  if (level < LogLevel::warning) return;
  ++warnings_;
  std::string kind(line);
  std::erase_if(kind, [](char c) { return c >= '0' && c <= '9'; });
  Repetitions& seen = kinds_[kind];
  if (world_.now() - seen.since > period) seen = {world_.now(), 0};
  if (++seen.count <= repetitions_max * world_.groups().size()) return;
  world_.violated({}, "V24", node_name(node_) + " floods its log with: " + std::string(line));
}

}  // namespace raft::sim
