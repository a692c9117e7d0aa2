#include "node/control/report.hpp"

#include <algorithm>
#include <chrono>
#include <set>

#include "node/control/advice.hpp"
#include "util/printable.hpp"

namespace raft::control {
namespace {

using util::shell_word;

/// A state machine counts as stalled once an entry has waited so long for it.
constexpr Duration apply_delay_max = std::chrono::seconds(1);

constexpr const char* ask_about_all_groups = "raftctl status DIRECTORY";

template <class Items>
const typename Items::value_type* find_by_id(const Items& items, NodeId id) {
  const auto found = std::ranges::find(items, id, &Items::value_type::id);
  return found == items.end() ? nullptr : &*found;
}

/// Whether the next stop of a voter could cost the majority for want of this member. Stricter than
/// MemberState::silent, since a new leader cannot tell yet whether a member runs the group.
bool cannot_be_counted_on(const MemberStatus& member) {
  const std::optional<Replication>& peer = member.replication;
  return member.state == MemberState::silent ||
         (peer && (peer->is_overdue || !peer->has_answered()));
}

class Reporter {
 public:
  Reporter(const NodeView& view, const std::string& directory, bool names_groups)
      : view_(view), directory_(shell_word(directory)), names_groups_(names_groups) {}

  Report report() && {
    const NodeIdentity& own = view_.identity;
    line("node " + to_string(own.id) + " at " + own.address +
         (own.cluster ? ", cluster " + to_string(own.cluster) : ", of no cluster yet"));
    if (view_.is_stalled) {
      own_trouble("the thread that runs Raft does not answer, so this status is OUT OF DATE",
                  "Ask again, and restart the program if this lasts",
                  "raftctl status " + directory_);
    }
    if (view_.transport.certificate) report_certificate(*view_.transport.certificate);
    for (const Status& status : view_.groups) report_group(status);
    report_stopped_groups();
    return std::move(report_);
  }

 private:
  void line(const std::string& text) { report_.text += util::printable(text, text.npos) + "\n"; }

  void trouble(const std::string& what, const std::string& remedy, const std::string& next) {
    line("  ! " + what);
    line("    " + remedy + ":");
    line("      " + next);
  }

  void own_trouble(const std::string& what, const std::string& remedy, const std::string& next) {
    if (report_.own_trouble.empty()) report_.own_trouble = what;
    trouble(what, remedy, next);
  }

  void refer(const std::string& condition, const char* recipe) {
    line("    " + condition + ", follow " + recipe + ".");
  }

  /// Returns a command for the group of `status`.
  std::string command(const Status& status, const std::string& words) const {
    return "raftctl " + words + (names_groups_ ? " --group=" + to_string(status.group) : "");
  }

  void report_certificate(const TransportStatus::Certificate& first) {
    const std::string warning = expiry_warning(first.expires_at - view_.unix_seconds);
    if (warning.empty()) return;
    const std::string owner = first.authority.empty() ? "this node" : "the CA " + first.authority;
    trouble("the certificate of " + owner + warning,
            "No new connection works after the expiry. Replace the PEM files, and run",
            "raftctl reload-tls " + directory_);
  }

  void report_group(const Status& status) {
    const std::vector<Member>& members = status.membership.membership->members;
    line("group " + to_string(status.group) + ": " +
         (status.failure ? "FAILED" : to_string(status.role)) + " in term " +
         to_string(status.term) + ", committed " + to_string(status.commit) + ", applied " +
         to_string(status.applied) +
         (members.empty() ? "" : ", version " + to_string(status.version)));
    if (status.failure) return report_failure(status);
    for (const Member& member : members) {
      line("  " + to_string(member.id) + "  " + member.address + "  " + state_of(status, member));
    }
    if (status.leader && status.leader != status.id) {
      line("  Ask node " + to_string(status.leader) + " to see how far each member lags.");
    }
    report_own_state(status);
    report_warnings(status);
    report_leadership(status);
    for (const Member& member : members) {
      if (member.id != status.id) report_peer(status, member.id);
    }
  }

  /// These change no exit code, because each start and each move leaves a group so for a moment.
  void report_stopped_groups() {
    if (view_.stopped_groups.empty()) return;
    for (const GroupId id : view_.stopped_groups) line("group " + to_string(id) + ": NOT RUNNING");
    trouble("this node stores a group that the program does not run",
            "Ask again. If this lasts, look for the cause in the program's log",
            "raftctl status " + directory_);
  }

