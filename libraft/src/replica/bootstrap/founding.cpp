#include "replica/bootstrap/founding.hpp"

#include <algorithm>

#include "protocol/phrases.hpp"
#include "replica/versions.hpp"
#include "util/assert.hpp"

namespace raft::replica {
namespace {

constexpr Duration pause_between_tries = std::chrono::milliseconds(200);
/// Longer than a founder takes from its last question to its first connection.
constexpr Duration founder_held_for = std::chrono::seconds(3);

MembershipPtr all_voting(std::vector<Member> members, ClusterVersion version) {
  for (Member& member : members) {
    member.role = Role::voter;
    member.promote = false;
  }
  return std::make_shared<const Membership>(Membership{std::move(members), {}, version});
}

}  // namespace

// The version stays, since it says in which format the state is.
SnapshotMeta with_founders(SnapshotMeta state, std::vector<Member> founders) {
  const MembershipPtr& former = state.membership.membership;
  const ClusterVersion version = former ? former->version : ClusterVersion{};
  state.membership = {state.last.index, all_voting(std::move(founders), version)};
  return state;
}

PersistWork founding_work(const RecoveredLog& log, NodeId founder, std::vector<Member> members,
                          ClusterVersion version) {
  Entry entry;
  entry.term = log.hard_state.term.next();
  entry.index = log.last.next();
  entry.time = log.last_time;
  entry.body = all_voting(std::move(members), newer_of(version, log.version()));
  PersistWork work;
  work.hard_state = log.hard_state;
  work.hard_state->term = entry.term;
  work.hard_state->vote = founder;
  work.hard_state->dated = log.dated_in(entry.term);
  work.entries.push_back(std::make_shared<const Entry>(std::move(entry)));
  return work;
}

std::string list_of(const std::vector<Member>& members) {
  std::string list;
  for (const Member& member : members) {
    list += (list.empty() ? "" : ", ") + to_string(member.id) + " at " + member.address;
  }
  return list;
}

// The reply is newer than the hello.
ClusterId cluster_in(const Introduction& introduction) {
  const bool is_told = introduction.reply && introduction.reply->cluster;
  return is_told ? introduction.reply->cluster : introduction.peer.cluster;
}

Joiner::Joiner(std::vector<std::string> seeds, Member self, BootNumber boot, Instant give_up,
               ClusterVersion newest)
    : seeds_(std::move(seeds)),
      self_(std::move(self)),
      boot_(boot),
      give_up_(give_up),
      newest_(newest) {
  RAFT_ASSERT(!seeds_.empty());
}

std::optional<Joiner::Ask> Joiner::next(Instant now) {
  if (asking_ || now < not_before_) return std::nullopt;
  asking_ = true;
  const std::string address = leader_.empty() ? seeds_[turn_++ % seeds_.size()] : leader_;
  last_answer_ = address + " has not answered";
  return Ask{address, JoinRequest{{boot_, ++last_number_}, self_, newest_}};
}

Joiner::Outcome Joiner::answered(const Result<ServiceReply>& reply, Instant now) {
  asking_ = false;
  const bool has_asked_leader = !std::exchange(leader_, {}).empty();
  if (reply && reply->error == 0) {
    not_before_ = now + pause_between_tries;
    return Joined{reply->cluster};
  }
  const auto [code, detail, cause] = reply ? reply->refusal() : reply.error();
  last_answer_ = detail.empty() ? message(code) : detail;
  if (code == Errc::id_taken || code == Errc::invalid_argument || code == Errc::newer_format) {
    return Error{code, last_answer_};
  }
  if (reply && code == Errc::not_leader && detail.empty()) {
    last_answer_ = reply->leader_address.empty()
                       ? "the member that was asked knows no leader"
                       : "a member names the leader at " + reply->leader_address;
  }
  if (code != Errc::not_leader && (reply || has_asked_leader)) {
    leaders_answer_ = {code, last_answer_, cause};
    leaders_answer_until_ = turn_ + seeds_.size();
  }
  if (now >= give_up_) {
    const Error why = turn_ <= leaders_answer_until_ ? leaders_answer_ : Error{code, last_answer_};
    return Error{Errc::timed_out, "this node failed to join: " + why.detail, why.cause};
  }
  if (reply && code == Errc::not_leader && !reply->leader_address.empty()) {
    leader_ = reply->leader_address;  // Without a pause, since the leader is known.
  } else {
    not_before_ = now + pause_between_tries;
  }
  return {};
}

Gathering::Gathering(NodeId self, BootNumber boot, std::vector<Member> members, Term erased_in)
    : self_(self), boot_(boot), members_(std::move(members)), term_(erased_in) {
  RAFT_ASSERT(!members_.empty());
}

std::optional<Gathering::Ask> Gathering::next(Instant now) {
  if (!is_due(now)) return std::nullopt;
  if (members_[turn_].id == self_) turn_ = (turn_ + 1) % members_.size();
  asking_ = true;
  FoundingRequest request{{boot_, ++last_number_}, {}, members_};
  for (Member& member : request.members) {
    if (member.id == self_) request.instance = member.instance;
    member.instance = {};
  }
  return Ask{members_[turn_].address, std::move(request)};
}

Result<void> Gathering::answered(const Result<Introduction>& introduction, ClusterId own,
                                 Instant now) {
  RAFT_ASSERT(asking_);
  asking_ = false;
  Member& asked = members_[turn_];
  const Result<void> agreed = introduction ? judge(*introduction, own) : introduction.error();
  turn_ = (turn_ + 1) % members_.size();
  if (agreed) {
    asked.instance = introduction->peer.instance;
    accepted_[asked.id] = introduction->reply ? introduction->reply->accepted : ClusterVersion{};
    if (const ClusterId theirs = cluster_in(*introduction)) cluster_ = theirs;
    if (introduction->reply) term_ = std::max(term_, introduction->reply->term);
    missing_.erase(asked.id);
    ++agreed_;
    if (is_complete()) not_before_ = now + pause();
    return {};
  }
  const Errc code = agreed.code();
  const bool may_change = introduction ? code == Errc::not_leader : code != Errc::id_taken;
  if (!may_change) return agreed;
  missing_[asked.id] = (introduction ? asked.address + ": " : "") + agreed.error().detail;
  agreed_ = 0;
  not_before_ = now + pause();
  return {};
}

/// Only the founder's questions found the cluster. A node may begin a thousand groups at once.
Duration Gathering::pause() const {
  return is_founder() ? pause_between_tries : std::chrono::seconds(1);
}

/// The peer's own refusal comes before what its hello shows: it says more.
Result<void> Gathering::judge(const Introduction& introduction, ClusterId own) {
  const Member& asked = members_[turn_];
  const Hello& peer = introduction.peer;
  if (peer.node != asked.id) {
    // The founder's list is wrong. For the others the cluster may have been founded since, and its
    // members may have exchanged their addresses: they wait on, and the leader finds them.
    return Error{is_founder() ? Errc::invalid_argument : Errc::not_leader,
                 "node " + to_string(peer.node) + " answers at " + asked.address +
                     " instead of node " + to_string(asked.id)};
  }
  if (introduction.reply && introduction.reply->error != 0) {
    return introduction.reply->refusal();
  }
  // The cluster may be founded already when another node than the founder hears of it.
  if (!is_founder()) return {};
  const ClusterId ours = own ? own : cluster_;
  if (const ClusterId theirs = cluster_in(introduction); ours && theirs && theirs != ours) {
    return Error{Errc::conflict,
                 "node " + to_string(asked.id) + phrase::belongs_to_cluster + to_string(theirs) +
                     ", not to " + to_string(ours),
                 Cause::cluster_exists};
  }
  return {};
}

ClusterVersion Gathering::shared_version(ClusterVersion own) const {
  for (const auto& [id, accepted] : accepted_) own = older_of(own, accepted);
  return own;
}

std::string Gathering::missing() const {
  const std::uint64_t answers = last_number_ - (asking_ ? 1 : 0);
  if (answers + 1 < members_.size()) return {};
  std::string list;
  for (const auto& [id, why] : missing_) {
    list += (list.empty() ? "" : "; ") + ("node " + to_string(id) + " at ") + why;
  }
  return list;
}

Result<void> FounderChoice::agree(NodeId founder, Instant now) {
  const Hold hold{founder, now + founder_held_for};
  if (now >= smallest_.until || founder <= smallest_.founder) smallest_ = hold;
  for (const Hold& first : {smallest_, agreed_}) {
    if (first.founder == founder || now >= first.until) continue;
    return Error{Errc::not_leader, "node " + to_string(first.founder) +
                                       " creates the cluster first with another group"};
  }
  agreed_ = hold;
  return {};
}

bool FounderChoice::may_cross_check(Instant now) {
  if (now < next_check_) return false;
  next_check_ = now + std::chrono::milliseconds(5);
  return true;
}

}  // namespace raft::replica
