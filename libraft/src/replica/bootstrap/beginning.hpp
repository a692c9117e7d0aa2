// Starts a group: recovers its log, founds a cluster, or joins one. Answers other nodes that found
// or join.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/options.hpp>
#include "core/core.hpp"
#include "protocol/durable.hpp"
#include "protocol/hello.hpp"
#include "protocol/limits.hpp"
#include "replica/bootstrap/founding.hpp"
#include "replica/bootstrap/member_search.hpp"
#include "replica/bootstrap/prior_state.hpp"
#include "replica/ports.hpp"
#include "replica/replica.hpp"
#include "storage/kv_engine.hpp"
#include "storage/log_store.hpp"
#include "util/log.hpp"
#include "util/log_throttle.hpp"

namespace raft::replica {

/// How long a node without a cluster listens for members that know it, before it takes part in a
/// founding: longer than they pause between two dials.
inline constexpr Duration founding_quiet = 2 * redial_pause_max;

/// Writes the cluster into the identity of a node that belongs to none yet. Errors: conflict, if it
/// belongs to another one; those of the disk.
Result<void> adopt(IdentityKeeper& keeper, ClusterId cluster);

/// Lives as long as its group. Joining is first written to the identity, so that a restart
/// continues it whatever the options say then. Used by the replica's thread only.
class Beginning {
 public:
  /// Makes a file of Group::async_backup() the first snapshot of this group. Blocks. Errors name
  /// the file.
  using TakeBackup = std::function<Result<SnapshotMeta>(const std::string& path,
                                                        const std::vector<Member>& founders)>;

  struct Ports {
    IdentityKeeper& identity;
    Transport& transport;
    Driver& driver;
    Worker& worker;
    storage::LogStore& store;
    storage::KvEngine& engine;  ///< Of the store.
    util::Log log;
    TakeBackup take_backup{};
    FounderChoice* choice = nullptr;  ///< Shared by the node's groups; null: it has only this one.
    /// Both or neither: for a machine that has data before its log has.
    StateMachine* machine = nullptr;
    storage::SnapshotFiles* files = nullptr;
    Skip skip = nullptr;
  };

  Beginning(const GroupOptions& options, Home home, const Ports& ports);

  /// The log to open the replica with. Absent: this node founds once all others have agreed; see
  /// take_founded(). Errors: invalid_argument if there is nothing and nothing was asked for, or
  /// this node is not in the list; those of recovery.
  Result<std::optional<RecoveredLog>> open();
  /// The replica is open: a node that was joining continues.
  void opened();
  /// To be called on each tick, with the core once there is one, and the nodes that are connected.
  void tick(const core::Core* core, const Directories& connected);
  /// The founder's log, once: the replica is to be opened with it.
  std::optional<RecoveredLog> take_founded() { return std::exchange(founded_, std::nullopt); }

  /// A message that came for the group; `replica` is null until there is one.
  void receive(ServiceMessage message, Replica::Reply reply, Replica* replica);
  /// A node of another cluster has dialled this one as its member, and was refused. This node asks
  /// it back. If this directory replaces a lost one, the group fails, unless it has other members
  /// by now.
  void claimed(const Hello& by);

  /// The replica could not be opened: nothing more is tried, and nodes that ask are told why.
  void failed(const Error& why) { failure_ = why; }
  /// The group has stopped: answers that are under way are dropped.
  void close() { life_.reset(); }

  const std::optional<Error>& failure() const { return failure_; }
  /// Whether this node, which has no cluster, adopts that of the caller without asking it back.
  bool follows(const Hello& caller) const;
  /// What this node waits for before it takes part in the group; empty once it does.
  std::string waiting_for() const;

 private:
  Member self() const;
  std::vector<Member> founders() const;
  Result<std::optional<RecoveredLog>> begin(RecoveredLog nothing);
  Result<void> gather(Term erased_in);
  ClusterId wanted_cluster() const;
  bool may_belong_to(ClusterId cluster) const;
  Result<void> agree_to(NodeId founder) const;
  Result<void> check_machine(const RecoveredLog& log, bool founds) const;
  Result<void> take_first_state();
  bool name_founders();
  bool may_found() const;
  Result<RecoveredLog> found(const Gathering& founders);
  template <class T>
  void write(util::UniqueFunction<Result<T>()> job, util::UniqueFunction<void(Result<T>)> done);
  Result<void> join(std::vector<std::string> seeds);
  void finish_joining_if_decided(const core::Core& core);
  void stop_asking_if_answered();
  void go_on_joining();
  void answered_joiner(const Result<Introduction>& introduction);
  void go_on_gathering();
  void answered_gathering(const Result<Introduction>& introduction);
  void check_claim(const core::Core* core);
  void answered_claim(const Introduction& introduction);
  void adopt_cluster(ClusterId cluster);
  void tell_first_trouble();
  void tell_waiting();
  void fail(const Error& error);

  Result<void> answer(const FoundingRequest& request, NodeId from, const Replica* replica);
  Result<void> answer_founder(const FoundingRequest& request, NodeId founder);
  bool awaits_first_data() const;
  Result<void> admit(const Hello& by, const Replica* replica) const;
  void take_in(ServiceMessage message, Replica::Reply reply, Replica& replica);

  template <class Answered>
  void ask(const std::string& address, std::optional<ServiceBody> request, Answered answered);

  const GroupOptions options_;
  const Home home_;
  Ports ports_;
  std::shared_ptr<const void> life_ = std::make_shared<int>();
  std::optional<Joiner> joiner_;
  std::optional<Gathering> gathering_;
  RecoveredLog founded_on_;  ///< Nothing, a backup, or the machine's own state.
  Instant no_founding_before_{};
  /// The process of the founder that this node has agreed to.
  std::optional<std::pair<InstanceId, BootNumber>> agreed_to_;
  std::optional<RecoveredLog> founded_;
  bool is_outside_ = false;       ///< Neither a founder nor a member yet.
  NodeId leader_;                 ///< As of the last tick.
  bool is_writing_ = false;       ///< A worker writes for the founding or the joining.
  std::optional<Error> failure_;  ///< The driver knows it.
  std::string held_by_;           ///< Why this founder waits although all members agree.

  std::optional<std::string> claimant_;  ///< The address of the node that called claimed().
  bool is_asking_claimant_ = false;

  MemberSearch search_;

  Instant tell_at_{};  ///< When to log next what is waited for.
  bool has_told_ = false;
  util::LogThrottle throttle_{std::chrono::seconds(10)};
};

}  // namespace raft::replica
