// A driver of the user's own on libraft::core of release 9ee54bd. It uses every field of Options,
// Recovered and Ready. Disk and network are values here, and time is virtual.
#pragma once

#include <catch2/catch.hpp>
#include <set>

#include "core/core.hpp"

namespace core_driver {

using namespace std::chrono_literals;
using namespace raft;
using core::Core;
using core::NoteKind;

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

  HardState hard_state{.term = {}, .vote = {}, .commit = {}, .lease_seen = {}, .erased = {}};
  SnapshotMeta base;
  std::map<Index, EntryPtr> entries;
  std::map<Index, Bytes> states{{Index{}, ""}};  ///< The snapshots.
};

/// What the Ready values of a node have reported.
struct Reports {
  void add(const core::Ready& ready) {
    for (const core::ReadGrant& grant : ready.reads) reads[grant.ticket] = grant.index;
    for (const core::LogFetch& fetch : ready.fetch) fetches.push_back(fetch);
    for (const core::Note& note : ready.notes) notes[note.kind] = note;
    for (const core::Note& note : ready.accusations) accusations.push_back(note);
    if (ready.soft_state) soft_state = *ready.soft_state;
    if (ready.handover) handover = ready.handover;
    needs_other_peers = needs_other_peers || ready.needs_other_peers;
    doubts_snapshot = doubts_snapshot || ready.doubts_snapshot;
  }

  std::map<std::uint64_t, std::optional<Index>> reads;
  std::vector<core::LogFetch> fetches;
  std::map<NoteKind, core::Note> notes;
  std::vector<core::Note> accusations;
  core::SoftState soft_state;
  std::optional<core::Handover> handover;
  bool needs_other_peers = false;
  bool doubts_snapshot = false;
};

struct Replica {
  Core* operator->() const { return core.get(); }

  std::unique_ptr<Core> core;  ///< Null while the node is down.
  Disk disk;
  Bytes state;  ///< All commands that were applied.
  std::vector<NodeId> trusted;
  Reports reports;
  std::uint64_t boots = 0;
  std::uint64_t unconfirmed = 0;  ///< The number of the last batch, while the disk is stalled.
  bool is_disk_stalled = false;
};

inline Member member(std::uint64_t id) { return {NodeId{id}, InstanceId{id, id}, "node"}; }

/// Nodes 1 to 3 are the first voters, and node 1 their first leader. Node 4 can be added.
class Cluster {
 public:
  explicit Cluster(bool is_tuned = false) : is_tuned_(is_tuned) {
    const auto founders = std::make_shared<const Membership>(
        Membership{.members = {member(1), member(2), member(3)}});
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
    run(3s);
    REQUIRE(nodes_[1]->is_leader());
  }

  Replica& operator[](std::uint64_t id) { return nodes_.at(id); }

  void start(std::uint64_t id) {
    Replica& node = nodes_[id];
    core::Options options{.id = NodeId{id},
                          .instance = member(id).instance,
                          .boot = BootNumber{++node.boots},
                          .seed = id,
                          .timing = Timing{},
                          .limits = Limits{.command_bytes_max = 100, .log_cache_bytes = 0},
                          .pre_vote = !is_tuned_,
                          .check_quorum = true,
                          .lease_reads = is_tuned_,
                          .thrifty = is_tuned_,
                          .campaign_delay = id == 1 ? 0s : 5s};
    node.core = std::make_unique<Core>(options, node.disk.recover(), now);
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
        if (node.core) node->tick(now);
      }
      settle();
    }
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

  void compact(std::uint64_t id) {
    Replica& node = nodes_[id];
    Disk& disk = node.disk;
    const Index upto = node->compaction_limit();
    REQUIRE(upto == node->applied_index());
    const Entry& last = *disk.entries.at(upto);
    disk.base = {
        .last = last.id(), .time = last.time, .membership = node->log().membership_at(upto)};
    disk.states[upto] = node.state;
    disk.entries.erase(disk.entries.begin(), disk.entries.upper_bound(upto));
    node->compacted(disk.base);
  }

  Instant now = Instant{} + 1h;
  bool has_snapshots = true;
  bool transfers_snapshots = true;

 private:
  void carry_out(Replica& node, const core::Ready& ready) {
    node.reports.add(ready);
    for (Message message : ready.send) {
      message.clock = now - Instant{};
      Replica& receiver = nodes_.at(message.to.value);
      if (receiver.core) receiver->receive(message, now);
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
      if (const auto* compare = std::get_if<Compare>(&entry->body)) {
        node.trusted.push_back(compare->trusted);
      }
      node->applied(entry->index, now);
    }
    for (const core::LogFetch& fetch : ready.fetch)
      node->fetched(fetch, node.disk.read(fetch), now);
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
    REQUIRE((wanted.term == sender->term() && wanted.session != PeerSession{}));
    if (!transfers_snapshots) return;
    const Index index = wanted.snapshot.meta.last.index;
    node.disk.states[index] = sender.disk.states.at(index);
    node->snapshot_received(wanted, true, now);
  }

  const bool is_tuned_;
  std::map<std::uint64_t, Replica> nodes_;
};

}  // namespace core_driver
