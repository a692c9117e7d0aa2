// The commands that show and change the members, move the leadership and compare the replicas.
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include "kvserver/kvctl/commands.hpp"

namespace kvctl {
namespace {

namespace json = boost::json;

// Parses the arguments ID RAFT HTTP at the end of the command line.
json::object new_member(const Arguments& arguments) {
  const auto words = arguments.words.end() - 3;
  return {{"id", to_number(words[0], "ID")}, {"raft", words[1]}, {"http", words[2]}};
}

Exit report(const Arguments& arguments, const std::string& sentence, const json::object& object) {
  arguments.has("json") ? print_json(object) : print(escaped(sentence) + "\n");
  return Exit::success;
}

// Reports that node `id` was removed, and prints the commands that retire it. Its service must be
// disabled before its data directory is moved. Only that directory records the removal, so a node
// restarted without it would rejoin.
Exit report_removal(const Arguments& arguments, std::uint64_t id, const std::string& sentence,
                    const json::object& object) {
  report(arguments, sentence, object);
  const std::string node = std::to_string(id);
  print_note("To keep node " + node + " from joining again, run on its host, in this order:");
  print_note("  systemctl disable --now kvserver@" + node);
  const std::string data = "/var/lib/kvserver/node-" + node;
  print_note("  mv -T --backup=numbered " + data + " " + data + ".old");
  return Exit::success;
}

Exit report_comparison(Cache& cache, const Arguments& arguments, Cache::Call call) {
  call.timeout = std::chrono::minutes(10);
  const json::value result = json::parse(administer(cache, arguments, call).body());
  std::string sentence = field(result, "verdict") + " at index " + field(result, "index");
  for (const std::string name : {"differing", "absent", "copies"}) {
    const std::string ids = field(result, name);
    if (ids != "[]" && ids != "-") sentence.append("; ").append(name).append(": ").append(ids);
  }
  report(arguments, sentence, result.as_object());
  // The members have compared their stores. Any verdict but "equal" is a failure, unless the user
  // named a trusted member (`call.body` is then not empty). In that case, the members that differ
  // from the trusted one are already replacing their stores.
  const bool is_well = field(result, "verdict") == "equal" || !call.body.empty();
  return is_well ? Exit::success : Exit::unhealthy;
}

}  // namespace

std::string field(const json::value& object, std::string_view name) {
  const json::value* const value =
      object.is_object() ? object.get_object().if_contains(name) : nullptr;
  if (value == nullptr || *value == "") return "-";
  return value->is_string() ? std::string(value->get_string()) : json::serialize(*value);
}

const json::value* find_member(const json::value& cluster, const std::string& id) {
  for (const json::value& member : cluster.at("members").as_array()) {
    if (field(member, "id") == id) return &member;
  }
  return nullptr;
}

bool is_voter(const json::value& member) {
  return field(member, "role") == "voter" || field(member, "role") == "leader";
}

Exit list_members(Cache& cache, const Arguments& arguments) {
  const json::object cluster = document(cache, {.path = "/v1/cluster"});
  std::vector<Row> rows{{"NODE", "ROLE", "HEALTH", "RAFT", "HTTP"}};
  for (const json::value& member : cluster.at("members").as_array()) {
    rows.emplace_back();
    for (const char* name : {"id", "role", "health", "raft", "http"}) {
      rows.back().push_back(field(member, name));
    }
  }
  arguments.has("json") ? print_json(cluster) : print_table(rows);
  return Exit::success;
}

Exit add_member(Cache& cache, const Arguments& arguments) {
  json::object member = new_member(arguments);
  const bool is_learner = arguments.has("learner");
  member["role"] = is_learner ? "learner" : "voter";
  administer(cache, arguments, {Cache::Verb::post, "/v1/cluster/members", "", serialize(member)});
  const char* const role = is_learner ? " as a learner" : "; it votes once it has caught up";
  return report(arguments, "added node " + field(member, "id") + role, {{"added", member["id"]}});
}

Exit remove_member(Cache& cache, const Arguments& arguments) {
  const std::uint64_t id = to_number(arguments.words[0], "ID");
  administer(cache, arguments, {Cache::Verb::delete_, "/v1/cluster/members/" + std::to_string(id)});
  return report_removal(arguments, id, "removed node " + std::to_string(id), {{"removed", id}});
}

Exit replace_member(Cache& cache, const Arguments& arguments) {
  const std::uint64_t old_id = to_number(arguments.words[0], "OLD");
  const std::string old_name = std::to_string(old_id);
  const json::object successor = new_member(arguments);
  if (field(successor, "id") == old_name) {
    throw Failure(Exit::usage,
                  "the new node needs another id; to keep the id, run kvserver replace");
  }
  replace_voter(cache, arguments, old_id, successor);
  return report_removal(arguments, old_id,
                        "replaced node " + old_name + " with node " + field(successor, "id"),
                        {{"removed", old_id}, {"added", successor.at("id")}});
}

Exit transfer_leadership(Cache& cache, const Arguments& arguments) {
  Cache::Call call{Cache::Verb::post, "/v1/cluster/leader"};
  json::object leader;
  if (!arguments.words.empty()) {
    leader["id"] = to_number(arguments.words[0], "ID");
    call.body = serialize(json::object{{"to", leader["id"]}});
  }
  administer(cache, arguments, call);
  if (leader.empty()) leader = document(cache, {.path = call.path});
  return report(arguments, "node " + field(leader, "id") + " leads", {{"leader", leader["id"]}});
}

Exit compare_replicas(Cache& cache, const Arguments& arguments) {
  return report_comparison(cache, arguments, {Cache::Verb::post, "/v1/cluster/compare"});
}

Exit trust_replica(Cache& cache, const Arguments& arguments) {
  const std::string body = serialize(json::object{{"id", to_number(arguments.words[0], "ID")}});
  return report_comparison(cache, arguments, {Cache::Verb::post, "/v1/cluster/trust", "", body});
}

}  // namespace kvctl
