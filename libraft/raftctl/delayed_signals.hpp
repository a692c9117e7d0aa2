// Lets Ctrl-C end the copy of a backup without leaving a partial file.
#pragma once

#include <algorithm>
#include <array>
#include <csignal>

namespace raft::ctl {

/// Delays the signals that would end the process, so that it can first remove a partial file.
class DelayedSignals {
 public:
  DelayedSignals() {
    sigemptyset(&delayed_);
    for (const int signal : signals) {
      struct sigaction action {};
      ::sigaction(signal, nullptr, &action);
      if (action.sa_handler != SIG_IGN) sigaddset(&delayed_, signal);
    }
    ::sigprocmask(SIG_BLOCK, &delayed_, nullptr);
  }
  ~DelayedSignals() { ::sigprocmask(SIG_UNBLOCK, &delayed_, nullptr); }
  DelayedSignals(const DelayedSignals&) = delete;
  DelayedSignals& operator=(const DelayedSignals&) = delete;

  static bool is_pending() {
    sigset_t pending;
    ::sigpending(&pending);
    return std::ranges::any_of(signals, [&](int one) { return sigismember(&pending, one) == 1; });
  }

 private:
  static constexpr std::array signals{SIGINT, SIGTERM, SIGHUP};
  sigset_t delayed_{};
};

}  // namespace raft::ctl
