// Shows on the standard error how far a long command has come.
#pragma once

#include <unistd.h>

#include <chrono>
#include <iostream>
#include <string>
#include <utility>

namespace raft_sim {

/// A terminal shows each text in place of the one before. A file or a pipe gets whole lines: one
/// each minute, and the last text.
class ProgressLine {
 public:
  void show(std::string text) {
    unended_ = std::move(text);
    if (is_terminal_) {
      std::cerr << '\r' << unended_ << ' ' << std::flush;
    } else if (Clock::now() - ended_at_ >= std::chrono::minutes(1)) {
      end();
    }
  }

  void end() {
    if (!unended_.empty()) std::cerr << (is_terminal_ ? "" : unended_) << '\n';
    unended_.clear();
    ended_at_ = Clock::now();
  }

 private:
  using Clock = std::chrono::steady_clock;

  const bool is_terminal_ = ::isatty(STDERR_FILENO) != 0;
  std::string unended_;
  Clock::time_point ended_at_ = Clock::now();
};

}  // namespace raft_sim
