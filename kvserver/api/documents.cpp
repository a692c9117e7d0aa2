#include "kvserver/api/documents.hpp"

#include <algorithm>
#include <array>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <chrono>
#include <ctime>
#include <optional>
#include <vector>

#include "kvserver/api/help.hpp"
#include "kvserver/store/command.hpp"

namespace kv {
namespace {

namespace json = boost::json;

std::int64_t milliseconds(raft::Duration duration) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
}

std::int64_t microseconds(raft::Duration duration) {
  return std::chrono::duration_cast<std::chrono::microseconds>(duration).count();
}

const raft::Member* find_member(const raft::Status& status, raft::NodeId id) {
  return status.membership.membership->find(id);
}

Response document(const json::object& body) {
  return json_response(200, json::serialize(body) + "\n");
}

void add_progress(json::object& object, const raft::Replication& peer, raft::Index last) {
  object["answered"] = peer.has_answered();
  object["match"] = peer.match.value;
  object["lag"] = raft::distance(peer.match, last);
  object["last_contact_ms"] = milliseconds(peer.since_contact);
  if (peer.snapshot_failed) object["snapshot_failed"] = true;
}

json::object peer_object(raft::NodeId id, const raft::Replication& peer, raft::Index last) {
  json::object object;
  object["id"] = id.value;
  add_progress(object, peer, last);
  object["round_trip_us"] = microseconds(peer.round_trip);
  if (peer.receiving_snapshot) {
    object["snapshot_bytes_sent"] = peer.snapshot_bytes_sent;
    object["snapshot_bytes_total"] = peer.snapshot_bytes_total;
  }
  return object;
}

json::array connections(const raft::TransportStatus& transport) {
  json::array array;
  for (const auto& peer : transport.peers) {
    json::object object;
    object["id"] = peer.id.value;
    object["raft"] = peer.address;
    object["connected"] = peer.connected;
    if (!peer.last_error.empty()) object["last_error"] = peer.last_error;
    if (peer.dial_fails) object["dial_fails"] = true;
    array.push_back(std::move(object));
  }
  return array;
}

void add_health(json::object& object, const raft::MemberStatus& member) {
  if (member.state != raft::MemberState::unknown) object["health"] = raft::to_string(member.state);
  if (!member.health) return;
  // `health` names only the worst state.
  if (member.health->is_short && member.state != raft::MemberState::silent) {
    object["short_of_space"] = true;
  }
  object["applied"] = member.health->applied.value;
  object["sync_us"] = microseconds(member.health->sync_time);
  object["apply_delay_us"] = microseconds(member.health->apply_delay);
}

json::object member_object(const Facts& facts, const raft::Member& member) {
  const raft::Status& status = facts.status;
  json::object object;
  object["id"] = member.id.value;
  object["raft"] = member.address;
  object["http"] = member.attributes;
  object["role"] = member.id == status.leader ? "leader" : to_string(member.role);
  object["instance"] = raft::to_string(member.instance);
  const raft::MemberStatus known = status.member(member.id);
  add_health(object, known);
  if (known.newest && known.accepted) {
    object["max_version"] = known.newest->machine;
    if (known.accepted != known.newest) object["hold_version"] = known.accepted->machine;
  }
  if (known.replication) {
    add_progress(object, *known.replication, status.last_index);
  } else if (member.id == status.id && status.role == raft::RoleNow::leader) {
    add_progress(object, {.match = status.last_index}, status.last_index);
  }
  return object;
}

// The membership learns last that a node has moved.
const std::string& present_address(const Facts& facts, const raft::Member& member) {
  if (member.id == facts.identity.id && !facts.identity.address.empty()) {
    return facts.identity.address;
  }
  for (const auto& peer : facts.transport.peers) {
    if (peer.id == member.id && peer.connected) return peer.address;
  }
  return member.address;
}

json::array ids(const std::vector<raft::NodeId>& nodes) {
  json::array array;
  for (const raft::NodeId node : nodes) array.push_back(node.value);
  return array;
}

json::object comparison_object(const raft::StateComparison& comparison) {
  json::object object;
  object["index"] = comparison.index.value;
  object["verdict"] = raft::to_string(comparison.verdict);
  object["differing"] = ids(comparison.differing);
  object["absent"] = ids(comparison.absent);
  object["bytes"] = comparison.bytes;
  object["age_ms"] = milliseconds(comparison.age);
  if (!comparison.copies.empty()) object["copies"] = ids(comparison.copies);
  return object;
}

bool is_heard(const Facts& facts, raft::NodeId id) {
  return facts.status.member(id).state != raft::MemberState::silent;
}

// libraft counts open connections, which a process that hangs still has.
std::size_t voters_reached(const Facts& facts) {
  const auto heard = std::ranges::count_if(facts.status.membership.membership->voters(),
                                           [&](raft::NodeId id) { return is_heard(facts, id); });
  return std::min(facts.status.voters_reached, static_cast<std::size_t>(heard));
}

// One line of a health page.
struct Check {
  std::string_view name;
  std::string failure;  // Empty: well.
};

Response health_page(const std::vector<Check>& checks) {
  std::string body;
  bool well = true;
  for (const Check& check : checks) {
    well = well && check.failure.empty();
    body.append(check.failure.empty() ? "[+]" : "[-]").append(check.name).append(" ");
    body.append(check.failure.empty() ? "ok" : check.failure).append("\n");
  }
  return text_response(well ? 200 : 503, std::move(body));
}

// The detail of a failure names files; that is for the log, not for whoever can reach the port.
std::string_view storage_state(const raft::Status& status) {
  if (status.failure) return raft::to_string(status.failure->code);
  if (status.damage) return "healing";
  return status.shortage ? "storage_full" : "ok";
}

// What a healing does or waits for. Its cause stays in the log, as do the names of files.
std::string healing_step(const raft::Status& status) {
  std::string step = status.healing_step;
  for (std::size_t slash = step.find('/'); slash != step.npos; slash = step.find('/')) {
    const std::size_t first = step.rfind(' ', slash) + 1;
    step.replace(first, step.find_first_of(" :;", slash) - first, "a file");
  }
  return step;
}

// Whether the voters that are known to be short of space leave no majority, in either half of a
// joint membership. A silent voter counts as having space, since it may only be restarting.
bool is_cluster_full(const Facts& facts) {
  const auto has_space = [&](raft::NodeId id) {
    const std::optional<raft::MemberHealth> health = facts.status.member(id).health;
    return !health || !health->is_short || !is_heard(facts, id);
  };
  const auto lacks_majority = [&](const std::vector<raft::NodeId>& voters) {
    return !voters.empty() && std::ranges::count_if(voters, has_space) <= std::ssize(voters) / 2;
  };
  const raft::Membership& membership = *facts.status.membership.membership;
  return lacks_majority(membership.voters()) || lacks_majority(membership.outgoing);
}

std::string storage_failure(const Facts& facts, bool allows_full) {
  const raft::Status& status = facts.status;
  const std::string state(storage_state(status));
  if (state == "healing") return state + ": " + healing_step(status);
  // No other node could take the writes, and clients must still be able to read and delete.
  if (allows_full && !status.failure && is_cluster_full(facts)) return "";
  return state == "ok" ? "" : state;
}

json::object disk_object(const Facts& facts) {
  json::object object;
  if (facts.free_bytes) object["free_bytes"] = *facts.free_bytes;
  object["writes_paused"] = facts.status.shortage.has_value();
  if (is_cluster_full(facts)) object["majority_full"] = true;
  return object;
}

// Whether requests have a good chance here.
std::vector<Check> ready_checks(const Facts& facts, bool allows_full = false) {
  const raft::Status& status = facts.status;
  const raft::Membership& membership = *status.membership.membership;
  const raft::Member* own = membership.find(status.id);
  // Until a joint membership has ended, a new voter cannot stand in for one of the old ones.
  const bool is_entering = membership.is_joint() && membership.is_voter(status.id) &&
                           !std::ranges::binary_search(membership.outgoing, status.id);
  const bool is_waiting = is_entering || (own != nullptr && own->promote);
  return {{"leader", status.leader ? "" : why_no_leader(status)},
          {"member", status.is_removed   ? "removed from the cluster"
                     : !status.is_member ? "not yet a member"
                     : is_waiting        ? "no voter yet"
                                         : ""},
          {"applied", facts.is_current ? "" : "behind the leader"},
          // A full disk is temporary, but until there is space writes are better sent elsewhere.
          {"storage", storage_failure(facts, allows_full)},
          {"serving", facts.draining ? "shutting down" : ""}};
}

json::object status_object(const Facts& facts, const HttpCounters& http) {
  const raft::Status& status = facts.status;
  json::object body;
  body["id"] = status.id.value;
  body["cluster"] = raft::to_string(facts.identity.cluster);
  body["instance"] = raft::to_string(facts.identity.instance);
  body["role"] = raft::to_string(status.role);
  body["member"] = status.is_member;
  if (!status.waiting_for.empty()) body["waiting_for"] = status.waiting_for;
  body["term"] = status.term.value;
  body["leader"] = status.leader.value;
  if (status.leader) body["leader_ms"] = milliseconds(status.leader_for);
  if (status.leader) body["elected_in_ms"] = milliseconds(status.elected_in);
  body["voters_reached"] = voters_reached(facts);
  json::array silent;
  json::array peers;
  for (const raft::MemberStatus& member : status.members) {
    if (member.state == raft::MemberState::silent) silent.push_back(member.id.value);
    if (member.replication)
      peers.push_back(peer_object(member.id, *member.replication, status.last_index));
  }
  body["silent"] = std::move(silent);
  body["voters_needed"] = status.voters_needed;
  body["commit"] = status.commit.value;
  body["applied"] = status.applied.value;
  body["first_index"] = status.first_index.value;
  body["last_index"] = status.last_index.value;
  body["pending_writes"] = status.pending_proposals;
  body["pending_reads"] = status.pending_reads;
  if (facts.is_replaying) body["replaying"] = true;
  body["keys"] = facts.state.keys;
  body["bytes"] = facts.state.bytes;
  body["bytes_max"] = facts.state.limit;
  body["max_data"] = facts.data_bytes_max;
  body["full"] = facts.is_full();
  body["keys_with_ttl"] = facts.state.expiring;
  body["pinned_keys"] = facts.state.pins.keys;
  body["pinned_bytes"] = facts.state.pins.bytes;
  if (const auto bytes = facts.state.unevictable_bytes()) body["unevictable_bytes"] = *bytes;
  body["peers"] = std::move(peers);
  body["connections"] = connections(facts.transport);
  if (status.receiving_bytes_total != 0) {
    body["receiving_snapshot"] = {{"bytes", status.receiving_bytes},
                                  {"bytes_total", status.receiving_bytes_total}};
  }
  body["storage"] = storage_state(status);
  if (status.comparison) body["comparison"] = comparison_object(*status.comparison);
  if (status.damage) body["healing"] = healing_step(status);
  body["snapshot_failing"] = status.snapshot_failure.has_value();
  body["disk"] = disk_object(facts);
  body["files_unusable"] = http.has_unusable_files;
  if (const CertificateExpiry& first = http.certificate; first.time != 0) {
    body["certificate"] = {{"name", first.name}, {"expires_at", first.time}};
  }
  body["version"] = version_line();
  body["cluster_version"] = status.version.machine;
  body["max_version"] = machine_version;
  if (!status.version_waits_for.empty()) body["version_waits_for"] = status.version_waits_for;
  if (!status.change_waits_for.empty()) body["change_waits_for"] = status.change_waits_for;
  if (status.is_copied) body["copied"] = true;
  for (const raft::NodeId id : status.waits_for_copies) {
    json::value& copies = body["waits_for_copies"];
    (copies.is_null() ? copies.emplace_array() : copies.get_array()).push_back(id.value);
  }
  body["uptime_seconds"] = milliseconds(facts.uptime) / 1000;
  return body;
}

json::object cluster_object(const Facts& facts) {
  const raft::LoggedMembership& logged = facts.status.membership;
  const raft::Membership& membership = *logged.membership;
  json::object body;
  body["cluster"] = raft::to_string(facts.identity.cluster);
  body["term"] = facts.status.term.value;
  body["leader"] = facts.status.leader.value;
  body["membership_index"] = logged.index.value;
  body["cluster_version"] = facts.status.version.machine;
  json::array members;
  for (const raft::Member& member : membership.members) {
    members.push_back(member_object(facts, member));
  }
  if (membership.is_joint()) {
    body["joint"] = {{"incoming", ids(membership.voters())},
                     {"outgoing", ids(membership.outgoing)}};
  }
  body["members"] = std::move(members);
  return body;
}

}  // namespace

