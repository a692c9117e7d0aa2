#include "sim/what_if/notes.hpp"

#include <algorithm>

namespace raft::sim::what_if {

Facts::Facts(const core::Core& core)
    : Sight(look_at(core)),
      last(core.log().last()),
      membership(core.membership()),
      is_removed(core.removed()) {
  const core::Leader* const leading = core.leader_state();
  if (leading == nullptr) return;
  transfer = leading->transfer;
  has_given_lease_up = leading->lease.is_given_up();
  for (const auto& [id, peer] : leading->peers) peers.emplace_back(id, peer.state);
}

std::optional<core::NoteKind> wrong_note(const Facts& before, const core::Core& core,
                                         const core::Ready& ready) {
  using enum core::NoteKind;
  using State = core::Progress::State;
  const Facts after(core);
  const bool leads_on = before.leads() && after.leads();
  const auto any_peer = [&](auto is_so) {
    return leads_on && std::ranges::any_of(before.peers, [&](const auto& peer) {
             const auto now = core.leader_state()->peers.find(peer.first);
             const bool is_gone = now == core.leader_state()->peers.end();
             return is_so(peer.second, is_gone ? std::nullopt : std::optional(now->second.state));
           });
  };
  const bool is_same_term = after.term == before.term;
  const bool has_voted = after.vote && (!is_same_term || after.vote != before.vote);
  const bool is_installed = ready.persist && ready.persist->base;
  const bool is_cut = !is_installed && !core.log().matches(before.last) &&
                      before.last.index >= core.log().base().last.index;
  const Index in_force = after.membership.index;
  const bool has_confirmed = leads_on && after.confirmed > before.confirmed;
  const bool has_lease = core.options().lease_reads;

  struct Rule {
    core::NoteKind note;
    bool is_due;
    bool is_exact = false;  ///< Else the note may also tell of something that leaves no trace.
  };
  const Rule rules[] = {
      {pre_campaign, after.role == RoleNow::pre_candidate && before.role != after.role},
      {campaign, has_voted && after.vote == core.id(), true},
      {vote_granted, has_voted && after.vote != core.id()},
      {became_leader, !before.leads() && after.leads()},
      {became_follower, before.leads() && !after.leads(), true},
      {leader_lost, !before.leader_lost && after.leader_lost, true},
      {leader_found,
       before.leader_lost && !after.leader_lost && after.leader && after.leader == before.leader &&
           is_same_term,
       is_same_term},
      {log_truncated, is_cut},
      {commit_advanced, after.commit > before.commit && !is_installed},
      {membership_appended, in_force != before.membership.index},
      {membership_rolled_back, is_cut && in_force < before.membership.index},
      {membership_committed, in_force > before.commit && in_force <= after.commit},
      {joint_left, leads_on && before.membership.membership->is_joint() &&
                       !after.membership.membership->is_joint()},
      {departing_released, any_peer([](State, std::optional<State> now) { return !now; }), true},
      {peer_replicates, any_peer([](State was, std::optional<State> now) {
         return was != State::replicate && now == State::replicate;
       })},
      {peer_needs_snapshot, any_peer([](State was, std::optional<State> now) {
         return was != State::snapshot && now == State::snapshot;
       })},
      {peer_fetches, std::ranges::any_of(ready.fetch, [](auto& one) { return bool(one.peer); }),
       true},
      {read_round_confirmed, has_confirmed},
      {lease_extended, has_confirmed && has_lease},
      {lease_dropped, has_lease && !before.has_given_lease_up && after.has_given_lease_up, true},
      {reads_failed, std::ranges::any_of(ready.reads, [](auto& one) { return !one.index; }), true},
      {transfer_started, !before.transfer && after.transfer && !ready.handover},
      {transfer_sent,
       after.transfer && after.transfer->sent && !(before.transfer && before.transfer->sent)},
      {transfer_aborted, leads_on && before.transfer && !after.transfer},
      {bad_disk_hands_over, ready.handover.has_value(), true},
      {snapshot_accepted, ready.snapshot_wanted.has_value(), true},
      {snapshot_installed, is_installed, true},
      {snapshot_failed, ready.doubts_snapshot, true}};
  std::uint64_t noted = 0;
  const auto bit = [](core::NoteKind kind) { return std::uint64_t{1} << static_cast<int>(kind); };
  static_assert(static_cast<int>(count_) <= 64);
  for (const core::Note& note : ready.notes) noted |= bit(note.kind);
  for (const Rule& rule : rules) {
    const bool is_noted = (noted & bit(rule.note)) != 0;
    if (is_noted != rule.is_due && (rule.is_due || rule.is_exact)) return rule.note;
  }
  return std::nullopt;
}

}  // namespace raft::sim::what_if
