// A driver of the user's own on libraft::core, by the last release's core.md. Disk and network are
// values here, and time is virtual.
#pragma once

#include <catch2/catch.hpp>

#include "core/core.hpp"
#include "protocol/encoding.hpp"

namespace core_driver {

using namespace std::chrono_literals;
using namespace raft;
using core::Core;

/// The last release's newest version, in the membership and on the wire.
inline constexpr std::uint32_t version = 4;

/// What survives a restart.
struct Disk {
  void write(const PersistWork& work) {
    if (work.hard_state) hard_state = *work.hard_state;
    if (work.base) {
      base = *work.base;
      entries.clear();
    }
    if (work.entries.empty()) return;
    entries.erase(entries.lower_bound(work.entries.front()->index), entries.end());
    for (const EntryPtr& entry : work.entries) entries[entry->index] = entry;
  }

  core::Recovered recover() const {
    RecoveredLog log{.hard_state = hard_state,
                     .base = base,
                     .term_runs = {},
                     .memberships = {},
                     .last = base.last.index,
                     .last_time = base.time,
                     .bytes = 0};
    for (const auto& [index, entry] : entries) {
      if (log.term_runs.empty() || log.term_runs.back().term != entry->term) {
        log.term_runs.push_back(TermRun{.first = index, .term = entry->term});
      }
      if (entry->membership() != nullptr) log.memberships.push_back({index, *entry->membership()});
      log.last = index;
      log.last_time = entry->time;
      log.bytes += size_of(*entry);
    }
    return {.log = log, .applied = base.last.index};
  }

  std::vector<EntryPtr> read(const core::LogFetch& fetch) const {
    std::vector<EntryPtr> found;
    std::size_t bytes = 0;
    for (Index at = fetch.first; at <= fetch.last && entries.contains(at); at = at.next()) {
      found.push_back(entries.at(at));
      bytes += size_of(*found.back());
      if (bytes >= fetch.bytes_max) break;
    }
    return found;
  }

  HardState hard_state;
  SnapshotMeta base;
  std::map<Index, EntryPtr> entries;
  std::map<Index, Bytes> states{{Index{}, ""}};  ///< The snapshots.
};

struct Replica {
  Core* operator->() const { return core.get(); }

  std::unique_ptr<Core> core;  ///< Null while the node is down.
  Disk disk;
  Bytes state;  ///< All commands that were applied.
  std::map<std::uint64_t, std::optional<Index>> reads;
  std::vector<core::Note> accusations;
  std::size_t fetches = 0;
  std::uint64_t boots = 0;
  std::uint64_t unconfirmed = 0;  ///< The number of the last batch, while the disk is stalled.
  bool is_disk_stalled = false;
};

inline Member member(std::uint64_t id) { return {NodeId{id}, InstanceId{id, id}, "node"}; }

/// Nodes 1 to 3 are the first voters, and node 1 their first leader. Node 4 can be added.
class Cluster {
 public:
  Cluster() {
    const auto founders = std::make_shared<Membership>();
    founders->members = {member(1), member(2), member(3)};
    founders->version = {.library = version, .machine = 1};
    for (std::uint64_t id = 1; id <= 4; ++id) {
      Disk& disk = nodes_[id].disk;
      disk.base.membership.membership = std::make_shared<const Membership>();
      if (id < 4) {
        disk.hard_state.term = Term{1};
        disk.hard_state.commit = Index{1};
        disk.entries[Index{1}] = std::make_shared<const Entry>(
            Entry{.term = Term{1}, .index = Index{1}, .time = {}, .body = founders});
      }
      start(id);
    }
    elect(1);
  }

  Replica& operator[](std::uint64_t id) { return nodes_.at(id); }

  void start(std::uint64_t id) {
    Replica& node = nodes_[id];
    core::Options options;
    options.id = NodeId{id};
    options.instance = member(id).instance;
    options.boot = BootNumber{++node.boots};
    options.seed = id;
    node.core = std::make_unique<Core>(options, node.disk.recover(), now);
    node->set_date(date(), now);
    node.state = node.disk.states.at(node.disk.base.last.index);
    for (auto& [other, peer] : nodes_) {
      if (other == id || !peer.core) continue;
      peer->peer_connected(NodeId{id}, now);
      node->peer_connected(NodeId{other}, now);
    }
  }

