#include "reach.hpp"

#include <iomanip>
#include <ostream>

namespace raft_sim {
namespace {

constexpr std::uint64_t usual_operations = 500;
constexpr std::uint64_t runs_that_reach_all = 500;

/// Coverage points whose names share a prefix. Each name is `beginning` plus one of `ends`.
struct Family {
  std::string beginning;
  std::vector<std::string> ends;
};

Family steps_of_maintenance() {
  return {"maintenance: ",
          {"a change ends with conflict",
           "a change succeeds",
           "a disk is replaced",
           "a disk stays full",
           "a disk stays short",
           "a disk stays slow",
           "a disk stays stalled",
           "a group is deleted during a fault",
           "a group moves",
           "a group is erased everywhere",
           "a host is down",
           "a host is replaced",
           "a leader dies as it is elected",
           "a leader is isolated in a change",
           "a lost group is bootstrapped again",
           "a move is given up",
           "a new voter is still restoring",
           "a node cannot be dialled",
           "a node joins",
           "a node stays a learner",
           "a node stays behind",
           "a node stays cut off",
           "a node stays down",
           "a node stays healing",
           "a voter fails as a fault ends",
           "all disks stay short",
           "an old directory returns",
           "the faults end",
           "the power fails as a group ends",
           "two directories run under one id"}};
}

Family scenarios() {
  return {"scenario: ",
          {"a comparison",
           "a group restarts",
           "a node catches up",
           "a pause",
           "a priority rises",
           "a session",
           "changes",
           "disks fill",
           "links break",
           "mistakes",
           "reads",
           "streams",
           "the leader is lost",
           "the leader stops",
           "the log is followed",
           "transfers",
           "writes",
           "the leader is cut off",
           "a follower is isolated",
           "all disks stall",
           "the leader's disk fills",
           "a member contradicts another",
           "a minority hangs",
           "all machines hang",
           "the leader is slow",
           "the log rots that a follower needs",
           "a wrong state is restarted",
           "a wrong state may be copied",
           "the followers stop the group",
           "the links are slow"}};
}

/// Returns the coverage points that a full simulation campaign must reach. Each occurs in at least
/// 1 % of runs, so 500 runs rarely miss one.
std::vector<Family> listed() {
  return {
      {"",
       {"a deadline in a calm cluster",
        "a fault begins in a quiet group",
        "a peer waits for a fresh snapshot",
        "a window grows",
        "allocation fails",
        "allocation fails in a frame",
        "apply fails",
        "asleep",
        "backlog applied in several turns",
        "backup verified",
        "blocked",
        "campaigning",
        "capture fails",
        "commit fails",
        "commit without space",
        "copies a wrong state",
        "elected",
        "founded on a backup",
        "founded on a store",
        "healing",
        "hours pass",
        "is trusted",
        "joining",
        "joint",
        "log rots",
        "read of a wrong state",
        "reading a capture fails",
        "receiving",
        "replaying",
        "restore fails",
        "restore without space",
        "restoring",
        "snapshot rots",
        "state becomes unreadable",
        "state becomes wrong",
        "stopping",
        "the limit on entries grows",
        "the limit on entries grows by a percentage",
        "transferring",
        "verdict equal",
        "verdict incomplete",
        "verdict outvoted",
        "verdict split"}},
      {"await applied: ", {"failed", "ok", "stopped", "timed_out"}},
      {"await end of leadership: ", {"failed", "ok", "stopped", "timed_out"}},
      {"await leadership: ", {"failed", "ok", "stopped", "timed_out"}},
      {"await membership: ", {"failed", "ok", "stopped", "timed_out"}},
      {"backup: ", {"busy", "failed", "no_leader", "ok", "stopped", "timed_out"}},
      {"bound write: ", {"busy", "failed", "not_leader", "ok", "unknown_outcome"}},
      {"call while ",
       {"asleep", "blocked", "campaigning", "elected", "healing", "joining", "joint", "receiving",
        "replaying", "restoring", "stopping", "transferring"}},
      {"change: ",
       {"conflict", "invalid_argument", "ok", "stopped", "timed_out", "unknown_outcome"}},
      {"comparison: ", {"failed", "healing", "ok", "stopped", "timed_out", "version_too_old"}},
      {"crash while ",
       {"asleep", "blocked", "campaigning", "elected", "healing", "joining", "joint", "receiving",
        "replaying", "restoring", "stopping", "transferring"}},
      scenarios(),
      {"failure: ",
       {"corrupt", "id_taken", "machine_failed", "newer_format", "removed", "storage_failed"}},
      {"first start fails: ", {"conflict", "id_taken", "removed"}},
      {"hang while ", {"campaigning", "replaying"}},
      {"log read: ", {"compacted", "failed", "ok", "stopped", "timed_out", "version_too_old"}},
      {"new term while ",
       {"asleep", "blocked", "campaigning", "elected", "healing", "joining", "joint", "receiving",
        "replaying", "restoring", "stopping", "transferring"}},
      {"offer while ", {"joining", "joint", "receiving", "replaying", "restoring"}},
      {"read while ",
       {"asleep", "blocked", "campaigning", "elected", "joining", "joint", "receiving", "replaying",
        "restoring", "stopping", "transferring"}},
      {"read: ", {"busy", "failed", "healing", "no_leader", "ok", "stopped", "timed_out"}},
      {"snapshot: ", {"conflict", "ok"}},
      {"stale read: ", {"failed", "healing", "ok", "stopped"}},
      {"start refused: ", {"corrupt", "storage_failed", "storage_full"}},
      {"stop while ",
       {"campaigning", "elected", "healing", "joining", "joint", "replaying", "stopping"}},
      {"transfer: ", {"failed", "invalid_argument", "ok", "stopped", "timed_out"}},
      {"write: ",
       {"busy", "failed", "healing", "invalid_argument", "no_leader", "ok", "session_expired",
        "stopped", "storage_full", "timed_out", "too_large", "unknown_outcome", "version_too_old"}},
  };
}

}  // namespace

void print_reached(std::ostream& out, const raft::sim::Summary& summary) {
  out << "  runs that reached\n";
  bool is_left = true;
  for (const auto& [situation, runs] : summary.reached) {
    out << "    " << std::left << std::setw(44) << situation << std::right << std::setw(6) << runs;
    is_left = !is_left;
    if (is_left) out << '\n';
  }
  if (!is_left) out << '\n';
}

std::vector<std::string> never_reached(const raft::sim::Options& options,
                                       const raft::sim::Summary& summary) {
  if (!options.draws_nodes || options.faults != raft::sim::Options::every_fault() ||
      options.operations < usual_operations || summary.seeds < runs_that_reach_all) {
    return {};
  }
  std::vector<std::string> missed;
  std::vector<Family> families = listed();
  families.push_back(steps_of_maintenance());
  for (const Family& family : families) {
    for (const std::string& end : family.ends) {
      if (!summary.reached.contains(family.beginning + end))
        missed.push_back(family.beginning + end);
    }
  }
  return missed;
}

}  // namespace raft_sim
