// Requests to the cluster: members, leadership, and comparing the replicas.
#include <algorithm>
#include <boost/asio/deferred.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/json/array.hpp>

#include <libraft/settings.hpp>
#include "kvserver/api/documents.hpp"
#include "kvserver/api/handlers.hpp"
#include "kvserver/api/json_text.hpp"
#include "kvserver/input/addresses.hpp"
#include "kvserver/input/values.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;
namespace json = boost::json;

constexpr auto retry_interval = std::chrono::milliseconds(100);
constexpr Attempt change_of_members{.changes_members = true};

std::optional<std::string> address(const json::object& object, std::string_view name) {
  const json::value* const value = object.if_contains({name.data(), name.size()});
  if (value == nullptr || !value->is_string()) return std::nullopt;
  const auto parsed = raft::parse_address(input::trim(scalar_text(*value)));
  if (!parsed) return std::nullopt;
  return to_string(*parsed);
}

// A voter is a learner that is promoted once it has caught up.
raft::Member parse_member(const json::value& value) {
  const json::object& object = object_with(value, {"id", "raft", "http", "role"});
  const auto id = whole_number(object, "id");
  const auto raft_address = address(object, "raft");
  const auto http_address = address(object, "http");
  const json::value* const given_role = member_of(object, "role");
  const std::string role = given_role != nullptr ? input::word(scalar_text(*given_role)) : "voter";
  if (id.value_or(0) == 0 || !raft_address || !http_address) {
    throw bad_request(std::string(id.value_or(0) == 0 ? "id is a number from 1"
                                  : !raft_address     ? "raft is HOST:PORT"
                                                      : "http is HOST:PORT") +
                      "; id, raft and http are needed, for example "
                      R"({"id":4,"raft":"127.0.0.1:7003","http":"127.0.0.1:6003"})");
  }
  if (role != "learner" && role != "voter") {
    throw bad_request(R"(role is "voter" or "learner")");
  }
  raft::Member member({*id}, *raft_address, *http_address);
  member.role = raft::Role::learner;
  member.promote = role == "voter";
  return member;
}

// Only for a member that is to be added. A present one may have stored any address.
void check_addresses(const raft::Member& member) {
  for (const std::string& text : {member.address, member.attributes}) {
    if (input::is_dialable(text)) continue;
    throw bad_request("no other host can dial " + text + "; name one host, and a port from 1");
  }
}

Problem no_member(raft::NodeId id) {
  return {ProblemCode::not_found,
          "node " + raft::to_string(id) + " is no member; GET /v1/cluster lists them"};
}

Response done() {
  Response response;
  response.status = 204;
  return response;
}

asio::awaitable<void> add(Service& service, Call& call, const raft::Member& member) {
  const auto added = co_await service.cache().finish(
      call.access, service.cache().backend().add_member(member), change_of_members);
  if (added) co_return;
  const std::string id = raft::to_string(member.id);
  const std::string& why = added.error().detail;
  if (added.code() == raft::Errc::id_taken) {
    throw Problem{ProblemCode::id_taken,
                  (why.empty() ? "node " + id + " belongs to another data directory" : why) +
                      "; to give the id " + id + " away: DELETE /v1/cluster/members/" + id};
  }
  if (added.code() == raft::Errc::timed_out) {
    throw Problem{ProblemCode::conflict, "node " + id + " does not answer at " + member.address +
                                             (why.empty() ? "" : " (" + why + ")") +
                                             "; start it there first, with --join=wait"};
  }
  throw Refusal(added.error(), change_of_members);
}

bool has_taken_effect(const raft::MembershipChange& change, const raft::Membership& members) {
  const std::vector<raft::NodeId> voters = members.voters();
  const auto is_gone = [&](raft::NodeId id) { return members.find(id) == nullptr; };
  const auto votes = [&](raft::NodeId id) { return std::ranges::count(voters, id) != 0; };
  return std::ranges::all_of(change.remove, is_gone) && std::ranges::all_of(change.promote, votes);
}