  std::string state_of(const Status& status, const Member& member) const {
    std::string text = member.role == Role::learner ? "learner" : "voter";
    if (member.id == status.leader) text += ", leader";
    if (member.id == status.id) text += ", this node";
    const MemberStatus known = status.member(member.id);
    if (known.state == MemberState::silent) return text + ", AWAY";
    if (const std::optional<Replication>& peer = known.replication) {
      if (peer->receiving_snapshot) {
        text += ", has " + std::to_string(peer->snapshot_bytes_sent) + " of a snapshot's " +
                std::to_string(peer->snapshot_bytes_total) + " bytes";
      } else if (peer->has_answered()) {
        text += ", " + std::to_string(distance(peer->match, status.last_index)) + " entries behind";
      }
    }
    if (!known.health) return text;
    return text + ", applied " + to_string(known.health->applied) +
           (known.state == MemberState::restoring ? ", restores a snapshot" : "");
  }

  /// For a node that cannot go on with its group. It cannot know whether its copy is the last, or
  /// whether its id now names another host, so it prints no command that changes anything.
  void report_cut_off(const Status& status, const std::string& what) {
    own_trouble(what,
                "Keep this node's data, which may be the last copy. See whether the other nodes "
                "run, and ask them",
                ask_about_all_groups);
    line("    If another host has replaced this node, keep this one stopped.");
    if (status.failure) refer("If the others have a leader in each group", recipe::replace);
    refer("Only if a majority is lost for good", recipe::recover);
  }

  void report_failure(const Status& status) {
    const std::string what = Failure(*status.failure).what();
    switch (status.failure->code) {
      case Errc::removed:
        if (!names_groups_) return report_cut_off(status, what);
        own_trouble(what, "Keep the directory, which other groups use. Ask the other nodes",
                    ask_about_all_groups);
        refer("If only this group has removed the node", recipe::move_group);
        return refer("If all groups have, and no other host has replaced it", recipe::replace);
      case Errc::corrupt:
      case Errc::data_missing:
      case Errc::storage_failed:
        if (status.membership.membership->members.size() < 2) break;
        [[fallthrough]];
      case Errc::conflict:
      case Errc::timed_out:
      case Errc::id_taken:
        return report_cut_off(status, what);
      default:
        break;
    }
    own_trouble(what, "Mend that cause, restart the program, and ask again",
                command(status, "status " + directory_));
    if (status.failure->code == Errc::machine_failed) {
      refer("If every node fails", recipe::fatal_command);
    }
  }

  /// These change no exit code, because a probe must not restart the node for them.
  void report_warnings(const Status& status) {
    if (status.receiving_bytes_total != 0 ||
        status.member(status.id).state == MemberState::restoring) {
      trouble("this node catches up from a snapshot", "Stop no other node until this succeeds",
              command(status, "status " + directory_ + " --wait=10m --healthy"));
    }
    if (status.snapshot_failure) {
      trouble(std::string("this node cannot write a snapshot: ") +
                  Failure(*status.snapshot_failure).what(),
              "Mend that cause, and try again", command(status, "snapshot " + directory_));
    }
    if (!status.change_waits_for.empty()) {
      trouble(status.change_waits_for,
              "Keep all members running, and open the links between them. Ask each for its links",
              command(status, std::string("status ") + other_directory));
    }
    if (!status.version_waits_for.empty()) {
      trouble("the cluster's version is held back: " + status.version_waits_for,
              "To raise it, run the new release without hold_version on every member. Ask again",
              command(status, "status " + directory_));
    }
  }

  void report_own_state(const Status& status) {
    const std::string again = command(status, "status " + directory_);
    if (status.shortage) {
      own_trouble(Failure(*status.shortage).what(),
                  "Free some space, and the node continues by itself", "df -h " + directory_);
    }
    if (status.damage) {
      own_trouble(Failure(*status.damage).what(),
                  "The node heals by itself while a member with a sound state runs. Ask again",
                  again);
    }
    // The delay lingers after a stall has ended, so entries must also be waiting.
    const std::optional<MemberHealth> own = status.member(status.id).health;
    if (own && own->apply_delay > apply_delay_max && status.applied < status.commit) {
      const auto seconds = std::chrono::floor<std::chrono::seconds>(own->apply_delay).count();
      own_trouble("an entry has waited " + std::to_string(seconds) + " s for the state machine",
                  "Ask again, and restart the program if this lasts", again);
      refer("If every node hangs", recipe::fatal_command);
    } else if (own && own->is_slow) {
      const bool leads = status.leader == status.id;
      trouble("the disk or the state machine of this node is much slower than those of the others",
              leads ? "Let another node lead" : "Check its disk and its load, and ask again",
              leads ? command(status, "transfer " + directory_) : again);
    }
    if (status.comparison && status.comparison->verdict == StateComparison::Verdict::split) {
      own_trouble("the replicas differ, and no majority agrees",
                  "Read from each member to find one whose state is right, and name it",
                  command(status, "trust " + directory_ + " ID"));
    }
  }

