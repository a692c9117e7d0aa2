// What a core does in every role.
#include <algorithm>

#include "sim/what_if/what_if.hpp"

namespace raft::sim::what_if {
namespace {

using core::Core;
using core::NoteKind;

template <class T>
std::optional<Errc> error_of(const Result<T>& result) {
  return result ? std::nullopt : std::optional(result.code());
}

/// No log is newer.
EntryId newest_log(const Copy& copy) { return {copy->term(), Index{std::uint64_t{1} << 60}}; }

bool has_live_leader(const Copy& copy, Instant at) {
  return copy->is_leader() || at - copy->last_leader_contact() < copy.timeout();
}

}  // namespace

void refuses_calls(Copy copy) {
  const core::Leader* const leader = copy->leader_state();
  std::optional<Errc> of_write;
  if (leader == nullptr) of_write = Errc::not_leader;
  if (leader != nullptr && leader->transfer) of_write = Errc::transferring;
  std::optional<Errc> of_change = of_write;
  if (!of_change && copy->commit() < leader->term_start) of_change = Errc::transferring;
  if (!of_change && (copy->membership().index > copy->commit() || copy.members().is_joint())) {
    of_change = Errc::conflict;
  }
  const auto call = [&copy](const char* what, auto is_right) {
    copy.take([&](Core& core, Instant now) { copy.expect(is_right(core, now), what); });
    copy.expect(copy.is_silent(), what);
  };
  call("misjudge an empty change", [&](Core& core, Instant now) {
    return error_of(core.change_membership({}, now)) == of_change;
  });
  if (of_change) {
    call("raise the version beside a change", [&](Core& core, Instant now) {
      return !core.raise_version(core.membership().membership->version, now);
    });
  }
  if (of_write) {
    call("accept a command",
         [&](Core& core, Instant now) { return error_of(core.propose({}, now)) == of_write; });
    const Index last = copy->log().last_index();
    copy.take(&Core::record_time);
    copy.take([](Core& core, Instant now) { core.begin_comparison(now); });
    copy.expect(copy->log().last_index() == last, "append an entry of its own");
  }
  if (leader == nullptr) {
    call("serve a read", [](Core& core, Instant now) { return !core.request_read(true, now); });
    call("hand over", [](Core& core, Instant now) { return !core.transfer_leadership({}, now); });
  }
  // A driver may tell of a peer after the core has forgotten it.
  const Copy::Input late_news[] = {
      [](Core& core, Instant now) { core.peer_has_clients(stranger, now); },
      [](Core& core, Instant now) { core.offer_snapshot(stranger, {}, now); },
      [](Core& core, Instant now) { core.snapshot_failed(stranger, now); },
      [](Core& core, Instant now) { core.peer_is_sending(stranger, {}, now, now); },
      [](Core& core, Instant now) {
        core.tell_commit(stranger);
        core.fetched({stranger, Index{1}, Index{1}, 0, core.term(), {}}, {}, now);
      }};
  for (const Copy::Input& news : late_news) {
    copy.expect(copy.take(news).is_silent(), "act on news of a stranger");
  }
}

// Each request is refused, with a mark that fits no session. Replies are not answered.
void answers_stale_terms(Copy copy) {
  const NodeId from = copy.others().front();
  const Term term = copy->term();
  const Term stale{term.value - 1};
  const LeaderMark mark{PeerSession{1}, ReadRound{1}, Index{}};
  const auto is_refused = [&](const auto* reply) {
    return reply != nullptr && reply->mark.session == PeerSession{} && copy->term() == term &&
           copy.noted(NoteKind::stale_term_answered);
  };
  copy.expect(is_refused(copy.receive(from, stale, Heartbeat{mark}).sent<HeartbeatReply>(from)),
              "not refuse a stale heartbeat");
  copy.receive(from, stale, AppendRequest{mark, {}, {}});
  copy.expect(is_refused(copy.sent<AppendRejected>(from)), "not refuse a stale append");
  copy.receive(from, stale, SnapshotOffer{mark, {}});
  copy.expect(is_refused(copy.sent<SnapshotDeclined>(from)), "not refuse a stale offer");
  const InstanceId own = copy->options().instance;
  copy.receive(from, stale, PreVoteRequest{term, newest_log(copy), own});
  const auto* const pre_vote = copy.sent<PreVoteReply>(from);
  copy.expect(pre_vote != nullptr && !pre_vote->granted, "not refuse a stale pre-vote");
  copy.receive(stranger, stale, VoteRequest{newest_log(copy), false, own});
  const auto* const vote = copy.sent<VoteReply>(stranger);
  copy.expect(vote != nullptr && !vote->granted, "not refuse a stale vote");
  copy.expect(copy.receive(from, stale, HeartbeatReply{}).is_silent(), "answer a stale reply");
}

void distrusts_strangers(const Copy& copy) {
  const Term next = copy->term().next();
  const InstanceId own = copy->options().instance;
  const auto ignores = [&](NodeId from, const MessageBody& body, const char* what) {
    Copy asked = copy;
    asked.receive(from, next, body, false);
    asked.expect(asked.accuses(NoteKind::stranger_ignored) && asked->term() < next, what);
  };
  ignores(stranger, HeartbeatReply{}, "believe a stranger's answer");
  ignores(stranger, VoteRequest{newest_log(copy), true, own}, "let a stranger force an election");
  if (copy->was_named()) ignores(stranger, Removed{newest_log(copy).index}, "be removed by anyone");
  const bool is_led = has_live_leader(copy, copy.at() + copy.heartbeat());
  if (is_led && copy->options().check_quorum) ignores(stranger, Heartbeat{}, "follow a stranger");

  // The stranger may be a member that does not know of its removal.
  const auto tells = [&](const Copy& met) {
    const bool is_known = met->membership().index <= met->commit();
    met.expect((met.sent<Removed>(stranger) != nullptr) == is_known, "misinform a removed node");
  };
  tells(Copy(copy).take([](Core& core, Instant now) { core.peer_connected(stranger, now); }));
  tells(Copy(copy).receive(stranger, next, PreVoteRequest{next, {}, own}));
  for (const Term term : {next, Term{next.value - 2}}) {
    tells(Copy(copy).receive(stranger, term, VoteRequest{{}, false, own}));
  }
}

void votes(const Copy& copy) {
  const std::vector<NodeId> voters = copy.other_voters();
  if (voters.empty()) return;
  const NodeId from = voters.front();
  const Term next = copy->term().next();
  const InstanceId own = copy->options().instance;
  const auto refusal = [&](const VoteRequest& request, Instant at) -> std::optional<NoteKind> {
    if (request.voter != own) return NoteKind::vote_refused_no_member;
    if (request.last == EntryId{}) return NoteKind::vote_refused_stale_log;
    if (request.forced) return std::nullopt;
    if (at < copy->promised_until()) return NoteKind::vote_refused_lease;
    const bool is_sticky =
        copy->options().check_quorum && copy->leader_at_hand() && has_live_leader(copy, at);
    return is_sticky ? std::optional(NoteKind::vote_refused_sticky) : std::nullopt;
  };
  const VoteRequest requests[] = {{newest_log(copy), false, own},
                                  {newest_log(copy), true, own},
                                  {EntryId{}, true, own},
                                  {newest_log(copy), true, InstanceId{}}};
  for (const VoteRequest& request : requests) {
    Copy voter = copy;
    voter.receive(from, copy->term(), PreVoteRequest{next, request.last, request.voter});
    const auto* const pre_vote = voter.sent<PreVoteReply>(from);
    const auto of_pre_vote = refusal({request.last, false, request.voter}, voter.at());
    voter.expect(pre_vote != nullptr && pre_vote->granted == !of_pre_vote &&
                     (!of_pre_vote || voter.noted(*of_pre_vote)),
                 "misjudge a pre-vote");

    const auto* const vote = voter.receive(from, next, request).sent<VoteReply>(from);
    const auto why = refusal(request, voter.at());
    const bool has_reason = !why || voter.noted(*why) || voter.noted(NoteKind::vote_refused_sticky);
    voter.expect(vote != nullptr && vote->granted == !why && has_reason, "misjudge a vote");
    if (why || voters.size() < 2) continue;
    voter.expect(voter.noted(NoteKind::term_adopted) &&
                     voter->election_deadline() >= voter.at() + voter.timeout(),
                 "leave its candidate no time to win");
    const auto* const second = voter.receive(voters[1], next, request).sent<VoteReply>(voters[1]);
    voter.expect(second != nullptr && !second->granted, "vote twice");
    voter.receive(from, next, Heartbeat{}, false);
    voter.expect(voter->leader() == from, "not follow the candidate that it has elected");
  }
}

void hears_of_removal(const Copy& copy) {
  if (copy->removed()) return;
  const NodeId from = copy.others().front();
  const Index own = copy->membership().index;
  const bool is_disproved =
      own <= copy->commit() && copy.members().names(copy->id(), copy->options().instance);
  for (const Index index : {own.prev(), own, own.next()}) {
    Copy told = copy;
    told.receive(from, copy->term(), Removed{index}, false);
    told.expect(!told->removed() && told.is_silent(), "believe an unproven removal");
    told.receive(from, Term{}, Removed{index});
    const bool is_true = copy->was_named() && (index > own || (index == own && !is_disproved));
    told.expect(told->removed() == is_true && told.noted(NoteKind::removed) == is_true &&
                    (!is_true || (told->role() == RoleNow::follower && !told->leader())),
                "misjudge the news of its removal");
  }
}

// A leader of the term of the erasure may count on what was erased.
void keeps_tombstone(const Copy& copy) {
  if (copy->is_leader()) return;
  const Erasure erased = copy->hard_state().erased;
  const Index lacking = copy->log().last_index().next();
  const NodeId leader = copy->leader() ? copy->leader() : copy.others().front();
  const bool ends_term = copy->term() == erased.term && lacking <= erased.last.index;
  const MessageBody requests[] = {Heartbeat{{{}, {}, lacking}},
                                  AppendRequest{{}, {copy->term(), lacking}, {}}};
  for (const MessageBody& request : requests) {
    if (!ends_term && std::holds_alternative<Heartbeat>(request)) continue;
    Copy asked = copy;
    asked.receive(leader, copy->term(), request);
    asked.expect((asked->term() > copy->term()) == ends_term && !asked.out().send.empty() &&
                     (ends_term || asked->hard_state().erased.awaited.index >= lacking),
                 "let a leader count on entries that it has erased");
  }
}

void stands_still(Copy copy) {
  const Copy before = copy;
  const Duration pause = 5 * copy.timeout();
  copy.wait(pause).take([&](Core& core, Instant now) {
    core.stood_still(pause);
    core.disk_is_full(false, now);
  });
  bool is_moved = copy->election_deadline() == before->election_deadline() + pause &&
                  copy->last_leader_contact() == before->last_leader_contact() + pause;
  if (copy->is_leader()) {
    for (const auto& [id, was] : before->leader_state()->peers) {
      const core::Progress& peer = copy->leader_state()->peers.at(id);
      const Duration clock = was.heard_clock == Duration{0} ? Duration{0} : was.heard_clock + pause;
      is_moved = is_moved && peer.last_heard == was.last_heard + pause &&
                 peer.heard_clock == clock && peer.heartbeat_sent.value_or(copy.at()) >= copy.at();
    }
  }
  copy.expect(is_moved, "take its own pause for the silence of others");
}

}  // namespace raft::sim::what_if
