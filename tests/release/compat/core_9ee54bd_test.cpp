// Makes every public call of Core in release 9ee54bd, and so catches a change of their names, types
// or meaning.
#include "tests/release/compat/core_driver.hpp"

namespace core_9ee54bd {

using namespace core_driver;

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
