// Handles one process's log messages: prints them in the trace, counts them and detects flooding.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include <libraft/options.hpp>
#include "util/log.hpp"

namespace raft::sim {

class World;

class Voice {
 public:
  Voice(World& world, NodeId node) : world_(world), node_(node) {}

  /// Returns a logger that writes to this Voice. The Voice must outlive the logger.
  util::Log log();
  /// Returns the number of warnings and errors.
  std::uint64_t warnings() const { return warnings_; }
  /// Whether any logged warning or error starts with `beginning`.
  bool has_warned(std::string_view beginning) const;

 private:
  struct Repetitions {
    Duration since{0};
    std::uint64_t count = 0;
  };

  void say(LogLevel level, std::string_view line);

  World& world_;
  const NodeId node_;
  std::uint64_t warnings_ = 0;
  /// Keyed by the text of a warning without its digits, so that similar lines count together.
  std::map<std::string, Repetitions, std::less<>> kinds_;
};

}  // namespace raft::sim
