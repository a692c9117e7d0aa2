// A picture of a run: one lane for each node, with its roles, its short phases and its faults.
#pragma once

#include <iosfwd>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <libraft/status.hpp>
#include <libraft/types.hpp>
#include "sim/checkers/report.hpp"
#include "sim/faults/phase.hpp"

namespace raft::sim {

class Timeline {
 public:
  /// What a replica is from an instant on.
  struct Look {
    bool is_up = false;
    bool has_failed = false;
    RoleNow role = RoleNow::follower;
    Term term;  ///< Of a leader.
    Phases phases;

    bool operator==(const Look&) const = default;
  };
  struct Span {
    Duration from;
    Look look;
  };
  struct Mark {
    Duration at;
    std::string text;
  };
  struct Picture {
    std::string title;
    GroupId group;
    Duration end;
    std::optional<Violation> violation;  ///< At the end.
  };

  void saw(Duration now, NodeId node, GroupId group, const Look& look);
  /// Node 0: the whole cluster.
  void mark(Duration now, NodeId node, std::string text);
  /// A command with its reply, when the first node has applied it.
  void command(Duration now, GroupId group, std::string text);
  /// As SVG. Of a long run with a violation it shows the last seconds.
  void draw(std::ostream& out, const Picture& picture) const;

 private:
  struct Lane {
    std::map<GroupId, std::vector<Span>> spans;
    std::vector<Mark> marks;
  };

  std::map<NodeId, Lane> lanes_;
  std::map<GroupId, std::vector<Mark>> commands_;
};

}  // namespace raft::sim
