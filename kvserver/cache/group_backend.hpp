// The Backend implementation for a libraft group and its replicated store. While the node is still
// searching for a cluster to join, there is no group, and requests fail with `no_leader`.
#pragma once

#include <chrono>
#include <deque>
#include <memory>
#include <mutex>
#include <string>

#include "kvserver/cache/backend.hpp"

namespace kv {

class GroupBackend final : public Backend {
 public:
  /// `node` and `store` must outlive the backend.
  GroupBackend(raft::Node& node, Store& store);

  /// Call this once `group` has started. `group` must outlive the backend.
  void attach(raft::Group& group) { group_ = &group; }

  boost::asio::any_io_executor executor() const override { return executor_; }
  ThreadPool& readers() override { return readers_; }
  Position position() const override;
  std::string client_address(raft::NodeId id) const override;
  Store& store() override { return store_; }
  bool has_group() const override { return group_ != nullptr; }
  Task<raft::Applied> propose(Bytes command, raft::ProposeOptions options) override;
  boost::asio::awaitable<void> read(raft::ReadLevel level, raft::Duration deadline,
                                    Look look) override;
  boost::asio::awaitable<std::unique_ptr<raft::SnapshotReader>> back_up(
      raft::ReadLevel level, raft::Duration deadline) override;
  boost::asio::awaitable<void> rewrite_files() override;
  Task<> add_member(raft::Member member) override;
  Task<> change_membership(raft::MembershipChange change) override;
  Task<> transfer_leadership(raft::NodeId to) override;
  Task<> compare() override;
  Task<> trust(raft::NodeId trusted) override;
  raft::Status status() const override;
  raft::TransportStatus transport_status() const override;
  raft::NodeIdentity identity() const override;
  std::optional<std::uint64_t> free_bytes() const override { return node_.free_bytes(); }

 private:
  using Clock = std::chrono::steady_clock;
  struct Pending;

  boost::asio::awaitable<raft::Duration> wait_for_group(raft::Duration limit);
  Task<> wait_for_load(Clock::time_point until);
  boost::asio::awaitable<raft::Result<void>> look_elsewhere(const Look& look,
                                                            Clock::time_point until);
  std::shared_ptr<Pending> next_look();

  raft::Node& node_;
  raft::Group* group_ = nullptr;  // Null until attach().
  // Set after the first read barrier. The store then has all entries that this node knew to be
  // committed when it started, so stale reads no longer need a barrier.
  bool has_replayed_ = false;
  Store& store_;
  const boost::asio::any_io_executor executor_;

  std::mutex looks_mutex_;  // Guards `looks_` and `takes_newest_`.
  // The queued reads, oldest first. One task is posted to `readers_` for each.
  std::deque<std::shared_ptr<Pending>> looks_;
  bool takes_newest_ = false;
  ThreadPool readers_{2};
  // The cached result of position(), which supplies headers for each reply. Computing it each time
  // would copy a raft::Status of several kilobytes.
  mutable Position position_;
  mutable Clock::time_point position_taken_{};
};

}  // namespace kv
