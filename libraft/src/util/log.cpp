#include "util/log.hpp"

#include <cstddef>
#include <mutex>
#include <utility>

#include "util/printable.hpp"

namespace raft::util {
namespace {

constexpr std::size_t line_bytes_max = 2048;

}  // namespace

// Shared by all copies. The mutex lets one thread at a time call the sink.
struct Log::Shared {
  Shared(LogSink to, LogLevel from) : sink(std::move(to)), level(from) {}

  const LogSink sink;
  const LogLevel level;
  std::mutex one_at_a_time;
};

Log::Log(LogSink sink, LogLevel level) {
  if (sink) shared_ = std::make_shared<Shared>(std::move(sink), level);
}

Log Log::named(std::string component) const {
  Log log = *this;
  log.component_ = std::move(component);
  return log;
}

Log Log::prefixed(std::string prefix) const {
  Log log = *this;
  log.prefix_ = std::move(prefix);
  return log;
}

bool Log::is_on(LogLevel level) const { return shared_ != nullptr && level >= shared_->level; }

void Log::write(LogLevel level, std::string_view line) const {
  if (!is_on(level)) return;
  const std::string safe = prefix_ + printable(line, line_bytes_max);
  const std::lock_guard lock(shared_->one_at_a_time);
  try {
    shared_->sink(level, component_, safe);
  } catch (...) {
    // The line is dropped. The exception would leave a replica's turn half done.
  }
}

}  // namespace raft::util
