// A cluster of one over the real store in memory: what the server talks to in tests.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kvserver/cache/backend.hpp"
#include "kvserver/store/command.hpp"

namespace http_test {

/// Fails with `failure` if one is set, keeps operations back while `holding`, else does as it is
/// told. The log has got as far as entry 40. The newest cluster version is in force; a case that
/// means an older one sets `state.version` before the next entry.
class FakeBackend final : public kv::Backend {
 public:
  static constexpr raft::ClusterVersion newest{raft::newest_library_version, kv::machine_version};

  explicit FakeBackend(boost::asio::io_context& context) : context_(context) { jump(40); }
  /// Over a store whose data stays as it is for reads.
  FakeBackend(boost::asio::io_context& context, std::unique_ptr<kv::Store> store)
      : context_(context), store_(std::move(store)) {}

  std::optional<raft::Errc> failure;
  std::optional<raft::Error> refusal;  ///< Of changes of the cluster only.
  std::function<void()> at_barrier;    ///< What is learned by then.
  bool holding = false;
  bool is_starting = false;       ///< There is no group yet, so stale reads wait, too.
  bool forgets_sessions = false;  ///< A request after the first of its session finds that expired.
  bool remembers_sessions = false;               ///< A repeated proposal gets the first reply.
  std::unique_ptr<raft::SnapshotReader> backup;  ///< Given once.
  kv::Position where{{1}, {1}, {7}, {40}};
  raft::Duration time{0};  ///< The log's.
  std::map<raft::NodeId, std::string> addresses{{{1}, "127.0.0.1:6000"}, {{2}, "127.0.0.1:6001"}};
  raft::Status state{.version = newest};

  // What was asked for.
  std::vector<raft::Bytes> commands;
  std::vector<raft::ProposeOptions> options;
  std::size_t barriers = 0;
  std::vector<raft::Duration> read_deadlines;
  std::vector<raft::Member> added;
  std::vector<raft::MembershipChange> changes;
  std::vector<raft::NodeId> transfers;
  std::vector<raft::NodeId> trusted;

  /// As if another client had written: the replies, from the next entry.
  kv::Replies apply(const kv::Command& command) {
    return *kv::decode_replies(apply_bytes(kv::encode(command)));
  }
  void put(const std::string& key, const std::string& value) {
    apply({{kv::Kind::put, key, value}});
  }
  /// Empty if there is no such key.
  std::string value(const std::string& key) const {
    const auto item = store_->get(key);
    return *item ? (*item)->value : std::string();
  }
  /// As a node that has got so far by a snapshot.
  void jump(std::uint64_t index);

  /// What the only session remembers.
  raft::Bytes remembered() const { return replies_.begin()->second; }

  void set_members(const std::vector<raft::NodeId>& voters);
  /// Lets the oldest operation that is held back go on.
  void release_one();
  void release_newest();
  std::size_t held() const { return held_.size(); }

  boost::asio::any_io_executor executor() const override { return context_.get_executor(); }
  kv::ThreadPool& readers() override { return readers_; }
  kv::Position position() const override { return where; }
  std::string client_address(raft::NodeId id) const override;
  kv::Store& store() override { return *store_; }
  bool has_group() const override { return !is_starting; }
  Task<raft::Applied> propose(kv::Bytes command, raft::ProposeOptions with) override;
  boost::asio::awaitable<void> read(raft::ReadLevel level, raft::Duration deadline,
                                    Look look) override;
  boost::asio::awaitable<std::unique_ptr<raft::SnapshotReader>> back_up(
      raft::ReadLevel level, raft::Duration deadline) override;
  boost::asio::awaitable<void> rewrite_files() override { return turn(); }
  Task<> add_member(raft::Member member) override;
  Task<> change_membership(raft::MembershipChange change) override;
  Task<> transfer_leadership(raft::NodeId to) override;
  Task<> compare() override { return change(); }
  Task<> trust(raft::NodeId id) override {
    trusted.push_back(id);
    return change();
  }
  raft::Status status() const override { return state; }
  raft::TransportStatus transport_status() const override { return {}; }
  raft::NodeIdentity identity() const override { return {{1}, {1, 2}, {3, 4}, {1}}; }
  std::optional<std::uint64_t> free_bytes() const override { return 1234; }

 private:
  boost::asio::awaitable<void> turn();
  Task<> change();
  kv::Bytes apply_bytes(kv::BytesView command);

  boost::asio::io_context& context_;
  std::unique_ptr<kv::Store> store_ = kv::Store::in_memory(std::size_t{1} << 20);
  std::deque<std::shared_ptr<boost::asio::steady_timer>> held_;           // They never expire.
  std::map<std::pair<raft::Bytes, std::uint64_t>, raft::Bytes> replies_;  // By session.
  kv::ThreadPool readers_{1};
};

}  // namespace http_test