// Whether it is this change that has removed this node. A node may be told of its removal without
// getting the entry.
bool has_removed_this_node(const raft::MembershipChange& change, const raft::Status& status) {
  if (!status.is_removed || std::ranges::count(change.remove, status.id) == 0) return false;
  const bool is_all = change.remove.size() == 1 && change.promote.empty();
  return is_all || has_taken_effect(change, *status.membership.membership);
}

// Makes a change that may remove this very node: then it hears of that, and of nothing after it.
Backend::Task<> change_members(Service& service, Call& call, const raft::MembershipChange& change) {
  auto changed = co_await service.cache().finish(
      call.access, service.cache().backend().change_membership(change), change_of_members);
  if (changed || changed.code() != raft::Errc::unknown_outcome) co_return changed;
  if (has_removed_this_node(change, service.cache().backend().status())) {
    co_return raft::Result<void>();
  }
  if (change.remove.empty()) co_return changed;
  try {
    const auto now = co_await service.cache().members(call.access);
    const bool is_committed = now.index <= service.cache().backend().status().commit;
    if (is_committed && has_taken_effect(change, *now.membership)) co_return raft::Result<void>();
  } catch (const Refusal&) {
    // The outcome stays unknown.
  }
  co_return changed;
}

// What makes these the voters, all of them members already.
raft::MembershipChange change_to(const std::vector<raft::Member>& wanted,
                                 const raft::LoggedMembership& now) {
  raft::MembershipChange change;
  change.expected_index = now.index;
  change.remove = now.membership->voters();
  for (const raft::Member& member : wanted) {
    if (std::erase(change.remove, member.id) == 0) change.promote.push_back(member.id);
  }
  return change;
}

// Why a newcomer must not get its vote yet. Empty once it has reached `index`.
std::string why_unready(const raft::Status& status, const raft::MemberStatus& member, Index index) {
  const auto& health = member.health;
  if (!health) return "has not reported its progress to node " + raft::to_string(status.id);
  if (health->is_short) return "is short of disk space";
  return health->applied < index || health->is_healing ? "is still catching up" : "";
}

// Waits until the newcomers have reached the index that is committed now.
asio::awaitable<void> wait_for_newcomers(Cache& cache, Access& access,
                                         const std::vector<raft::NodeId>& newcomers) {
  co_await cache.members(access);
  const Index committed = cache.backend().status().commit;
  asio::steady_timer pause(cache.backend().executor());
  for (;;) {
    const raft::Status status = cache.backend().status();
    std::string reasons;
    for (const raft::MemberStatus& member : status.members) {
      if (std::ranges::count(newcomers, member.id) == 0) continue;
      const std::string why = why_unready(status, member, committed);
      if (!why.empty()) reasons += "node " + raft::to_string(member.id) + " " + why + "; ";
    }
    if (reasons.empty()) co_return;
    if (cache.draining()) throw Refusal(Refusal::Cause::draining, "ask another node");
    pause.expires_after(std::min<raft::Duration>(retry_interval, access.time_left()));
    co_await pause.async_wait(asio::deferred);
    if (access.is_late()) throw Problem{ProblemCode::conflict, reasons + "no voter was replaced"};
  }
}

// No operator can have looked at the data that such a member will have later.
void refuse_without_data(const Facts& facts, raft::NodeId id) {
  using enum raft::MemberState;
  const raft::MemberState state = facts.status.member(id).state;
  if (state != silent && state != healing && state != restoring) return;
  throw Problem{ProblemCode::conflict, "node " + raft::to_string(id) + " is " +
                                           raft::to_string(state) +
                                           "; only a member that serves can be trusted"};
}

}  // namespace

