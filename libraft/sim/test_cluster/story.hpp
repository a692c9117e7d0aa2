// The last faults, failed calls and applied commands of a test, for its reports.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include <libraft/request.hpp>
#include "sim/world/world.hpp"

namespace raft::sim {

/// Collects a test's recent events for its failure report. Stops at the first violation.
class Story {
 public:
  explicit Story(World& world);

  /// Records a fault on node `id`. Pass 0 if the fault affects several nodes.
  void fault(NodeId id, const std::string& what);
  /// Records a failed call, replacing any earlier record with the same node and `kind`. This keeps
  /// a retry loop from pushing other calls out of the report.
  void failed_call(NodeId id, const std::string& kind, const std::string& what);
  /// Remembers who has sent a command, to name the sender when the command is applied.
  void sent(const Session& session, NodeId via, const std::string& caller);

  /// Lists the latest faults, failed calls and applied commands, each under a heading.
  std::string text(std::size_t lines_max) const;

 private:
  struct Line {
    Duration at;
    std::string text;
    std::string kind{};
    /// How many earlier lines of the same `kind` were dropped in favour of this one.
    std::uint64_t earlier = 0;
  };
  using Lines = std::deque<Line>;

  void add(Lines& lines, NodeId id, Line line);
  Lines commands() const;

  World& world_;
  Lines faults_;
  Lines failed_calls_;
  /// The sender of each command, keyed by CommittedEntry::session.
  std::map<std::uint64_t, std::string> senders_;
};

/// Formats `count` / 1000 with three decimals, as in "1.250".
std::string thousandths(std::int64_t count);
/// Formats a duration as in "1.250 s".
std::string seconds_of(Duration duration);
/// Formats `session` as in "session alice #3". Returns "no session" for a session that libraft
/// generated because the caller supplied none.
std::string text_of(const Session& session);

}  // namespace raft::sim
