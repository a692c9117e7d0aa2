// Draws a simulation run as a timeline. Each node has a lane that shows its Raft roles, its faults,
// and phases such as campaigning or receiving a snapshot.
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
  /// The state of a replica during one Span.
  struct Look {
    bool is_up = false;
    bool has_failed = false;
    RoleNow role = RoleNow::follower;
    Term term;  ///< Set only for a leader.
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
    std::optional<Violation> violation;  ///< The violation that ended the run, if any.
  };

  void saw(Duration now, NodeId node, GroupId group, const Look& look);
  /// Adds a labelled event to a node's lane. Node 0 stands for the whole cluster.
  void mark(Duration now, NodeId node, std::string text);
  /// Records a command and its reply. Called the first time that any node applies the command.
  void command(Duration now, GroupId group, std::string text);
  /// Writes the picture as SVG. If the run has a violation, only its last seconds are shown.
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
