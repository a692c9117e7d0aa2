// Ends kvctl on SIGINT, SIGTERM and SIGHUP, also when it is process 1 of a container.
#pragma once

#include <unistd.h>

#include <csignal>
#include <initializer_list>

namespace kvctl {

// Linux does not apply a signal's default action to process 1. So that process exits by itself,
// with the code that a shell reports for the signal.
inline void end_by_signal(int number) {
  if (::getpid() == 1) ::_exit(128 + number);
  std::signal(number, SIG_DFL);
  std::raise(number);
}

// A signal that kvctl was started to ignore, for example by nohup, stays ignored.
inline void handle_termination(void (*handler)(int)) {
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
    if (std::signal(number, handler) == SIG_IGN) std::signal(number, SIG_IGN);
  }
}

}  // namespace kvctl