Answer add_member(Service& service, Call& call) {
  call.check_unconditional();
  const raft::Member member = parse_member(parse_body(call.request.body));
  check_addresses(member);
  call.reading(call.limits.membership_timeout);
  const auto members = co_await service.cache().members(call.access);
  const raft::Member* const present = members.membership->find(member.id);
  const std::string id = raft::to_string(member.id);
  // A voter stays one when it is added again, so "created" would be wrong.
  if (!member.promote && present != nullptr && present->role == raft::Role::voter) {
    throw Problem{ProblemCode::conflict,
                  "node " + id + " is a voter and cannot be added as a learner; remove it first"};
  }
  co_await add(service, call, member);
  co_return json_response(201, "{\"id\":" + id + "}\n");
}

// Newcomers only listen at first. Once they have caught up, one joint change replaces the voters.
Answer replace_voters(Service& service, Call& call) {
  const json::value body = parse_body(call.request.body);
  if (!body.is_array() || body.get_array().empty()) {
    throw bad_request("the voters are an array, each as POST takes it");
  }
  std::vector<raft::Member> wanted;
  for (const json::value& value : body.get_array()) {
    raft::Member member = parse_member(value);
    if (!member.promote) throw bad_request("learners are added one by one, with POST");
    member.promote = false;  // By itself, before the others are ready.
    for (const raft::Member& other : wanted) {
      if (other.id != member.id && other.address != member.address) continue;
      throw bad_request("two of the voters have the same id or the same raft address");
    }
    wanted.push_back(std::move(member));
  }
  const Condition condition = call.condition();
  const auto* const expected = std::get_if<Unchanged>(&condition);
  call.reading(call.limits.membership_timeout);

  auto members = co_await service.cache().members(call.access);
  const std::vector<Index>& tags = call.expected;
  if (expected != nullptr && expected->since != members.index &&
      std::find(tags.begin(), tags.end(), members.index) == tags.end()) {
    Problem problem{ProblemCode::precondition_failed,
                    "the members were last changed at index " + raft::to_string(members.index)};
    problem.current_index = members.index;
    throw problem;
  }
  const std::vector<raft::NodeId> voters = members.membership->voters();
  std::vector<raft::Member> strangers;
  for (const raft::Member& member : wanted) {
    if (members.membership->find(member.id) != nullptr) continue;
    check_addresses(member);
    strangers.push_back(member);
  }
  for (const raft::Member& member : strangers) co_await add(service, call, member);
  const std::vector<raft::NodeId> newcomers = change_to(wanted, members).promote;
  co_await wait_for_newcomers(service.cache(), call.access, newcomers);
  asio::steady_timer pause(service.cache().backend().executor());
  for (;;) {
    members = co_await service.cache().members(call.access);
    // The leader may have promoted a newcomer that had joined by itself.
    std::vector<raft::NodeId> others = members.membership->voters();
    for (const raft::NodeId id : newcomers) std::erase(others, id);
    if (others != voters) {
      throw Problem{ProblemCode::conflict, "another request has changed the voters meanwhile"};
    }
    const raft::MembershipChange change = change_to(wanted, members);
    const auto changed = co_await change_members(service, call, change);
    if (changed) co_return done();
    // All of them are members, so libraft says this only if too many are down.
    if (changed.code() == raft::Errc::invalid_argument) {
      throw Problem{ProblemCode::conflict, changed.error().detail};
    }
    // The leader says so while they are catching up.
    const bool may_succeed = changed.code() == raft::Errc::conflict && !call.access.is_late();
    if (!may_succeed) throw Refusal(changed.error(), change_of_members);
    pause.expires_after(retry_interval);
    co_await pause.async_wait(asio::deferred);
  }
}

