// The process: puts node, store and HTTP server together, and takes them apart in order.
#pragma once

#include <string>
#include <vector>

#include "kvserver/config/options.hpp"

namespace kv {

/// How the program was called, beyond its settings.
struct Launch {
  std::vector<std::string> words;  ///< Its name and the node's flags.
  bool replaces = false;           ///< `kvserver replace`.
  bool exits_once_joined = false;  ///< With --then-exit.
};

/// Serves until a signal or a failure ends it. Returns the exit code; the reason is in the log.
int run(const Configuration& configuration, const Launch& launch);

}  // namespace kv
