// Ends kvctl on SIGINT, SIGTERM and SIGHUP, also when it is process 1 of a container.
#pragma once

#include <unistd.h>

#include <csignal>
#include <initializer_list>

namespace kvctl {

// Terminates the process with signal `number`. Linux does not apply default signal actions to PID
// 1, so PID 1 exits with the conventional code, 128 + `number`, instead.
inline void end_by_signal(int number) {
  if (::getpid() == 1) ::_exit(128 + number);
  std::signal(number, SIG_DFL);
  std::raise(number);
}

// Installs `handler` for the termination signals. A signal that is already ignored, for example
// under nohup, stays ignored.
inline void handle_termination(void (*handler)(int)) {
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
    if (std::signal(number, handler) == SIG_IGN) std::signal(number, SIG_IGN);
  }
}

}  // namespace kvctl
