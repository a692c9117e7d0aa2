// Logs how far long work has come, such as a start with gigabytes of data.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include <libraft/types.hpp>

namespace raft::util {

class Log;

/// Writes a line every ten seconds, counted from the first report, so short work logs nothing.
/// Copies share that interval, and one thread at a time may use them. A default one is silent.
class ProgressLog {
 public:
  ProgressLog() = default;
  ProgressLog(const Log& log, std::function<Instant()> now);

  struct Step {
    std::string_view name;  ///< Such as "checking the log".
    std::uint64_t total;
    std::string_view unit;
  };

  /// Says that `done` of the step's units are done. Work that stands still gets no line.
  void report(const Step& step, std::uint64_t done) const;

 private:
  struct Shared;
  std::shared_ptr<Shared> shared_;
};

}  // namespace raft::util
