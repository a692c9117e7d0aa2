// The state shared by the code that bootstraps a group, joins one, or admits a node to one.
#pragma once

#include <functional>
#include <memory>

#include "replica/bootstrap/founding.hpp"
#include "replica/bootstrap/prior_state.hpp"
#include "replica/replica.hpp"
#include "storage/log_store.hpp"

namespace raft::replica {

inline constexpr Duration wait_log_interval = std::chrono::seconds(10);

/// Stores the cluster id in the identity of a node that has none yet. Fails with `conflict` if the
/// node belongs to another cluster, or with the disk's error.
Result<void> adopt(IdentityKeeper& keeper, ClusterId cluster);
Error belongs_to(ClusterId own, ClusterId other);

class StartContext {
 public:
  /// Turns a backup file into the group's first snapshot. It blocks, and its errors name the file.
  using TakeBackup = std::function<Result<SnapshotMeta>(const std::string& path,
                                                        const std::vector<Member>& founders)>;

  struct Ports {
    IdentityKeeper& identity;
    Transport& transport;
    Driver& driver;
    Worker& worker;
    storage::LogStore& store;
    storage::KvEngine& engine;  ///< The key-value engine that `store` writes to.
    util::Log log;
    TakeBackup take_backup{};
    /// Makes all groups of this node accept the same bootstrapping node, so that they form one
    /// cluster. Null if the node has only one group.
    FounderChoice* choice = nullptr;
    /// Set both `machine` and `files`, or neither. They are needed if the state machine has data
    /// while the log is empty.
    StateMachine* machine = nullptr;
    storage::SnapshotFiles* files = nullptr;
    Skip skip = nullptr;
  };

  StartContext(GroupOptions group, Home node, Ports with)
      : options(std::move(group)), home(std::move(node)), ports(std::move(with)) {}

  std::shared_ptr<const storage::Identity> identity() const { return ports.identity.identity(); }
  Instant now() const { return ports.driver.now(); }
  Member self() const {
    const auto own = identity();
    return {own->node, own->instance, home.address, Role::voter, false, options.attributes};
  }
  /// Whether this node already has a cluster id and is joining this group. It must then not
  /// bootstrap, or it would create a second cluster with the same id.
  bool is_joining_known_cluster() const {
    const auto own = identity();
    return own->cluster && own->joining.contains(options.group);
  }
  Result<void> check_machine(const RecoveredLog& log, bool founds) const {
    if (ports.machine == nullptr) return {};
    return check_prior_state(*ports.machine, log, options.founding, founds);
  }

  /// Sends a request to `address` over a new connection. After close(), `answered` is not called.
  void ask(const std::string& address, std::optional<ServiceBody> request,
           util::UniqueFunction<void(const Result<Introduction>&)> answered) const;
  void respond(Reply& reply, NodeId to, RequestId id, const Result<void>& result,
               ServiceReply answer = {}) const;

  /// Runs `job` on a worker thread, and then calls `done` with the result. Using a worker keeps the
  /// disk I/O from blocking other groups.
  template <class T>
  void write(util::UniqueFunction<Result<T>()> job, util::UniqueFunction<void(Result<T>)> done) {
    is_writing_ = true;
    const auto result = std::make_shared<std::optional<Result<T>>>();
    ports.worker.run([result, job = std::move(job)]() mutable { *result = job(); },
                     [this, result, done = std::move(done)]() mutable {
                       is_writing_ = false;
                       if (!failure_) done(std::move(**result));
                     });
  }
  bool is_writing() const { return is_writing_; }

  /// Records the first failure, and reports it to the driver.
  void fail(const Error& error) {
    if (failure_) return;
    failure_ = error;
    ports.driver.failed(options.group, error);
  }
  /// Records a failure that has already been reported to the driver.
  void failed(const Error& why) { failure_ = why; }
  const std::optional<Error>& failure() const { return failure_; }
  void close() { life_.reset(); }
  std::weak_ptr<const void> lifetime() const { return life_; }
  /// Called when a bootstrap or join has to wait. The first call makes the node log the reason at
  /// the next tick. After that, the reason is logged only every `wait_log_interval`.
  void log_first_trouble() {
    if (!std::exchange(has_logged_trouble_, true)) log_wait_at = now();
  }

  const GroupOptions options;
  const Home home;
  const Ports ports;
  Instant log_wait_at{};  ///< When the node next logs what it is waiting for.

 private:
  std::shared_ptr<const void> life_ = std::make_shared<int>();
  std::optional<Error> failure_;
  bool is_writing_ = false;
  bool has_logged_trouble_ = false;
};

}  // namespace raft::replica