  void stop(std::uint64_t id) {
    nodes_[id].core.reset();
    for (auto& [other, peer] : nodes_) {
      if (peer.core) peer->peer_lost(NodeId{id}, now);
    }
  }

  void run(Duration duration) {
    for (const Instant end = now + duration; now < end;) {
      now += Timing{}.tick;
      for (auto& [id, node] : nodes_) {
        if (!node.core) continue;
        node->set_date(date(), now);
        node->tick(now);
      }
      settle();
    }
  }

  /// Waits for a leader, and lets it hand over to this node.
  void elect(std::uint64_t wanted) {
    run(3s);
    for (auto& [id, node] : nodes_) {
      if (id == wanted || !node.core || !node->is_leader()) continue;
      REQUIRE(node->transfer_leadership(NodeId{wanted}, now));
    }
    run(1s);
    REQUIRE(nodes_[wanted]->is_leader());
  }

  /// Carries out all work that needs no time.
  void settle() {
    for (bool has_worked = true; std::exchange(has_worked, false);) {
      for (auto& [id, node] : nodes_) {
        if (!node.core || !node->has_ready()) continue;
        carry_out(node, node->take_ready(now));
        has_worked = true;
      }
    }
  }

  EntryId execute(std::uint64_t leader, const Bytes& bytes) {
    const EntryId id =
        nodes_[leader]->propose(Command{.client = "", .sequence = 0, .bytes = bytes}, now).value();
    run(200ms);
    return id;
  }

  /// Requires that the node has applied its whole log.
  void compact(std::uint64_t id) {
    Replica& node = nodes_[id];
    Disk& disk = node.disk;
    const Entry& last = *disk.entries.rbegin()->second;
    const Index upto = last.index;
    disk.base = {.last = last.id(), .time = last.time, .membership = node->membership()};
    disk.states[upto] = node.state;
    disk.entries.erase(disk.entries.begin(), disk.entries.upper_bound(upto));
    node->compacted(disk.base);
  }

  Instant now = Instant{} + 1h;
  bool has_snapshots = true;

 private:
  Duration date() const { return 500'000h + (now - Instant{}); }

  void carry_out(Replica& node, const core::Ready& ready) {
    for (const core::ReadGrant& grant : ready.reads) node.reads[grant.ticket] = grant.index;
    for (const core::Note& note : ready.accusations) node.accusations.push_back(note);
    for (const Message& message : ready.send) {
      Bytes bytes;
      REQUIRE(encode(message, bytes, version) <= version);
      Replica& receiver = nodes_.at(message.to.value);
      if (receiver.core) receiver->receive(decode<Message>(bytes, version).value(), now);
    }
    if (ready.persist) {
      node.disk.write(*ready.persist);
      node.unconfirmed = ready.persist->number;
      if (!node.is_disk_stalled) node->persisted(ready.persist->number, now);
    }
    if (ready.restore) {
      node.state = node.disk.states.at(ready.restore->last.index);
      node->applied(ready.restore->last.index);
    }
    for (const EntryPtr& entry : ready.apply) {
      if (const Command* command = entry->command()) node.state += command->bytes;
      node->applied(entry->index, now);
    }
    for (const core::LogFetch& fetch : ready.fetch) {
      ++node.fetches;
      node->fetched(fetch, node.disk.read(fetch), now);
    }
    for (const core::SnapshotSend& send : ready.snapshot_to) offer(node, send);
    if (ready.snapshot_wanted) transfer(node, *ready.snapshot_wanted);
  }

  void offer(Replica& node, const core::SnapshotSend& send) const {
    REQUIRE(send.minimum <= node.disk.base.last.index);
    if (!has_snapshots) return node->snapshot_failed(send.to, now);
    node->offer_snapshot(send.to, SnapshotInfo{.meta = node.disk.base, .bytes = 1, .crc = 0}, now);
  }

  void transfer(Replica& node, const core::SnapshotWanted& wanted) {
    const Replica& sender = nodes_.at(wanted.from.value);
    const Index index = wanted.snapshot.meta.last.index;
    node.disk.states[index] = sender.disk.states.at(index);
    node->snapshot_received(wanted, true, now);
  }

  std::map<std::uint64_t, Replica> nodes_;
};

}  // namespace core_driver
