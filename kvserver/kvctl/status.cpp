// `kvctl status`: queries the node at each given URL. For members without a URL, it shows the
// health that the queried nodes report.
#include <boost/algorithm/string/join.hpp>
#include <ctime>
#include <future>
#include <set>

#include <libraft/status.hpp>
#include "kvserver/kvctl/commands.hpp"

namespace kvctl {
namespace {

namespace json = boost::json;

constexpr const char* is_foreign = "is not a kvserver";

// The result of querying one URL. Both JSON documents are null if the node did not respond.
// NOLINTNEXTLINE(bugprone-exception-escape): the assignment of JSON is not noexcept.
struct Probe {
  std::string address;
  json::value status{};
  json::value cluster{};
  std::string problem{};
};

// NOLINTNEXTLINE(bugprone-exception-escape): as for Probe.
struct Health {
  std::vector<std::string> problems;
  std::vector<std::string> warnings;  // Conditions that will stop a node later.
  std::string summary;                // Shown if the cluster has no problems.
  json::array nodes;
  Exit failure = Exit::unhealthy;  // The exit code if there are problems.
};

// Collects the failure reasons from a /readyz response, whose lines have the form "[-]name reason".
// A node without a leader always fails the lag check too, so that redundant reason is omitted.
std::string failed_checks(const std::string& page) {
  const bool lacks_leader = page.starts_with("[-]leader ");
  std::vector<std::string> reasons;
  std::istringstream lines(page);
  for (std::string line; std::getline(lines, line);) {
    if (!line.starts_with("[-]") || (lacks_leader && line.starts_with("[-]applied "))) continue;
    reasons.push_back(line.substr(line.find(' ') + 1));
  }
  return reasons.empty() ? page : boost::algorithm::join(reasons, ", ");
}

Probe probe(const Cache::Node& node, const Cache& all) {
  Cache cache = client_for(node, all);
  Probe found{node.host + ":" + node.port};
  try {
    json::object status = document(cache, {.path = "/v1/status"});
    found.cluster = document(cache, {.path = "/v1/cluster"});
    found.status = std::move(status);
    cache.request({.path = "/readyz"});
  } catch (const Cache::Error& error) {
    if (error.status == 401 || error.status == 403) throw;
    found.problem = error.status == 0 ? "does not answer (" + error.detail + ")"
                                      : "is not ready (" + failed_checks(error.detail) + ")";
  } catch (const ForeignServer&) {
    found.problem = is_foreign;
  }
  return found;
}

std::vector<Probe> probe_all(const Cache& cache) {
  std::vector<std::future<Probe>> running(cache.nodes.size());
  std::ranges::transform(cache.nodes, running.begin(), [&](const Cache::Node& node) {
    return std::async(std::launch::async, probe, node, std::cref(cache));
  });
  std::vector<Probe> probes(running.size());
  std::ranges::transform(running, probes.begin(), [](auto& each) { return each.get(); });
  return probes;
}

// Ranks a node's status by how reliable its view of the cluster is. A healthy leader ranks highest,
// and a follower ranks above a node that has no leader.
int knowledge_of(const Probe& each) {
  if (each.status.is_null()) return 0;
  if (field(each.status, "role") == "leader") return each.problem.empty() ? 4 : 2;
  return field(each.status, "leader") != "0" ? 3 : 1;
}

bool is_probe_of(const Probe& each, const json::value& member) {
  if (!each.status.is_null()) return field(each.status, "id") == field(member, "id");
  const std::string http = field(member, "http");
  return each.address == http || each.address.ends_with("//" + http);
}

// Returns a warning about the node's earliest-expiring certificate, or "" if that certificate is
// valid for more than 30 days.
std::string expiry_warning(const json::value& certificate) {
  const auto left = certificate.at("expires_at").to_number<std::int64_t>() - std::time(nullptr);
  const std::string when = raft::expiry_warning(left);
  if (when.empty()) return {};
  const std::string name = field(certificate, "name");
  if (name == "this node's certificate") {
    return "its certificate" + when +
           "; run kvserver certificates --renew, and copy the new files over those of the node";
  }
  return name + when + "; replace it as \"Rotating certificates\" in security.md describes";
}

void add_warnings(const json::value& status, Health& health) {
  if (status.is_null()) return;
  const std::string id = field(status, "id");
  if (field(status, "files_unusable") == "true") {
    health.warnings.push_back(
        "node " + id +
        " cannot use or reload a changed file, so its next start would fail; correct "
        "the file that journalctl -p err -u kvserver@" +
        id + " names");
  }
  if (field(status, "snapshot_failing") == "true") {
    health.warnings.push_back(
        "node " + id +
        " cannot write a snapshot; correct the cause that journalctl -p err -u kvserver@" + id +
        " names");
  }
  if (const json::value* const connections = status.as_object().if_contains("connections")) {
    for (const json::value& peer : connections->as_array()) {
      if (field(peer, "dial_fails") != "true") continue;
      health.warnings.push_back("node " + id + " cannot dial node " + field(peer, "id") + " at " +
                                field(peer, "raft") +
                                ", so it cannot fetch a snapshot from there; check the firewall "
                                "and that address");
    }
  }
  const json::value* const certificate = status.as_object().if_contains("certificate");
  const std::string expiry = certificate != nullptr ? expiry_warning(*certificate) : "";
  if (!expiry.empty()) health.warnings.push_back("node " + id + ": " + expiry);
}

// Returns the Raft address of the voter `to` if `from` does not hear that voter although it has had
// time to connect. Returns "" otherwise.
std::string unheard_address(const Probe& from, const Probe& to) {
  constexpr std::int64_t seconds_to_connect = 10;
  if (field(from.status, "member") != "true") return {};
  const json::value* const voter = find_member(from.cluster, field(to.status, "id"));
  if (voter == nullptr || !is_voter(*voter) || field(*voter, "health") != "silent") return {};
  const auto uptime = from.status.at("uptime_seconds").to_number<std::int64_t>();
  return uptime < seconds_to_connect ? "" : field(*voter, "raft");
}

// Warns of each pair of voters that both answer kvctl, but do not hear each other. The leader may
// hear both, so its view does not show this.
void warn_of_cut_links(const std::vector<Probe>& probes, Health& health) {
  std::set<std::string> warnings;  // Several URLs may lead to one node.
  for (const Probe& one : probes) {
    for (const Probe& other : probes) {
      if (field(one.status, "id") >= field(other.status, "id")) continue;
      const Row addresses{unheard_address(other, one), unheard_address(one, other)};
      if (addresses[0].empty() || addresses[1].empty()) continue;
      warnings.insert("the voters " + field(one.status, "id") + " and " +
                      field(other.status, "id") +
                      " cannot reach each other, so an election may fail; check the network and "
                      "the firewall between " +
                      boost::algorithm::join(addresses, " and "));
    }
  }
  health.warnings.insert(health.warnings.end(), warnings.begin(), warnings.end());
}

// Warns of a change of members or a promotion that waits, and names the missing links.
void warn_of_waiting_change(const Probe& best, const std::vector<Probe>& probes, Health& health) {
  const std::string why = field(best.status, "change_waits_for");
  if (why == "-") return;
  std::set<std::string> links;  // Several URLs may lead to one node.
  for (const Probe& each : probes) {
    if (field(each.status, "change_waits_for") == "-") continue;
    const std::string id = field(each.status, "id");
    for (const json::value& member : each.cluster.at("members").as_array()) {
      if (field(member, "health") != "silent") continue;
      links.insert("; node " + id + " does not hear node " + field(member, "id") + " at " +
                   field(member, "raft"));
    }
  }
  health.warnings.push_back(why + boost::algorithm::join(links, "") +
                            "; keep all members running, and check the network and the firewall");
}

// Returns a size in a node's status. 0: the node has not answered, or does not report it.
std::uint64_t size_in(const json::value& status, const char* name) {
  const std::string text = field(status, name);
  return text == "-" ? 0 : std::stoull(text);
}

// Warns of each voter in `health.nodes` whose --max-data would refuse or evict keys once it leads.
void warn_of_small_limits(const json::value& best, Health& health) {
  const std::uint64_t data = size_in(best, "bytes");
  std::uint64_t usual = 0;
  for (const json::value& node : health.nodes) {
    if (field(node, "role") == "leader") usual = size_in(node.at("status"), "max_data");
  }
  for (const json::value& node : health.nodes) {
    const std::uint64_t limit = size_in(node.at("status"), "max_data");
    // The last write takes a full cache a little above its limit, and hosts' defaults differ.
    const bool is_exceeded = data >= limit + limit / 8;
    if (!is_voter(node) || limit == 0 || (!is_exceeded && 2 * limit >= usual)) continue;
    health.warnings.push_back(
        "node " + field(node, "id") + " has a --max-data of " + size_text(limit) +
        (is_exceeded ? ", below the data size of " + size_text(data)
                     : ", less than half of the leader's " + size_text(usual)) +
        "; raise it, because it applies to the whole cluster while that node leads");
  }
}

// Returns the ids of the members to which the leader has failed to send a snapshot. Only the leader
// reports this, so its report is used even if it fails its readiness check (say, on a full disk).
std::set<std::string> failed_snapshots(const std::vector<Probe>& probes) {
  std::set<std::string> ids;
  for (const Probe& each : probes) {
    if (field(each.status, "role") != "leader") continue;
    for (const json::value& member : each.cluster.at("members").as_array()) {
      if (field(member, "snapshot_failed") == "true") ids.insert(field(member, "id"));
    }
  }
  return ids;
}

// Adds the member's table row and any problem to `health`, and removes the member's probes from
// `probes`.
void judge_member(const json::value& member, bool lacks_snapshot, std::vector<Probe>& probes,
                  Health& health) {
  const auto is_its = [&](const Probe& each) { return is_probe_of(each, member); };
  const auto found = std::ranges::find_if(probes, is_its);
  const Probe own = found != probes.end() ? *found : Probe{};
  std::erase_if(probes, is_its);
  const std::string state = field(member, "health");
  std::string problem = own.problem;
  if (state != "silent" && lacks_snapshot) {
    problem = state == "storage_full" ? "needs a snapshot, but has no room for it"
                                      : "needs a snapshot, but the last attempt to send one failed";
  }
  if (problem.empty() && state != "ok" && state != "-") {
    problem = state == "storage_full" ? "lacks disk space or file descriptors" : "is " + state;
  }
  if (problem.empty() && field(own.status, "full") == "true") {
    problem = "rejects writes, because the cache is full";
  }
  json::object node = member.as_object();
  node["status"] = own.status;
  add_warnings(own.status, health);
  // Just after a bootstrap, a member may not have announced its HTTP address yet. Show the address
  // at which it answered.
  if (field(member, "http") == "-" && !own.address.empty()) {
    const std::size_t scheme = own.address.find("://");
    node["http"] = own.address.substr(scheme == std::string::npos ? 0 : scheme + 3);
  }
  if (!problem.empty()) {
    node["problem"] = problem;
    health.problems.push_back("node " + field(member, "id") + " " + problem);
  }
  health.nodes.push_back(std::move(node));
}

Health judge(std::vector<Probe> probes) {
  Health health;
  if (std::ranges::all_of(probes, [](const Probe& each) { return each.problem == is_foreign; })) {
    health.failure = Exit::refused;
  }
  const Probe best = *std::ranges::max_element(probes, {}, knowledge_of);
  if (!best.status.is_null()) {
    for (Probe& each : probes) {
      if (each.status.is_null() || field(each.status, "cluster") == field(best.status, "cluster")) {
        continue;
      }
      each = {each.address, {}, {}, "is not in the cluster of " + best.address};
    }
    const std::string leader = field(best.status, "leader");
    if (leader == "0") health.problems.emplace_back("there is no leader");
    warn_of_cut_links(probes, health);
    warn_of_waiting_change(best, probes, health);
    const std::set<std::string> stuck = failed_snapshots(probes);
    for (const json::value& member : best.cluster.at("members").as_array()) {
      judge_member(member, stuck.contains(field(member, "id")), probes, health);
    }
    warn_of_small_limits(best.status, health);
    const json::value* const comparison = best.status.as_object().if_contains("comparison");
    if (comparison != nullptr && field(*comparison, "verdict") == "split") {
      health.problems.push_back("the data of the nodes " + field(*comparison, "differing") +
                                " differs, and no majority decides");
    }
    health.summary = std::to_string(health.nodes.size()) +
                     (health.nodes.size() == 1 ? " member" : " members") + ", node " + leader +
                     " leads, cluster version " + field(best.status, "cluster_version");
  }
  for (const Probe& each : probes) {
    health.problems.push_back(each.address + " " +
                              (each.problem.empty() ? "is not a member" : each.problem));
  }
  return health;
}

void print_health(const Health& health) {
  const std::string problems = boost::algorithm::join(health.problems, "; ");
  print(escaped(problems.empty() ? "healthy: " + health.summary : "unhealthy: " + problems) + "\n");
  if (health.nodes.empty()) return;
  std::vector<Row> rows{{"NODE", "ROLE", "HEALTH", "HTTP", "APPLIED", "KEYS", "DATA", "VERSION"}};
  for (const json::value& node : health.nodes) {
    const json::value& status = node.at("status");
    const std::string bytes = field(status, "bytes");
    const std::string version = field(status, "version");
    rows.push_back({field(node, "id"), field(node, "role"), field(node, "health"),
                    field(node, "http"), field(status.is_null() ? node : status, "applied"),
                    field(status, "keys"), bytes == "-" ? bytes : size_text(std::stoull(bytes)),
                    version.substr(version.find(' ') + 1)});
  }
  print("\n");
  print_table(rows);
  if (!health.warnings.empty()) print("\n");
  for (const std::string& warning : health.warnings) print("warning: " + escaped(warning) + "\n");
}

}  // namespace

Exit show_status(Cache& cache, const Arguments& arguments) {
  const auto begun = std::chrono::steady_clock::now();
  const auto wait = arguments.duration("wait").value_or(Cache::Duration(0));
  Health health = judge(probe_all(cache));
  while (!health.problems.empty() && std::chrono::steady_clock::now() - begun < wait) {
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
    health = judge(probe_all(cache));
  }
  if (arguments.has("json")) {
    const json::array problems(health.problems.begin(), health.problems.end());
    const json::array warnings(health.warnings.begin(), health.warnings.end());
    print_json({{"healthy", problems.empty()},
                {"problems", problems},
                {"warnings", warnings},
                {"nodes", health.nodes}});
  } else {
    print_health(health);
  }
  return health.problems.empty() ? Exit::success : health.failure;
}

}  // namespace kvctl