std::string_view to_string(raft::Role role) {
  switch (role) {
    case raft::Role::voter:
      return "voter";
    case raft::Role::learner:
      return "learner";
    case raft::Role::leaving:
      return "leaving";
  }
  return "unknown";
}

std::vector<diagnosis::Finding> problems_of(const Facts& facts, const HttpCounters& http) {
  return diagnosis::diagnose(status_object(facts, http), cluster_object(facts), std::time(nullptr));
}

Response status_document(const Facts& facts, const HttpCounters& http) {
  json::object body = status_object(facts, http);
  json::array problems;
  for (const auto& finding : diagnosis::diagnose(body, cluster_object(facts), std::time(nullptr))) {
    problems.push_back(diagnosis::to_json(finding));
  }
  body["problems"] = std::move(problems);
  return document(body);
}

Response cluster_document(const Facts& facts) {
  Response response = document(cluster_object(facts));
  response.add("ETag", "\"" + raft::to_string(facts.status.membership.index) + "\"");
  return response;
}

Response leader_document(const Facts& facts) {
  const raft::NodeId leader = facts.status.leader;
  if (!leader) {
    return to_response({ProblemCode::no_leader, why_no_leader(facts.status)}, Style::json);
  }
  const raft::Member* member = find_member(facts.status, leader);
  json::object body;
  body["id"] = leader.value;
  body["http"] = member != nullptr ? member->attributes : "";
  return document(body);
}

