// The world of one replica, worked by hand: nothing happens but what a test does.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "replica/ports.hpp"
#include "sim/disk/disk.hpp"
#include "storage/log_store.hpp"

namespace raft::test {

/// Keeps what was sent, and delivers nothing.
struct HandTransport : Transport {
  void set_peers(const PeerAddresses&) override {}
  void send(GroupId, const Message& message) override {
    if (lacks_memory) throw std::bad_alloc();
    messages.push_back(message);
  }
  void send(GroupId, const ServiceMessage& message) override { services.push_back(message); }
  void send_bulk(GroupId, const ServiceMessage& message) override { bulk.push_back(message); }
  void flush() override {}
  bool is_connected(NodeId) const override { return is_linked; }
  bool has_room(NodeId) const override { return true; }
  bool is_proven(NodeId) const override { return proves_all; }
  void disconnect(NodeId peer, const std::string&) override { disconnected.push_back(peer); }
  void introduce(const std::string&, GroupId, std::optional<ServiceBody>,
                 util::UniqueFunction<void(Result<Introduction>)>) override {}

  bool is_linked = false;  ///< With all peers.
  bool proves_all = true;
  bool lacks_memory = false;
  std::vector<NodeId> disconnected;
  std::vector<Message> messages;
  std::vector<ServiceMessage> services;
  std::vector<ServiceMessage> bulk;
};

/// Runs jobs when told to.
struct HandWorker final : replica::Worker {
  void run(util::UniqueFunction<void()> job, util::UniqueFunction<void()> done) override {
    waiting.emplace_back(std::move(job), std::move(done));
  }
  void run_one() {
    auto item = std::move(waiting.front());
    waiting.pop_front();
    is_running = true;
    item.first();
    is_running = false;
    item.second();
  }
  void run_all() {
    while (!waiting.empty()) run_one();
  }

  std::deque<std::pair<util::UniqueFunction<void()>, util::UniqueFunction<void()>>> waiting;
  bool is_running = false;  ///< A job, not its completion.
};

struct HandDriver final : replica::Driver {
  Instant now() override { return time; }
  Duration date() override { return time.time_since_epoch() + date_offset; }
  std::unique_ptr<replica::Hash> quick_hash() override { return std::move(next_hash); }
  void wake(GroupId) override {
    if (std::exchange(next_wake_throws, false)) throw std::bad_alloc();
    ++wakes;
  }
  replica::Budgets& budgets() override { return shared; }
  bool has_time_to_apply() const override { return !is_out_of_time; }
  void applied_for(Duration) override { is_out_of_time = is_out_of_time || has_time_for_one_job; }
  void leader_changed(GroupId, NodeId, Term) override {}
  void failed(GroupId, const Error& why) override { failures.push_back(why); }
  void judge_again(NodeId peer) override { judged_again.insert(peer); }
  std::optional<InstanceId> directory_of(NodeId peer) const override {
    const auto found = directories.find(peer);
    return found == directories.end() ? std::nullopt : std::optional(found->second);
  }
  bool shares_heartbeats() const override { return lets_sleep; }
  std::optional<replica::LastHeartbeat> last_heartbeat(NodeId) override {
    if (!lets_sleep && !hears_heartbeats) return std::nullopt;
    return replica::LastHeartbeat{time.time_since_epoch(), time, time};
  }

  replica::Budgets shared;
  std::unique_ptr<replica::Hash> next_hash;
  bool lets_sleep = false;
  bool hears_heartbeats = false;      ///< Of all peers. `lets_sleep` implies it.
  bool is_out_of_time = false;        ///< A non-blocking state machine's entries wait meanwhile.
  bool has_time_for_one_job = false;  ///< Each apply job sets `is_out_of_time`.
  bool next_wake_throws = false;
  Instant time{std::chrono::hours(1)};
  Duration date_offset{0};  ///< 0: the date is unset.
  int wakes = 0;
  std::map<NodeId, InstanceId> directories;  ///< Of connected peers, where a test cares.
  std::set<NodeId> judged_again;
  std::vector<Error> failures;
};

/// Runs no turns and has no connections.
struct HandProcess final : replica::HostDriver {
  Instant now() override { return time += per_look; }
  replica::Home home() const override { return {"here", "there", {}}; }
  Transport& transport() override { return reaches_nobody; }
  void wake() override { is_woken = true; }
  void opened(GroupId) override {}
  void leader_changed(GroupId, NodeId, Term) override {}
  void failed(GroupId, const Error&) override {}

  Instant time{std::chrono::hours(1)};
  Duration per_look{0};  ///< How far each call of now() advances the time.
  HandTransport reaches_nobody;
  bool is_woken = false;
};

/// Writes and confirms before the call returns, or never.
struct HandStorage final : replica::Storage {
  HandStorage(storage::KvEngine& kv, GroupId group) : engine(kv), store(kv, group) {}

  void write(const PersistWork& work, Done done) override {
    if (is_stalled) return;
    storage::KvBatch batch;
    store.stage(work, batch);
    const Written written{engine.write(batch, true), {}};
    if (is_slow || !unconfirmed.empty()) return unconfirmed.push_back(std::move(done));
    done(written);
  }
  void confirm_all() {
    for (Done& done : std::exchange(unconfirmed, {})) done({});
  }
  void compact(const SnapshotMeta& base, Done done) override {
    storage::KvBatch batch;
    store.stage_compaction(base, batch);
    done({engine.write(batch, false), {}});
  }
  Result<std::vector<EntryPtr>> read(Index first, Index last,
                                     std::size_t bytes_max) const override {
    if (unreadable) return *unreadable;
    if (has_lost_entries) return std::vector<EntryPtr>{};
    return store.read(first, last, bytes_max);
  }
  std::optional<Error> shortage() const override {
    if (!full && !disk.is_short()) return std::nullopt;
    return Error{Errc::storage_full, "no space"};
  }
  bool waits_for_space() const override { return full; }
  storage::Space space() const override { return disk; }

  storage::KvEngine& engine;
  storage::LogStore store;
  storage::Space disk;
  bool full = false;
  bool is_stalled = false;
  bool is_slow = false;  ///< Writes are confirmed by confirm_all().
  std::vector<Done> unconfirmed;
  std::optional<Error> unreadable;  ///< What reads say instead.
  bool has_lost_entries = false;    ///< Reads find nothing.
};

}  // namespace raft::test
