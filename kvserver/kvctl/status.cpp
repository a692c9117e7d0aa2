// `kvctl status`: queries the node at each given URL, and merges the problems that they list. It
// adds what no node can know: that a URL fails, and that two running voters miss each other.
#include <boost/algorithm/string/join.hpp>
#include <cstring>
#include <ctime>
#include <future>

#include "kvserver/diagnosis/diagnosis.hpp"
#include "kvserver/kvctl/commands.hpp"

namespace kvctl {
namespace {

namespace json = boost::json;
using kv::diagnosis::Finding;
using kv::diagnosis::Severity;

constexpr const char* is_foreign = "is not a kvserver";

// The result of querying one URL. Both JSON documents are null if the node did not respond.
// NOLINTNEXTLINE(bugprone-exception-escape): the assignment of JSON is not noexcept.
struct Probe {
  std::string address;
  json::value status{};
  json::value cluster{};
  std::string problem{};  // Why the URL does not serve, unless `findings` says that.
  std::vector<Finding> findings{};
};

// NOLINTNEXTLINE(bugprone-exception-escape): as for Probe.
struct Health {
  std::vector<Finding> problems;
  std::vector<Finding> warnings;  // Conditions that will stop a node later.
  std::string summary;            // Shown if the cluster has no problems.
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

// A node before 0.15.0 lists no problems, so kvctl finds them in its documents.
std::vector<Finding> findings_of(const Probe& each) {
  const json::value* const listed = each.status.as_object().if_contains("problems");
  if (listed == nullptr)
    return kv::diagnosis::diagnose(each.status, each.cluster, std::time(nullptr));
  std::vector<Finding> findings;
  for (const json::value& item : listed->as_array()) {
    findings.push_back(kv::diagnosis::from_json(item));
  }
  return findings;
}

bool has_storage(const Probe& each) { return field(each.status, "storage") == "ok"; }

Probe probe(const Cache::Node& node, const Cache& all) {
  Cache cache = client_for(node, all);
  Probe found{node.host + ":" + node.port};
  try {
    json::object status = document(cache, {.path = "/v1/status"});
    found.cluster = document(cache, {.path = "/v1/cluster"});
    found.status = std::move(status);
    found.findings = findings_of(found);
    if (has_storage(found)) cache.request({.path = "/readyz"});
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
  const bool is_ready = each.problem.empty() && has_storage(each);
  if (field(each.status, "role") == "leader") return is_ready ? 4 : 2;
  return field(each.status, "leader") != "0" ? 3 : 1;
}

bool is_probe_of(const Probe& each, const json::value& member) {
  if (!each.status.is_null()) return field(each.status, "id") == field(member, "id");
  const std::string http = field(member, "http");
  return each.address == http || each.address.ends_with("//" + http);
}

// Adds a problem once, however many nodes report it. `is_own`: it is about the reporting node.
void add_finding(const Finding& finding, bool is_own, Health& health) {
  if (finding.severity == Severity::notice) return;
  auto& list = finding.severity == Severity::warning ? health.warnings : health.problems;
  const auto known = std::ranges::find(list, finding.message, &Finding::message);
  if (known == list.end()) {
    list.push_back(finding);
  } else if (is_own) {
    *known = finding;
  } else if (finding.code == "change_waits" &&
             known->detail.find(finding.detail) == std::string::npos) {
    known->detail += (known->detail.empty() ? "" : ", ") + finding.detail;
  }
}

// Any node may be cut off or behind, so only `best` judges the leadership and the other members.
void merge_findings(const Probe& best, const std::vector<Probe>& probes, Health& health) {
  for (const Finding& finding : best.findings) add_finding(finding, false, health);
  for (const Probe& each : probes) {
    for (const Finding& finding : each.findings) {
      const bool is_own = std::to_string(finding.node) == field(each.status, "id");
      if (is_own || finding.severity == Severity::warning || finding.code == "cache_full" ||
          finding.code == "snapshot_needed") {
        add_finding(finding, is_own, health);
      }
    }
  }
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
  for (const Probe& one : probes) {
    for (const Probe& other : probes) {
      if (field(one.status, "id") >= field(other.status, "id")) continue;
      const Row addresses{unheard_address(other, one), unheard_address(one, other)};
      if (addresses[0].empty() || addresses[1].empty()) continue;
      add_finding({.code = "link_cut",
                   .severity = Severity::warning,
                   .message = "the voters " + field(one.status, "id") + " and " +
                              field(other.status, "id") +
                              " cannot reach each other, so an election may fail",
                   .remedy = "check the network and the firewall between " +
                             boost::algorithm::join(addresses, " and ")},
                  false, health);
    }
  }
}

std::vector<std::string> messages_of(const std::vector<Finding>& findings) {
  std::vector<std::string> messages(findings.size());
  std::ranges::transform(findings, messages.begin(), &Finding::message);
  return messages;
}

// Adds the member's table row and any problem to `health`, and removes the member's probes from
// `probes`.
void judge_member(const json::value& member, std::vector<Probe>& probes, Health& health) {
  const auto is_its = [&](const Probe& each) { return is_probe_of(each, member); };
  const auto found = std::ranges::find_if(probes, is_its);
  const Probe own = found != probes.end() ? *found : Probe{};
  std::erase_if(probes, is_its);
  const auto id = member.at("id").to_number<std::uint64_t>();
  if (!own.problem.empty()) {
    // If kvctl gets no answer either, it has the more exact cause.
    std::erase_if(health.problems, [&](const Finding& each) {
      return own.status.is_null() && each.code == "silent" && each.node == id;
    });
    health.problems.push_back({.code = "url_fails",
                               .node = id,
                               .message = "node " + field(member, "id") + " " + own.problem});
  }
  json::object node = member.as_object();
  node["status"] = own.status;
  // Just after a bootstrap, a member may not have announced its HTTP address yet. Show the address
  // at which it answered.
  if (field(member, "http") == "-" && !own.address.empty()) {
    const std::size_t scheme = own.address.find("://");
    node["http"] = own.address.substr(scheme == std::string::npos ? 0 : scheme + 3);
  }
  const auto problem = std::ranges::find(health.problems, id, &Finding::node);
  if (problem != health.problems.end()) {
    const std::string& message = problem->message;
    node["problem"] = message.substr(message.find(' ', std::strlen("node ")) + 1);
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
    merge_findings(best, probes, health);
    warn_of_cut_links(probes, health);
    for (const json::value& member : best.cluster.at("members").as_array()) {
      judge_member(member, probes, health);
    }
    std::ranges::stable_sort(health.problems, {}, &Finding::node);
    const std::string leader = field(best.status, "leader");
    health.summary = std::to_string(health.nodes.size()) +
                     (health.nodes.size() == 1 ? " member" : " members") + ", node " + leader +
                     " leads, cluster version " + field(best.status, "cluster_version");
  }
  for (const Probe& each : probes) {
    const std::string problem = each.problem.empty() ? "is not a member" : each.problem;
    health.problems.push_back({.code = "url_fails", .message = each.address + " " + problem});
  }
  return health;
}

void print_health(const Health& health) {
  const std::string problems = boost::algorithm::join(messages_of(health.problems), "; ");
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
  std::string advice;
  for (const Finding& each : health.problems) {
    if (!each.remedy.empty()) advice += "problem: " + escaped(to_string(each)) + "\n";
  }
  for (const Finding& each : health.warnings)
    advice += "warning: " + escaped(to_string(each)) + "\n";
  if (!advice.empty()) print("\n" + advice);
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
    json::array problems;
    json::array warnings;
    for (const Finding& each : health.problems) problems.emplace_back(each.message);
    for (const Finding& each : health.warnings) warnings.emplace_back(to_string(each));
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
