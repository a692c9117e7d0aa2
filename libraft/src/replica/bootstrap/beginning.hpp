// Starts a group: recovers its log, or waits until a bootstrap or a join makes this node a member.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "replica/bootstrap/bootstrap.hpp"
#include "replica/bootstrap/member_search.hpp"

namespace raft::replica {

/// Lives as long as its group. Joining is first written to the identity, so that a restart
/// continues it whatever the options say then. Used by the replica's thread only.
class Beginning {
 public:
  using TakeBackup = StartContext::TakeBackup;
  using Ports = StartContext::Ports;

  Beginning(const GroupOptions& options, Home home, const Ports& ports);

  /// The log to open the replica with. Absent: this node founds once all others have agreed; see
  /// take_founded(). Errors: invalid_argument if there is nothing and nothing was asked for, or
  /// this node is not in the list; those of recovery.
  Result<std::optional<RecoveredLog>> open(const util::ProgressLog& progress = {});
  /// The replica is open: a node that was joining continues.
  void opened();
  /// To be called on each tick, with the core once there is one, and the nodes that are connected.
  void tick(const core::Core* core, const Directories& connected);
  /// The founder's log, once: the replica is to be opened with it.
  std::optional<RecoveredLog> take_founded();

  /// A message that came for the group; `replica` is null until there is one.
  void receive(ServiceMessage message, Replica::Reply reply, Replica* replica);
  /// A node of another cluster has dialled this one as its member, and was refused. This node asks
  /// it back. If this directory replaces a lost one, the group fails, unless it has other members
  /// by now.
  void claimed(const Hello& by) { bootstrap_.claimed(by); }
  void dialled_by_other_version(const std::string& host) {
    bootstrap_.dialled_by_other_version(host);
  }

  /// The replica could not be opened: nothing more is tried, and nodes that ask are told why.
  void failed(const Error& why) { start_.failed(why); }
  /// The group has stopped: answers that are under way are dropped.
  void close() { start_.close(); }

  const std::optional<Error>& failure() const { return start_.failure(); }
  /// Whether this node, which has no cluster, adopts that of the caller without asking it back.
  bool follows(const Hello& caller) const;
  /// What this node waits for before it takes part in the group; empty once it does.
  std::string waiting_for() const;
  /// See Status::waits_to_be_added.
  bool waits_to_be_added() const;

 private:
  /// The node waits for the bootstrap, or for the committed entry that makes it a member.
  struct Waiting {};
  /// The node has written the group's first entry, and take_founded() has yet to fetch the log.
  using Founded = RecoveredLog;
  /// The node is a member, or was one.
  struct Started {};

  bool is_joining() const { return std::holds_alternative<Joiner>(state_); }
  bool is_outside() const { return std::holds_alternative<Waiting>(state_) || is_joining(); }
  Result<std::optional<RecoveredLog>> begin(RecoveredLog nothing);
  Result<void> join(std::vector<std::string> seeds);
  void finish_joining_if_decided(const core::Core& core);
  void stop_asking_if_answered();
  void go_on_joining();
  void answered_joiner(const Result<Introduction>& introduction);
  void adopt_cluster(ClusterId cluster);
  void tell_waiting();

  StartContext start_;
  const GroupOptions& options_ = start_.options;
  const Ports& ports_ = start_.ports;
  /// A Joiner asks to be added, and is Waiting again once the leader has agreed.
  std::variant<Waiting, Joiner, Founded, Started> state_;
  Bootstrap bootstrap_;
  MemberSearch search_;
  NodeId leader_;              ///< As of the last tick.
  Instant warn_from_ = never;  ///< Every first start waits briefly, which is no reason to warn.
};

}  // namespace raft::replica
