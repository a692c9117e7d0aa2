// A driver of the user's own on libraft::core of release 9ee54bd. It makes every public call of
// Core and uses every field of Options, Recovered and Ready, so it catches a change of their names,
// types or meaning. Disk and network are values here, and time is virtual.
#include <catch2/catch.hpp>
#include <set>

#include "core/core.hpp"

namespace core_9ee54bd {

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

Member member(std::uint64_t id) { return {NodeId{id}, InstanceId{id, id}, "node"}; }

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

TEST_CASE("cores elect a leader and apply its commands", "[compat]") {
  const core::Options defaults{};
  CHECK((defaults.pre_vote && defaults.check_quorum && !defaults.lease_reads && !defaults.thrifty));
  Cluster cluster(GENERATE(false, true));
  const EntryId id = cluster.execute(1, "a");
  for (const std::uint64_t number : {1U, 2U, 3U}) {
    const Replica& node = cluster[number];
    const RoleNow role = number == 1 ? RoleNow::leader : RoleNow::follower;
    CHECK(node.state == "a");
    CHECK((node->id() == NodeId{number} && node->options().seed == number));
    CHECK((node->role() == role && (node->leader_state() != nullptr) == (number == 1)));
    CHECK((node->leader() == NodeId{1} && node->leader_at_hand() == NodeId{1}));
    CHECK(node.reports.soft_state ==
          core::SoftState{.role = role, .leader = NodeId{1}, .removed = false});
    CHECK((node->term() == id.term && node->hard_state().vote == NodeId{1}));
    CHECK((node->commit() == id.index && node->handed_out() == id.index));
    CHECK((node->log().last() == id && node->log().stable() == id.index));
    CHECK((node->now() == cluster.now && node->durable_hard_state() == node.disk.hard_state));
    CHECK((node->health().state == Health::State::serving && node->health().applied == id.index));
  }
  const core::Note& note = cluster[2].reports.notes.at(NoteKind::vote_granted);
  CHECK((note.peer == NodeId{1} && note.term == id.term));
  CHECK(cluster[1].reports.notes.at(NoteKind::commit_advanced).index == id.index);
  CHECK(std::string(to_string(NoteKind::became_leader)) == "became leader");
  CHECK(cluster[2]->propose({}, cluster.now).code() == Errc::not_leader);
  CHECK(cluster[1]->propose({"", 0, Bytes(101, 'x')}, cluster.now).code() == Errc::too_large);
}

TEST_CASE("a core answers once its disk has confirmed, and recovers from that disk", "[compat]") {
  Cluster cluster;
  cluster.stop(3);
  cluster[2].is_disk_stalled = true;
  cluster.execute(1, "a");
  CHECK((cluster[1].state.empty() && cluster[2]->waits_for_disk()));
  CHECK(std::holds_alternative<AppendAccepted>(cluster[2]->claims().at(0).body));
  cluster[2].is_disk_stalled = false;
  cluster[2]->persisted(cluster[2].unconfirmed, cluster.now);
  cluster.settle();
  CHECK(cluster[1].state == "a");

  cluster.stop(1);
  CHECK((cluster[2]->has_lost_leader() && !cluster[2]->leader_at_hand()));
  cluster.start(3);
  cluster[2]->set_campaign_delay(0s);
  cluster.run(3s);
  cluster.execute(2, "b");
  cluster.start(1);
  cluster.run(1s);
  CHECK((cluster[1].state == "ab" && cluster[3].state == "ab"));
  CHECK_FALSE(cluster[1].reports.fetches.back().peer);
  const core::LogFetch& fetch = cluster[2].reports.fetches.back();
  CHECK((fetch.peer == NodeId{1} && fetch.term == cluster[2]->term()));
  CHECK(fetch.session != PeerSession{});
}

TEST_CASE("a leader grants reads after a round, or by its lease", "[compat]") {
  const bool has_lease = GENERATE(false, true);
  Cluster cluster(has_lease);
  const EntryId id = cluster.execute(1, "a");
  const std::uint64_t ticket = cluster[1]->request_read(has_lease, cluster.now).value();
  cluster.settle();
  CHECK(cluster[1].reports.reads.at(ticket) == id.index);
  CHECK(cluster[1]->lease_reads() == (has_lease ? 1U : 0U));
  CHECK((cluster[2]->promised_until() > cluster.now) == has_lease);
  CHECK(cluster[2]->request_read(false, cluster.now).code() == Errc::not_leader);

  cluster[1]->peer_has_clients(NodeId{3}, cluster.now);
  cluster[1]->propose({"", 0, "b"}, cluster.now).value();
  cluster.settle();
  cluster[1]->tell_commit(NodeId{3});
  cluster.settle();
  CHECK(cluster[3].state == "ab");
}

TEST_CASE("a leader changes members and versions, and appends its own entries", "[compat]") {
  Cluster cluster;
  CHECK((!cluster[4]->was_named() && !cluster[1]->knows(NodeId{4})));
  cluster[1].reports = {};
  MembershipChange change;
  change.add_learners.push_back(member(4));
  change.remove.push_back(NodeId{3});
  const EntryId begun = cluster[1]->change_membership(change, cluster.now).value();
  cluster.run(1s);
  CHECK(to_string(*cluster[4]->membership().membership) == "1 2 | 4 learner");
  CHECK((cluster[4]->was_named() && cluster[4]->named_by() == begun.index));
  CHECK((cluster[1]->knows(NodeId{4}) && cluster[1].reports.needs_other_peers));
  CHECK((cluster[3]->removed() && cluster[3].reports.soft_state.removed));

  CHECK(cluster[1]->raise_version(ClusterVersion{3, 2}, cluster.now));
  const Index raised = cluster[1]->log().last_index();
  cluster[1]->record_time(cluster.now);
  cluster[1]->begin_comparison(cluster.now);
  cluster[1]->begin_comparison(cluster.now, NodeId{2});
  cluster.run(1s);
  CHECK(cluster[4]->membership().membership->version == ClusterVersion{3, 2});
  CHECK(std::holds_alternative<Noop>(cluster[4].disk.entries.at(raised.next())->body));
  CHECK(cluster[4].trusted == std::vector{NodeId{}, NodeId{2}});
}

TEST_CASE("a peer behind the compacted log gets a snapshot", "[compat]") {
  Cluster cluster;
  cluster.stop(3);
  const EntryId id = cluster.execute(1, "a");
  cluster.compact(1);
  CHECK((cluster[1]->log().base().last == id && cluster[1]->log().first_index() > id.index));
  cluster.has_snapshots = false;
  cluster.start(3);
  cluster.run(200ms);
  CHECK(cluster[1].reports.doubts_snapshot);

  cluster.has_snapshots = true;
  cluster.transfers_snapshots = false;
  cluster.run(2s);
  cluster.execute(1, "b");
  CHECK(cluster[1]->compaction_holders() == std::vector{NodeId{3}});
  CHECK(cluster[1]->compaction_limit() == id.index);
  cluster.transfers_snapshots = true;
  cluster.stop(3);
  cluster.start(3);
  cluster.run(5s);
  CHECK((cluster[3].state == "ab" && cluster[3].disk.base.last == id));
}

TEST_CASE("a lost state machine is replaced while the log stays", "[compat]") {
  Cluster cluster;
  Replica& node = cluster[3];
  node->lose_machine();
  const EntryId id = cluster.execute(1, "a");
  CHECK((node->lacks_machine() && node.state.empty() && !node->health().has_machine()));
  node->replace_machine(id.index);
  CHECK((node->is_restoring() && !node->lacks_machine()));
  node.state = cluster[1].state;
  node->applied(id.index);
  cluster.execute(1, "b");
  CHECK((node.state == "ab" && !node->is_restoring()));
}

TEST_CASE("a leader hands over on request, and when its disk is full", "[compat]") {
  Cluster cluster;
  cluster[1]->avoid_as_successors({NodeId{2}});
  CHECK(cluster[1]->transfer_leadership(NodeId{}, cluster.now).value() == NodeId{3});
  CHECK(cluster[1]->propose({}, cluster.now).code() == Errc::transferring);
  cluster.run(1s);
  REQUIRE(cluster[3]->is_leader());

  for (const std::uint64_t id : {1U, 3U}) cluster[id]->disk_is_full(true, cluster.now);
  cluster.run(100ms);
  CHECK_FALSE(cluster[3]->has_space());
  cluster[1]->disk_is_full(false, cluster.now);
  cluster.run(10s);
  const core::Handover handover = cluster[3].reports.handover.value();
  CHECK((handover.why == core::Trouble::full_disk && handover.health.has_machine()));
  CHECK((cluster[handover.to.value]->is_leader() && cluster[handover.to.value]->has_space()));
}

TEST_CASE("a suspension and a slow link are no silence, and a stranger is accused", "[compat]") {
  Cluster cluster;
  Replica& node = cluster[2];
  const Instant deadline = node->election_deadline();
  const Instant contact = node->last_leader_contact();
  node->stood_still(1min);
  CHECK(node->election_deadline() == deadline + 1min);
  CHECK(node->last_leader_contact() == contact + 1min);

  const Instant later = cluster.now + 400ms;
  cluster[3]->peer_is_sending(NodeId{1}, cluster.now - Instant{}, later, later);
  CHECK(cluster[3]->last_leader_contact() > cluster.now);
  cluster[3]->reassure_leader(later);
  CHECK(std::holds_alternative<HeartbeatReply>(cluster[3]->take_ready(later).send.at(0).body));

  const Message strange{.from = NodeId{4}, .to = NodeId{1}, .term = Term{9}, .body = TimeoutNow{}};
  cluster[1]->receive(strange, cluster.now, false);
  cluster.settle();
  CHECK(cluster[1].reports.accusations.at(0).kind == NoteKind::stranger_ignored);
}

TEST_CASE("the reasons that a core gives keep their names", "[compat]") {
  using enum core::Trouble;
  CHECK(
      std::set{no_machine, full_disk, stuck_disk, stuck_machine, slow_disk, slow_machine}.size() ==
      6);
  using enum NoteKind;
  // clang-format off
  const std::set kinds{
      election_timeout, pre_campaign, campaign, became_leader, became_follower,
      stepped_down_without_quorum, stepped_down_removed, vote_granted, vote_refused_stale_log,
      vote_refused_already_voted, vote_refused_sticky, vote_refused_no_member, vote_refused_lease,
      term_adopted, stale_term_answered, log_truncated, append_gap_rejected,
      append_conflict_rejected, append_below_commit, stale_session_ignored, commit_advanced,
      commit_waits_for_own_term, membership_appended, membership_rolled_back, membership_committed,
      joint_left, learner_round, learner_promoted, departing_released, peer_probes, peer_replicates,
      peer_needs_snapshot, peer_fetches, inflight_full, proposal_refused_busy, read_round_started,
      read_round_confirmed, reads_failed, lease_extended, lease_dropped, transfer_started,
      transfer_sent, transfer_aborted, bad_disk_hands_over, snapshot_accepted,
      snapshot_below_commit, snapshot_matches_log, snapshot_installed, snapshot_failed, leader_lost,
      leader_found, removed, second_leader, stranger_ignored, leader_denied, entries_lost,
      log_contradicted};
  // clang-format on
  CHECK(kinds.size() == 57);
  CHECK(*kinds.rbegin() < count_);
}

}  // namespace core_9ee54bd
