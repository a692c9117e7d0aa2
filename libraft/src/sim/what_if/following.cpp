// What a core does once a member leads the next term.
#include <algorithm>
#include <chrono>
#include <memory>

#include "core/quorum.hpp"
#include "sim/what_if/what_if.hpp"

namespace raft::sim::what_if {
namespace {

using core::Core;
using core::NoteKind;

constexpr LeaderMark new_session{PeerSession{7}, ReadRound{3}, Index{}};
/// The longest that a node waits which has a reason to hurry.
constexpr Duration hurry_max = std::chrono::milliseconds(60);

EntryPtr entry_at(const Copy& copy, Term term, Index index, EntryBody body = Noop{}) {
  return std::make_shared<const Entry>(
      Entry{term, index, copy->log().last_time(), std::move(body)});
}

SnapshotOffer offer_of(const Copy& copy, EntryId last) {
  const LogTime later{copy->log().last_time().since_founding + copy.timeout()};
  return {new_session, {{last, later, copy->membership()}}};
}

bool is_elector(const Copy& copy) {
  return copy.members().is_voter(copy->id()) && !copy->removed() && !copy->is_restoring() &&
         copy.members().names(copy->id(), copy->options().instance);
}

bool needs_no_vote(const Copy& copy) {
  return core::has_quorum(copy.members(), [&](NodeId id) { return id == copy->id(); });
}

bool asks_for_votes(const Copy& copy) { return copy->role() != RoleNow::follower; }

Copy& time_out(Copy& copy) {
  return copy.wait_until(std::max(copy->election_deadline(), copy->promised_until())).tick();
}

void takes_entries(Copy copy) {
  const NodeId leader = copy->leader();
  const Term term = copy->term();
  const Term next = term.next();
  const EntryId last = copy->log().last();
  const LoggedMembership members = copy->membership();
  const EntryId first{term, last.index.next()};
  const EntryId second{term, first.index.next()};
  const auto accepts = [leader](const Copy& asked, Index match) {
    const auto* const reply = asked.sent<AppendAccepted>(leader);
    return reply != nullptr && reply->match == match && asked->log().stable() >= match;
  };
  const auto rejects = [leader](const Copy& asked, Index index, EntryId hint, NoteKind why) {
    const auto* const reply = asked.sent<AppendRejected>(leader);
    return reply != nullptr && reply->rejected == index && reply->hint == hint && asked.noted(why);
  };
  copy.receive(leader, term, AppendRequest{new_session, second, {}});
  copy.expect(rejects(copy, second.index, last, NoteKind::append_gap_rejected), "accept a gap");
  const AppendRequest append{
      new_session,
      last,
      {entry_at(copy, term, first.index), entry_at(copy, term, second.index, members.membership)}};
  copy.receive(leader, term, append);
  copy.expect(accepts(copy, second.index) && copy.out().needs_other_peers, "not take entries");
  copy.receive(leader, term, append);
  copy.expect(accepts(copy, second.index) && !copy.out().persist, "write entries twice");

  Copy other = copy;
  other.receive(leader, next, AppendRequest{new_session, {last.term, second.index}, {}});
  other.expect(rejects(other, second.index, last, NoteKind::append_conflict_rejected),
               "not skip a term that conflicts");
  other.receive(leader, next,
                AppendRequest{new_session, last, {entry_at(copy, next, first.index)}});
  other.expect(accepts(other, first.index) && other->log().last_index() == first.index &&
                   other->membership().index == members.index && other.out().needs_other_peers,
               "keep entries that conflict");

  copy.receive(leader, term, offer_of(copy, second));
  copy.expect(accepts(copy, second.index) && copy->commit() == second.index &&
                  copy.noted(NoteKind::snapshot_matches_log) && copy.out().needs_other_peers,
              "fetch a snapshot of entries that it has");
  copy.receive(leader, term, offer_of(copy, first));
  copy.expect(accepts(copy, second.index) && copy.noted(NoteKind::snapshot_below_commit),
              "fetch a snapshot of committed entries");
  copy.receive(leader, term, AppendRequest{new_session, last, {append.entries.front()}});
  copy.expect(accepts(copy, second.index) && copy.noted(NoteKind::append_below_commit),
              "stumble over committed entries");

  const MessageBody contradictions[] = {
      AppendRequest{new_session, {next, second.index}, {}},
      AppendRequest{new_session, last, {entry_at(copy, next, first.index)}},
      offer_of(copy, {next, first.index})};
  for (const MessageBody& contradiction : contradictions) {
    other = copy;
    other.receive(leader, next, contradiction);
    other.expect(rejects(other, Index{}, second, NoteKind::leader_denied) &&
                     other.sent<AppendAccepted>(leader) == nullptr,
                 "not deny a leader that lacks a committed entry");
    other.receive(leader, next, contradiction);
    other.expect(other.accuses(NoteKind::log_contradicted) && other.out().send.empty(),
                 "let a denied leader go on");
  }
}

void takes_snapshot(Copy copy) {
  const NodeId leader = copy->leader();
  const EntryId last{copy->term(), copy->log().last_index().next()};
  const auto is_wanted = [&] {
    copy.receive(leader, copy->term(), offer_of(copy, last));
    copy.expect(copy.sent<HeartbeatReply>(leader) != nullptr, "not answer an offer");
    return copy.out().snapshot_wanted;
  };
  const core::SnapshotWanted wanted = is_wanted().value_or(core::SnapshotWanted{});
  copy.expect(wanted.from == leader && !is_wanted(), "not fetch a snapshot exactly once");
  const auto ends = [&wanted](Copy& fetching, bool is_complete) {
    fetching.take(
        [&](Core& core, Instant now) { core.snapshot_received(wanted, is_complete, now); });
  };
  ends(copy, false);
  copy.expect(copy.sent<SnapshotDeclined>(leader) != nullptr && !copy.out().restore && is_wanted(),
              "not report a failed transfer");

  Copy late = copy;
  late.receive(
      leader, copy->term(),
      AppendRequest{new_session, copy->log().last(), {entry_at(copy, last.term, last.index)}});
  ends(late, true);
  late.expect(!late.out().restore && late->commit() == last.index,
              "replace a log that has caught up");
  late = copy;
  if (!needs_no_vote(late)) ends(time_out(late), true);
  late.expect(needs_no_vote(late) || (late.out().restore && !asks_for_votes(late) &&
                                      late.sent<AppendAccepted>(leader) == nullptr),
              "mishandle the snapshot of a former leader");
  ends(copy, true);
  copy.expect(copy.out().restore && copy->log().last() == last && copy.out().needs_other_peers &&
                  copy.sent<AppendAccepted>(leader) != nullptr,
              "not install a snapshot");
  copy.expect(copy->log().last_time() == wanted.snapshot.meta.time, "lose the time of a snapshot");
  for (const Index restored : {last.index.prev(), last.index}) {
    copy.take([&](Core& core, Instant now) { core.applied(restored, now); });
    copy.expect(copy->is_restoring() == (restored < last.index), "misjudge the end of a restore");
  }
}

void knows_one_leader(Copy copy) {
  const NodeId leader = copy->leader();
  const NodeId rival = copy.others().back();
  if (rival == leader) return;
  const MessageBody claims[] = {Heartbeat{new_session}, AppendRequest{new_session, {}, {}},
                                offer_of(copy, {})};
  for (const MessageBody& claim : claims) {
    copy.receive(rival, copy->term(), claim);
    copy.expect(copy.accuses(NoteKind::second_leader) && copy.out().send.empty() &&
                    copy->leader() == leader,
                "follow two leaders in one term");
  }
  copy.expect(copy.receive(rival, copy->term(), TimeoutNow{}).is_silent(), "obey a follower");
  copy.take([&](Core& core, Instant now) { core.peer_lost(rival, now); });
  copy.expect(copy->leader_at_hand() == leader, "miss the wrong peer");
}

void bears_slow_link(Copy copy) {
  const NodeId leader = copy->leader();
  Duration clock = copy.at().time_since_epoch();
  const Duration timer = copy->election_deadline() - copy.at();
  const auto arrives = [&](Core& core, Instant now) {
    core.peer_is_sending(leader, clock, now, now);
  };
  const auto is_heard = [&](Copy& waiting) {
    waiting.wait(3 * copy.heartbeat()).take(arrives);
    return waiting->last_leader_contact() == waiting.at();
  };
  const auto changes = [&copy](const Copy::Input& input) { return Copy(copy).take(input); };
  Copy other = changes([&](Core& core, Instant now) { core.peer_connected(leader, now); });
  other.expect(!is_heard(other) && other.is_silent(), "trust the clock of an earlier connection");
  other = changes([&](Core& core, Instant now) { core.peer_lost(leader, now); });
  other.expect(!is_heard(other) && other.take(&Core::reassure_leader).is_silent(),
               "hear a leader that is lost");

  copy.expect(is_heard(copy) && copy->election_deadline() == copy.at() + timer &&
                  copy.sent<HeartbeatReply>(leader) != nullptr,
              "take a slow link for a dead leader");
  copy.expect(copy.take(&Core::reassure_leader).is_silent(), "flood its leader");
  copy.take([&](Core& core, Instant now) {
    core.stood_still(copy.timeout());
    core.reassure_leader(now);
  });
  clock += copy.timeout();
  copy.expect(is_heard(copy.wait(copy.timeout())), "take its own pause for a silent leader");
}

/// All voters give the same answer. Each must have been asked.
template <class Request, class Reply>
void poll(Copy& copy, const Reply& reply) {
  const std::vector<NodeId> voters = copy.other_voters();
  for (const NodeId id : copy.others()) {
    const auto* const request = copy.sent<Request>(id);
    copy.expect(request != nullptr ? request->voter == copy.members().find(id)->instance &&
                                         copy.members().is_voter(id)
                                   : !copy.members().is_voter(id),
                "not ask exactly the voters");
  }
  const RoleNow role = copy->role();
  for (const NodeId id : voters) {
    if (copy->role() == role) copy.receive(id, copy->term(), reply);
  }
}

void campaigns(Copy copy) {
  const NodeId leader = copy->leader();
  const Term next = copy->term().next();
  Copy asked = copy;
  const auto* const forced = asked.receive(leader, copy->term(), TimeoutNow{})
                                 .sent<VoteRequest>(copy.other_voters().front());
  asked.expect(forced != nullptr && forced->forced, "not take over when it is asked");

  time_out(copy);
  copy.expect(copy.noted(NoteKind::election_timeout) && !copy->leader(), "wait for a dead leader");
  if (copy->options().pre_vote) {
    Copy refused = copy;
    poll<PreVoteRequest>(refused, PreVoteReply{next, false});
    refused.expect(!asks_for_votes(refused) && refused->term() < next, "ignore refused pre-votes");
    refused = copy;
    poll<PreVoteRequest>(refused, PreVoteReply{next.next(), true});
    refused.expect(refused->term() < next, "count pre-votes for another term");
    poll<PreVoteRequest>(copy, PreVoteReply{next, true});
  }
  Copy refused = copy;
  poll<VoteRequest>(refused, VoteReply{false});
  refused.expect(!asks_for_votes(refused), "ignore refused votes");
  poll<VoteRequest>(copy, VoteReply{true});
  copy.expect(copy->is_leader() && copy->term() == next, "not win with all votes");
}

/// A node that is unfit or reluctant to lead campaigns only if its log is needed.
void holds_back(const Copy& copy) {
  const NodeId rival = copy.other_voters().front();
  const Copy::Input reasons[] = {[](Core& core, Instant now) {
                                   core.lose_machine();
                                   core.tick(now);
                                 },
                                 [&](Core& core, Instant now) {
                                   core.set_campaign_delay(5 * copy.timeout());
                                   core.tick(now);
                                 }};
  for (const Copy::Input& reason : reasons) {
    Copy unfit = copy;
    time_out(unfit.take(reason));
    unfit.expect(!asks_for_votes(unfit) && !unfit->leader(), "campaign before others can");
    Copy last_resort = unfit;
    time_out(last_resort.wait(10 * copy.timeout()));
    last_resort.expect(asks_for_votes(last_resort), "leave the group without a leader");
    unfit.receive(rival, copy->term(),
                  PreVoteRequest{copy->term().next(), {}, copy->options().instance});
    unfit.wait(hurry_max).tick();
    unfit.expect(asks_for_votes(unfit), "hold back a log that is needed");
  }
}

void misses_leader(Copy copy) {
  const NodeId leader = copy->leader();
  const Term term = copy->term();
  const auto breaks = [leader](Core& core, Instant now) { core.peer_lost(leader, now); };
  Copy bound = copy;
  LeaderMark lease = new_session;
  lease.lease_asked = 4 * copy.timeout();
  bound.receive(leader, term, Heartbeat{lease}).take(breaks).wait(2 * copy.timeout()).tick();
  bound.expect(!asks_for_votes(bound) && bound->election_deadline() == bound->promised_until(),
               "campaign against a lease");

  copy.wait_until(copy->promised_until())
      .receive(leader, term, Heartbeat{new_session})
      .take(breaks);
  for (int attempt = 0; attempt < 2; ++attempt) {
    copy.wait(hurry_max).tick();
    copy.expect(copy.noted(NoteKind::pre_campaign) && copy->term() == term,
                "not ask for pre-votes soon after its leader's connection has broken");
  }
  copy.receive(leader, term, Heartbeat{new_session});
  copy.expect(copy->leader_at_hand() == leader && !asks_for_votes(copy) &&
                  copy->election_deadline() >= copy.at() + copy.timeout(),
              "not return to a leader that is back");
}

void asks_whether_removed(Copy copy) {
  if (copy->membership().index > copy->commit()) return;
  const bool is_in_doubt = copy->was_named() && !copy->removed();
  time_out(copy);
  for (const NodeId id : copy.others()) {
    copy.expect((copy.sent<PreVoteRequest>(id) != nullptr) == is_in_doubt && !copy->leader() &&
                    !asks_for_votes(copy),
                "misbehave as a learner without a leader");
  }
}

}  // namespace

void follows(Copy copy) {
  const NodeId leader = copy.others().front();
  copy.take([](Core& core, Instant now) {
    core.set_campaign_delay({});
    core.disk_is_full(true, now);
  });
  copy.receive(leader, copy->term().next(), Heartbeat{new_session});
  const auto* const reply = copy.sent<HeartbeatReply>(leader);
  const bool is_true = reply != nullptr && reply->mark.session == new_session.session &&
                       reply->mark.round == new_session.round && reply->mark.is_full &&
                       reply->mark.commit == copy->commit() &&
                       reply->mark.health.has_machine() != copy->is_restoring();
  copy.expect(is_true && copy->leader_at_hand() == leader, "not follow a new leader");
  takes_entries(copy);
  takes_snapshot(copy);
  knows_one_leader(copy);
  bears_slow_link(copy);
  if (!copy.members().is_voter(copy->id())) asks_whether_removed(copy);
  if (!is_elector(copy) || needs_no_vote(copy)) return;
  campaigns(copy);
  holds_back(copy);
  misses_leader(copy);
}

}  // namespace raft::sim::what_if