Response join_document(const Facts& facts) {
  const raft::Membership& membership = *facts.status.membership.membership;
  if (!facts.identity.cluster || membership.members.empty()) {
    return to_response({ProblemCode::no_leader, "this node does not belong to a cluster yet"},
                       Style::json);
  }
  json::object body;
  body["cluster"] = raft::to_string(facts.identity.cluster);
  json::array members;
  // This node first: it is there. Then the leader, which can add a member at once.
  std::vector<const raft::Member*> order;
  for (const raft::Member& member : membership.members) order.push_back(&member);
  for (const raft::NodeId first : {facts.status.leader, facts.status.id}) {
    std::stable_partition(order.begin(), order.end(),
                          [&](const raft::Member* member) { return member->id == first; });
  }
  for (const raft::Member* member : order) {
    members.push_back(json::value(present_address(facts, *member)));
  }
  body["raft"] = std::move(members);
  return document(body);
}

Response comparison_document(const raft::StateComparison& comparison) {
  return document(comparison_object(comparison));
}

Response live_document(const Facts&) { return health_page({{"process", ""}}); }

Response ready_document(const Facts& facts, bool allows_full) {
  return health_page(ready_checks(facts, allows_full));
}

Response health_document(const Facts& facts) {
  std::vector<Check> checks = ready_checks(facts);
  checks.insert(checks.begin(), {"process", ""});
  return health_page(checks);
}

}  // namespace kv
