// The node: the parts that its groups share, and the turn of its strand.
#pragma once

#include <boost/asio/steady_timer.hpp>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <libraft/node.hpp>
#include "node/call.hpp"
#include "node/data_directory.hpp"
#include "node/folder_watch.hpp"
#include "node/group_impl.hpp"
#include "node/stall_watch.hpp"
#include "node/workers.hpp"
#include "replica/host/copy_mark.hpp"
#include "replica/host/host.hpp"
#include "storage/rocks/storage_thread.hpp"
#include "transport/tcp/tcp_transport.hpp"
#include "util/log.hpp"
#include "util/mutex.hpp"

namespace raft {

/// Runs on the strand, except for what says otherwise.
class Node::Impl final : private replica::HostDriver {
 public:
  Impl(const Executor& executor, NodeOptions options, util::Log log,
       std::unique_ptr<node::DataDirectory> directory);
  ~Impl() override;

  /// Reads what the directory says of copies and of peers, and then listens.
  Result<void> listen();
  /// Any thread: opens the group there and hands it to the strand.
  Result<Group*> start_group(GroupOptions options, node::MachinePtr machine);
  void stop_group(GroupId id, Duration grace, node::Call<> call);
  void stop(Duration grace, node::Call<> call);
  void introduce_to(const std::string& address);

  // --- for groups ---
  const node::Strand& strand() const { return strand_; }
  /// Expired once the node has stopped. Any thread.
  const node::Alive& alive() const { return alive_; }
  node::DataDirectory& directory() { return *directory_; }
  storage::StorageThread& storage_thread() { return storage_thread_; }
  node::Confirmations& confirmations() { return confirmations_; }
  node::Workers& workers() { return workers_; }
  replica::Host& host() { return host_; }
  Transport& transport() override { return transport_; }
  /// Begins the runs that start_group() has opened.
  void take_in_groups();

  // --- any thread ---
  const NodeOptions& options() const { return options_; }
  const util::Log& log() const { return log_; }
  Result<void> erase_group(GroupId id);
  Result<void> delete_group(GroupId id);
  Result<void> recover_group(GroupId lost, GroupId fresh, StateMachine& machine);
  Result<std::vector<GroupId>> stored_groups();
  bool has_calls_in_transit();
  std::vector<GroupId> running_groups() const;
  /// The stored groups that do not run. Reads no disk.
  std::vector<GroupId> stopped_groups() const;
  Group* running_group(GroupId id) const;
  Result<void> reload_tls();
  bool recognizes(unsigned char first_byte) const;
  Result<void> adopt(int descriptor);
  /// The strand on which a new call completes.
  node::Strand strand_for_call(bool has_own_executor = false) const {
    return alive_.expired() ? strand_.for_late_calls(has_own_executor) : strand_;
  }
  template <class... Args>
  node::Call<Args...> make_call(detail::Completion<Args...> done) const {
    if (!alive_.expired()) return {std::move(done), strand_};
    const bool has_own_executor = bool(
        boost::asio::get_associated_executor(done.handler, boost::asio::any_completion_executor()));
    return {std::move(done), strand_for_call(has_own_executor)};
  }
  NodeIdentity identity() const;
  TransportStatus transport_status() const;
  std::string address() const;

 private:
  /// What the node does with a group. Only an idle one can be started or erased.
  enum class Use : std::uint8_t { idle, starting, running, erasing };
  struct Slot {
    Use use = Use::idle;
    bool is_stored = false;              ///< As of the last time that the group was idle.
    std::unique_ptr<Group::Impl> group;  ///< Null before the first run.
  };
  struct Arrival {
    Group::Impl* group;
    std::unique_ptr<node::GroupRun> run;
  };
  /// A group that stops: it winds down, then its run drains, then its machine is destroyed.
  struct Ending {
    std::vector<node::Call<>> calls;
    std::unique_ptr<node::GroupRun> draining;
  };

  // --- replica::HostDriver ---
  Instant now() override;
  Duration date() override;
  std::uint64_t clock_id() override;
  std::unique_ptr<replica::Hash> quick_hash() override;
  replica::Home home() const override;
  void wake() override;
  bool stores(GroupId id) override;
  void opened(GroupId group) override;
  void leader_changed(GroupId group, NodeId leader, Term term) override;
  void failed(GroupId group, const Error& why) override;

  Result<void> reserve(GroupId id, Use use);
  void release(GroupId id, bool is_stored);
  bool is_stored(GroupId id);
  void find_stored_groups();
  void remove_once_member(Group& group, std::string path);
  std::vector<Arrival> take_arrivals();
  std::vector<Group::Impl*> all_groups();
  void close_stopping_groups();
  void drained(GroupId id);
  Result<net::KnownNames> read_known_names();
  void turn();
  void schedule_tick();
  void tick();
  void report_failure(GroupId group, const Error& why);
  void lost_folder(const Error& why);
  void finish_stopping();
  void refuse_groups();
  void publish();

  const node::Strand strand_;
  const NodeOptions options_;
  const util::Log log_;
  std::shared_ptr<const void> life_ = std::make_shared<int>();
  const node::Alive alive_{life_};  ///< Never changes, so that any thread may copy it.
  std::unique_ptr<node::DataDirectory> directory_;
  node::Workers workers_;
  node::StallWatch stall_watch_;
  node::FolderWatch folder_watch_;
  node::Confirmations confirmations_{strand_, alive_};
  storage::StorageThread storage_thread_;
  replica::Host host_;
  node::PoolWorker worker_{strand_, alive_, workers_};
  replica::CopyMark copy_mark_{directory_->files(), worker_, host_, log_};
  net::TcpTransport transport_;
  std::optional<net::TlsCredentials> first_tls_;  ///< Set by listen(), and never changed.
  std::map<GroupId, Group::Impl*> groups_;        ///< Those that the host has.
  std::map<GroupId, Ending> endings_;
  boost::asio::steady_timer timer_;
  Duration tick_every_ = std::chrono::milliseconds(10);
  bool is_ticking_ = false;
  bool turn_scheduled_ = false;
  bool is_stopped_ = false;
  bool has_lost_folder_ = false;
  bool is_completing_ = false;  ///< Callers' handlers run, which must not destroy the node.
  std::optional<node::Call<>> stopping_;  ///< Completes once the node has stopped.

  mutable util::Mutex slots_mutex_;
  bool takes_groups_ RAFT_GUARDED_BY(slots_mutex_) = true;
  std::map<GroupId, Slot> slots_ RAFT_GUARDED_BY(slots_mutex_);
  /// On their way from start_group() to the strand.
  std::vector<Arrival> arriving_ RAFT_GUARDED_BY(slots_mutex_);

  // For callers off the strand; at most a tick old.
  mutable util::Mutex published_mutex_;
  TransportStatus published_transport_ RAFT_GUARDED_BY(published_mutex_);
};

}  // namespace raft
