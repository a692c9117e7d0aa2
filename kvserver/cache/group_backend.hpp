// The real backend: a group of a libraft node and the store it replicates. Before there is a group,
// while the node still looks for a cluster to join, it answers that no leader is known.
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
  /// Node and store outlive it.
  GroupBackend(raft::Node& node, Store& store);

  /// From now on there is a group, which outlives this as well.
  void attach(raft::Group& group) { group_ = &group; }

  boost::asio::any_io_executor executor() const override { return executor_; }
  boost::asio::thread_pool& readers() override { return readers_; }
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
  boost::asio::awaitable<raft::Result<void>> look_elsewhere(const Look& look,
                                                            Clock::time_point until);
  std::shared_ptr<Pending> next_look();

  raft::Node& node_;
  raft::Group* group_ = nullptr;  // Null until attach().
  // A barrier has passed, so the store has all that this node knew to be committed at its start.
  // From then on stale reads need none.
  bool has_replayed_ = false;
  Store& store_;
  const boost::asio::any_io_executor executor_;

  std::mutex looks_mutex_;                      // For the next two.
  std::deque<std::shared_ptr<Pending>> looks_;  // Each has a task in `readers_`. Oldest first.
  bool takes_newest_ = false;
  boost::asio::thread_pool readers_{2};
  // A whole Status is several kilobytes: too much to copy for the four numbers in a reply's head.
  mutable Position position_;
  mutable Clock::time_point position_taken_{};
};

}  // namespace kv