Answer remove_member(Service& service, Call& call) {
  call.check_unconditional();
  const raft::NodeId id{raft::parse_number(call.rest).value_or(0)};
  if (!id) throw bad_request("a node id is a number from 1, as in members/4");
  call.reading(call.limits.membership_timeout);
  const auto members = co_await service.cache().members(call.access);
  // For libraft the removal of a stranger is done already.
  if (members.membership->find(id) == nullptr) throw no_member(id);
  raft::MembershipChange removal;
  removal.remove.push_back(id);
  auto removed = co_await change_members(service, call, removal);
  // libraft waits for a restore only until its default deadline, but the timeout may be longer.
  while (!removed && call.access.time_left() > std::chrono::seconds(1) &&
         removed.error().cause == raft::Cause::member_restoring) {
    removed = co_await change_members(service, call, removal);
  }
  // Unless it is the last voter, libraft refuses this only for want of a majority afterwards.
  if (!removed && removed.code() == raft::Errc::invalid_argument &&
      members.membership->voters().size() > 1) {
    throw Problem{ProblemCode::conflict,
                  "without node " + raft::to_string(id) +
                      " no majority of the voters would be up; first start or remove those that "
                      "are down (" +
                      removed.error().detail + ")"};
  }
  if (!removed) throw Refusal(removed.error(), change_of_members);
  co_return done();
}

Answer transfer_leadership(Service& service, Call& call) {
  call.check_unconditional();
  raft::NodeId to;
  if (!call.request.body.empty()) {
    const json::value body = parse_body(call.request.body);
    const auto id = whole_number(object_with(body, {"to"}), "to");
    if (!id) throw bad_request(R"(to is the id of a voter, for example {"to":2})");
    to = {*id};
  }
  Backend& backend = service.cache().backend();
  call.reading();
  // This read only waits for a leader. A new leader that cannot commit would never serve it.
  if (!backend.position().leader) co_await service.cache().members(call.access);
  const auto moved = co_await service.cache().finish(call.access, backend.transfer_leadership(to));
  if (!moved && moved.code() == raft::Errc::invalid_argument && to &&
      backend.status().membership.membership->find(to) == nullptr) {
    throw no_member(to);
  }
  // libraft does not wait for a target that is silent, so the deadline need not have passed.
  if (!moved && moved.code() == raft::Errc::timed_out && !moved.error().detail.empty()) {
    throw Problem{ProblemCode::timeout, moved.error().detail};
  }
  if (!moved) throw Refusal(moved.error(), Attempt{});
  co_return done();
}

Answer compare_replicas(Service& service, Call& call) {
  call.check_no_body();
  Cache& cache = service.cache();
  co_await cache.members(call.reading(call.limits.membership_timeout));  // Waits for a leader.
  const auto compared = co_await cache.finish(call.access, cache.backend().compare());
  if (!compared) throw Refusal(compared.error(), Attempt{.is_write = false});
  co_return comparison_document(cache.backend().status().comparison.value());
}

Answer trust_replica(Service& service, Call& call) {
  call.check_unconditional();
  const json::value body = parse_body(call.request.body);
  const raft::NodeId id{whole_number(object_with(body, {"id"}), "id").value_or(0)};
  if (!id) throw bad_request(R"(id is the member whose data is right, for example {"id":2})");
  Cache& cache = service.cache();
  const auto members = co_await cache.members(call.reading(call.limits.membership_timeout));
  if (members.membership->find(id) == nullptr) throw no_member(id);
  const Facts facts = cache.facts();
  refuse_without_data(facts, id);
  const auto& last = facts.status.comparison;
  const bool is_split = last && last->verdict == raft::StateComparison::Verdict::split;
  const auto settled = co_await cache.finish(call.access, cache.backend().trust(id));
  if (settled) co_return comparison_document(cache.backend().status().comparison.value());
  if (settled.code() == raft::Errc::unknown_outcome && !call.access.is_late()) {
    throw Problem{ProblemCode::no_quorum,
                  "results are missing, and some members may have followed the request: look at "
                  "their data before you name another one",
                  Effect::unknown};
  }
  if (settled.code() != raft::Errc::conflict) throw Refusal(settled.error(), Attempt{});
  if (!is_split) {
    throw Problem{ProblemCode::conflict,
                  "this node knows of no split, so there is nothing to settle; POST "
                  "/v1/cluster/compare gives the verdict"};
  }
  throw Problem{
      ProblemCode::conflict,
      "node " + raft::to_string(id) +
          " gave no digest, a snapshot has replaced its data during the split, or another "
          "request has settled it; /v1/status has the last comparison"};
}

}  // namespace kv
