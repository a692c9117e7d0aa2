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

/// Records nothing after the first violation.
class Story {
 public:
  explicit Story(World& world);

  /// `id` is 0 if the fault concerns several nodes.
  void fault(NodeId id, const std::string& what);
  /// Replaces the node's earlier failed call of the same `kind`, so that a loop of retries does not
  /// push all else out.
  void failed_call(NodeId id, const std::string& kind, const std::string& what);
  /// Remembers who has sent a command, to name the sender when the command is applied.
  void sent(const Session& session, NodeId via, const std::string& caller);

  /// Three lists with a heading each.
  std::string text(std::size_t lines_max) const;

 private:
  struct Line {
    Duration at;
    std::string text;
    std::string kind{};
    std::uint64_t earlier = 0;  ///< The lines that this one has replaced.
  };
  using Lines = std::deque<Line>;

  void add(Lines& lines, NodeId id, Line line);
  Lines commands() const;

  World& world_;
  Lines faults_;
  Lines failed_calls_;
  std::map<std::uint64_t, std::string> senders_;  ///< By CommittedEntry::session.
};

/// "1.250"
std::string thousandths(std::int64_t count);
/// "1.250 s"
std::string seconds_of(Duration duration);
/// "session till #3", or "no session" for one that the Server has chosen itself.
std::string text_of(const Session& session);

}  // namespace raft::sim