  void report_leadership(const Status& status) {
    const std::string ask_others = command(status, std::string("status ") + other_directory);
    if (status.waits_to_be_added) {
      own_trouble(
          "waiting for " + status.waiting_for, "If this lasts, run this on a member",
          command(status, std::string("add ") + other_directory + " " + to_string(status.id) + " " +
                              shell_word(view_.identity.address)));
    } else if (!status.waiting_for.empty()) {
      own_trouble("waiting for " + status.waiting_for,
                  "If this lasts, see whether the other nodes run, and ask them", ask_others);
    } else if (!status.leader && std::ranges::any_of(view_.transport.peers,
                                                     &TransportStatus::Peer::is_of_other_cluster)) {
      own_trouble("there is no leader, and a member now belongs to another cluster",
                  "Keep this node's data, and ask the other nodes", ask_about_all_groups);
    } else if (!status.leader && status.voters_reached < status.voters_needed) {
      report_cut_off(status, why_no_leader(status));
    } else if (!status.leader) {
      own_trouble(why_no_leader(status), "If this lasts, ask the other nodes", ask_others);
    }
  }

  void report_peer(const Status& status, NodeId id) {
    const std::string node = "node " + to_string(id);
    const std::string ask_it = command(status, std::string("status ") + other_directory);
    const MemberStatus member = status.member(id);
    if (member.state == MemberState::silent) {
      const TransportStatus::Peer* link = find_by_id(view_.transport.peers, id);
      if (link != nullptr && link->is_of_other_cluster) {
        trouble(
            node + " belongs to a second cluster, and both may take commands: " + link->last_error,
            "Ask that node on its host", ask_about_all_groups);
        return refer("If it shows another cluster's id", recipe::second_cluster);
      }
      std::string what = node + " does not answer";
      if (link != nullptr && !link->connected) {
        what =
            node + " is not connected" + (link->last_error.empty() ? "" : ": ") + link->last_error;
      }
      // Without a leader no member can be removed.
      if (!status.leader)
        return trouble(what, "See whether it runs, and ask it on its host", ask_it);
      return trouble(what, "Start or restart it. Only if its disk or its host is lost, run",
                     command(status, "remove " + directory_ + " " + to_string(id)));
    }
    const MemberHealth health = member.health.value_or(MemberHealth{});
    const auto note = [&](bool holds, const char* what) {
      if (holds) trouble(node + what, "Ask that node on its host", ask_it);
    };
    note(health.is_short, " is short of disk space");
    note(health.is_healing, " has no usable state, and heals");
    note(health.is_slow, " has a much slower disk or state machine than the others");
    note(member.replication && member.replication->snapshot_failed,
         " needs a snapshot, whose transfer has failed");
  }

  const NodeView& view_;
  const std::string directory_;  ///< Quoted for the shell.
  const bool names_groups_;
  Report report_;
};

}  // namespace

Report report_on(const NodeView& view, const std::string& directory, bool names_groups) {
  return Reporter(view, directory, names_groups).report();
}

std::vector<std::string> health_problems(NodeView view) {
  std::erase_if(view.groups, [](const Status& status) { return status.is_removed; });
  std::set<NodeId> away;
  for (const Status& status : view.groups) {
    const Membership& membership = *status.membership.membership;
    for (const MemberStatus& member : status.members) {
      if (membership.is_voter(member.id) && cannot_be_counted_on(member)) away.insert(member.id);
    }
  }
  std::vector<std::string> problems;
  const Report report = report_on(view, other_directory, false);
  if (!report.own_trouble.empty()) problems.push_back(report.own_trouble);
  for (const NodeId id : away) problems.push_back("voter " + to_string(id) + " is away");
  return problems;
}

}  // namespace raft::control
