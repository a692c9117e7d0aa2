#include "kvserver/diagnosis/diagnosis.hpp"

#include <algorithm>
#include <array>
#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>
#include <string_view>
#include <utility>

#include <libraft/settings.hpp>
#include <libraft/status.hpp>

namespace kv::diagnosis {
namespace {

constexpr std::array<std::string_view, 4> severity_names{"critical", "error", "warning", "notice"};
constexpr std::uint64_t writable_version = 4;  // Below it, this release refuses clients' writes.
constexpr std::uint64_t nearly_full_percent = 90;

// A part of a document. A field that is absent reads as 0, false or empty.
class View {
 public:
  explicit View(const boost::json::value* value) : value_(value) {}

  View operator[](std::string_view name) const {
    const bool is_object = value_ != nullptr && value_->is_object();
    return View(is_object ? value_->get_object().if_contains(name) : nullptr);
  }
  bool is_true() const { return value_ != nullptr && *value_ == true; }
  std::uint64_t number() const {
    return value_ != nullptr ? value_->to_number<std::uint64_t>() : 0;
  }
  std::string text() const {
    if (value_ == nullptr) return {};
    if (!value_->is_string()) return boost::json::serialize(*value_);
    return std::string(value_->get_string());
  }
  std::vector<View> items() const {
    std::vector<View> all;
    if (value_ == nullptr) return all;
    for (const boost::json::value& item : value_->as_array()) all.emplace_back(&item);
    return all;
  }
  // Returns the item of this array that has the id.
  View find(std::uint64_t id) const {
    for (const View item : items()) {
      if (item["id"].number() == id) return item;
    }
    return View(nullptr);
  }

 private:
  const boost::json::value* value_;
};

std::string node_name(std::uint64_t id) { return "node " + std::to_string(id); }

std::string limit_text(std::uint64_t limit) {
  return limit == 0 ? "none" : raft::format_size(limit);
}

std::string key_count(std::uint64_t count, const std::string& kind) {
  return std::to_string(count) + " " + kind + (count == 1 ? " key" : " keys");
}

// Each check adds all that it finds, so that no problem hides another.
class Checks {
 public:
  Checks(View status, View cluster)
      : status_(status), members_(cluster["members"]), id_(status["id"].number()) {}

  std::vector<Finding> run(std::int64_t now) && {
    check_membership();
    check_leader();
    check_copies();
    check_cluster();
    check_room();
    for (const View member : members_.items()) {
      check_peer(member);
      check_health(member["id"].number(), member);
    }
    if (members_.find(id_)["id"].number() == 0) check_health(id_, View(nullptr));
    check_limit();
    check_files();
    check_certificate(now);
    std::ranges::stable_sort(found_, {}, &Finding::severity);
    return std::move(found_);
  }

 private:
  void add(Finding finding) { found_.push_back(std::move(finding)); }

  void check_membership() {
    if (const std::string awaited = status_["waiting_for"].text(); !awaited.empty()) {
      add({.code = "not_member",
           .node = id_,
           .message = node_name(id_) + " does not take part yet",
           .detail = "it waits for " + awaited,
           .remedy = "if this lasts, read its log",
           .log_delay = 15});
    } else if (!status_["member"].is_true()) {
      add({.code = "not_member",
           .node = id_,
           .message = node_name(id_) + " is not a member of the cluster",
           .remedy = "add it with kvctl members add, or stop it",
           .log_delay = 15});
    }
    if (const std::string why = status_["change_waits_for"].text(); !why.empty()) {
      add({.code = "change_waits",
           .severity = Severity::warning,
           .message = why,
           .detail = unheard_members(),
           .remedy = "keep all members running, and check the network and the firewall",
           .log_delay = 15});
    }
  }

  std::string unheard_members() const {
    std::string links;
    for (const View member : members_.items()) {
      if (member["health"].text() != "silent") continue;
      links += (links.empty() ? "" : ", ") + node_name(id_) + " does not hear node " +
               member["id"].text() + " at " + member["raft"].text();
    }
    return links;
  }

  void check_copies() {
    if (status_["copied"].is_true() && status_["leader"].number() != 0) {
      add({.code = "copied",
           .severity = Severity::warning,
           .node = id_,
           .message = "the vote of " + node_name(id_) + " counts only if all voters agree",
           .detail = "its data directory is a copy, and has not caught up",
           .remedy = "keep all voters running; if this lasts and the copy is up to date, run this "
                     "in its directory: rm copied",
           .log_delay = 15});
    }
    for (const View copy : status_["waits_for_copies"].items()) {
      add({.code = "copy_waits",
           .severity = Severity::critical,
           .node = copy.number(),
           .message = "the election waits for all voters, because the data directory of " +
                      node_name(copy.number()) + " is a copy",
           .remedy = "start the other voters, or, if the copy is up to date, run this in its "
                     "directory: rm copied",
           .log_delay = 5});
    }
  }

  // A node learns of dead members before it gives up its leader, or its own leadership.
  void check_leader() {
    if (!status_["member"].is_true()) return;
    const std::uint64_t leader = status_["leader"].number();
    const bool is_heard = leader != 0 && members_.find(leader)["health"].text() != "silent";
    const bool has_majority =
        status_["voters_reached"].number() >= status_["voters_needed"].number();
    if (is_heard && (has_majority || leader != id_)) return;
    Finding finding{.code = "no_leader",
                    .message = "there is no leader",
                    .detail = node_name(id_) + " reaches " + status_["voters_reached"].text() +
                              " of the voters, and a leader needs " +
                              status_["voters_needed"].text(),
                    .remedy = "wait for the election, as reads and writes do",
                    .log_delay = 5};
    if (!status_["waits_for_copies"].items().empty()) finding.remedy = "start the missing nodes";
    if (!has_majority) {
      finding.severity = Severity::critical;
      finding.message = "there is no majority, so reads and writes fail";
      finding.remedy =
          "start or reconnect the missing nodes; only if a majority is lost for good, see "
          "kvserver help recover";
    }
    add(std::move(finding));
  }

  void check_cluster() {
    if (const View comparison = status_["comparison"]; comparison["verdict"].text() == "split") {
      add({.code = "split",
           .severity = Severity::critical,
           .message = "the nodes have different data, and no majority decides",
           .detail = comparison["differing"].items().empty()
                         ? ""
                         : "the data of the nodes " + comparison["differing"].text() + " differs",
           .remedy = "name the node that is right, with kvctl trust or on the dashboard; nothing "
                     "is overwritten until then"});
    }
    if (status_["disk"]["majority_full"].is_true()) {
      add({.code = "disks_full",
           .severity = Severity::critical,
           .message = "too few voters have disk space, so writes fail",
           .remedy = "free space on their disks, or delete keys"});
    }
    // Releases with a lower max_version also write at the first cluster versions.
    const std::string holders = status_["version_waits_for"].text();
    if (status_["cluster_version"].number() < writable_version && !holders.empty() &&
        status_["max_version"].number() >= 6) {
      add({.code = "version_too_old",
           .severity = Severity::critical,
           .message = "writes fail until the cluster version rises",
           .detail = holders,
           .remedy = "run this release on all members, without hold-version",
           .log_delay = 5});
    }
  }

  // The totals are replicated, so all nodes find the same. Only one node knows of its refusals.
  void check_room() {
    const std::uint64_t limit = status_["bytes_max"].number();
    const bool is_counted = !status_["unevictable_bytes"].text().empty();
    const std::uint64_t unevictable = status_[is_counted ? "unevictable_bytes" : "bytes"].number();
    const std::uint64_t percent = limit == 0 ? 0 : 100 * unevictable / limit;
    const std::uint64_t permanent = status_["keys"].number() - status_["keys_with_ttl"].number();
    const std::uint64_t pinned = status_["pinned_keys"].number();
    const std::string detail =
        key_count(permanent, "permanent") +
        (pinned == 0 ? "" : " and " + key_count(pinned, "pinned")) + " cannot be evicted" +
        (is_counted ? ", and take " + std::to_string(percent) + " % of --max-data" : "");
    const std::string remedy =
        "delete keys, give them a time to live without a pin, or raise --max-data";
    const bool is_full = status_["full"].is_true() && unevictable > limit;
    if (is_full) {
      add({.code = "cache_full",
           .severity = Severity::critical,
           .message = "the cache is full and refuses new data",
           .detail = detail,
           .remedy = remedy});
    } else if (is_counted && percent >= nearly_full_percent) {
      add({.code = "cache_nearly_full",
           .severity = Severity::warning,
           .message = "the cache is nearly full",
           .detail = detail,
           .remedy = remedy});
    }
    if (status_["full"].is_true() && !is_full) {
      add({.code = "write_refused",
           .node = id_,
           .message = node_name(id_) + " has refused a write for lack of room",
           .detail = detail,
           .remedy = remedy});
    }
  }

  // Checks the link to a member, and whether the leader can send it a snapshot.
  void check_peer(View member) {
    const std::uint64_t id = member["id"].number();
    const View link = status_["connections"].find(id);
    const std::string health = member["health"].text();
    if (health == "silent") {
      const std::string error = link["connected"].is_true() ? "" : link["last_error"].text();
      add({.code = "silent",
           .node = id,
           .message = node_name(id) + " does not answer",
           .detail = node_name(id_) + " does not hear it at " + member["raft"].text() +
                     (error.empty() ? "" : ": " + error),
           .remedy = "check that it runs, and the network between these nodes",
           .log_delay = 3});
    } else if (member["snapshot_failed"].is_true()) {
      add({.code = "snapshot_needed",
           .node = id,
           .message = node_name(id) + " needs a snapshot, but " +
                      (health == "storage_full" ? "has no room for it"
                                                : "the last attempt to send one failed"),
           .remedy = "make room on its disk and on the leader's, and read the leader's log"});
    }
    if (link["dial_fails"].is_true()) {
      add({.code = "dial_fails",
           .severity = Severity::warning,
           .node = id,
           .message = node_name(id_) + " cannot dial " + node_name(id) + " at " +
                      link["raft"].text() + ", so it cannot fetch a snapshot from there",
           .remedy = "check the firewall and that address"});
    }
  }

  // A node knows its own health even if no membership lists it.
  void check_health(std::uint64_t id, View member) {
    const std::string health = member["health"].text();
    const View own = id == id_ ? status_ : View(nullptr);
    const std::string storage = own["storage"].text();
    if (health == "healing" || storage == "healing") {
      add({.code = "healing",
           .node = id,
           .message = node_name(id) + " is healing its corrupt data, and refuses requests",
           .detail = own["healing"].text(),
           .remedy = "read the cause in its log, and check its disk and memory"});
    } else if (id == id_ && storage != "ok" && storage != "storage_full") {
      add({.code = "failed",
           .node = id,
           .message = node_name(id) + " has stopped working",
           .detail = storage,
           .remedy = "read the last error in its log"});
    }
    if (health == "storage_full" || storage == "storage_full" ||
        member["short_of_space"].is_true() || own["disk"]["writes_paused"].is_true()) {
      add({.code = "disk_full",
           .node = id,
           .message = node_name(id) + " lacks disk space or file descriptors",
           .remedy = "free some, and the node resumes by itself"});
    }
    if (health == "restoring") {
      add({.code = "restoring",
           .node = id,
           .message = node_name(id) + " is restoring a snapshot",
           .remedy = "wait until it has loaded the data",
           .log_delay = 15});
    }
    if (health == "slow") {
      const std::uint64_t sync = member["sync_us"].number();
      const std::uint64_t delay = member["apply_delay_us"].number();
      add({.code = "slow",
           .node = id,
           .message = node_name(id) + " is slow",
           .detail = (sync >= delay ? "a sync of its disk takes " : "its store lags by ") +
                     std::to_string(std::max(sync, delay) / 1000) + " ms",
           .remedy = "check its disk",
           .log_delay = 15});
    }
  }

  void check_limit() {
    const std::uint64_t own = status_["max_data"].number();
    const std::uint64_t leaders = status_["bytes_max"].number();
    const std::uint64_t data = status_["bytes"].number();
    const std::string role = members_.find(id_)["role"].text();
    if ((role != "voter" && role != "leader") || status_["replaying"].is_true()) return;
    const std::string subject = node_name(id_) + " has a --max-data of " + limit_text(own);
    // The last write takes a full cache a little above its limit, and hosts' defaults differ.
    const bool is_exceeded = data >= own + own / 8;
    if (own != 0 && (is_exceeded || 2 * own < leaders)) {
      add({.code = "max_data_small",
           .severity = Severity::warning,
           .node = id_,
           .message =
               subject + (is_exceeded ? ", below the data size"
                                      : ", less than half of the leader's " + limit_text(leaders)),
           .detail = "the data takes " + std::to_string(data) + " bytes",
           .remedy = "raise it, because it applies to the whole cluster while that node leads",
           .log_delay = 2});
    } else if (own != leaders && role == "voter") {
      add({.code = "max_data_differs",
           .severity = Severity::notice,
           .node = id_,
           .message = subject + ", but the leader's is " + limit_text(leaders),
           .remedy = "give all nodes the same, or the limit changes with the leader",
           .log_delay = 2});
    }
  }

  void check_files() {
    const std::string journal = "journalctl -p err -u kvserver@" + std::to_string(id_);
    if (status_["files_unusable"].is_true()) {
      add({.code = "files_unusable",
           .severity = Severity::warning,
           .node = id_,
           .message = node_name(id_) +
                      " cannot use or reload a changed file, so its next start would fail",
           .remedy = "correct the file that " + journal + " names"});
    }
    if (status_["snapshot_failing"].is_true()) {
      add({.code = "snapshot_failing",
           .severity = Severity::warning,
           .node = id_,
           .message = node_name(id_) + " cannot write a snapshot",
           .remedy = "correct the cause that " + journal + " names"});
    }
  }

  void check_certificate(std::int64_t now) {
    const std::string name = status_["certificate"]["name"].text();
    const auto end = static_cast<std::int64_t>(status_["certificate"]["expires_at"].number());
    const std::string when = raft::expiry_warning(end - now);
    if (end == 0 || when.empty()) return;
    const bool is_own = name == "this node's certificate";
    add({.code = "certificate_expires",
         .severity = Severity::warning,
         .node = id_,
         .message = node_name(id_) + ": " + (is_own ? "its certificate" : name) + when,
         .remedy = is_own ? "run kvserver certificates --renew, and copy the new files over those "
                            "of the node"
                          : "replace it as \"Rotating certificates\" in security.md describes"});
  }

  View status_;
  View members_;
  std::uint64_t id_;
  std::vector<Finding> found_;
};

}  // namespace

std::vector<Finding> diagnose(const boost::json::value& status, const boost::json::value& cluster,
                              std::int64_t now) {
  return Checks(View(&status), View(&cluster)).run(now);
}

std::string to_string(const Finding& finding) {
  return finding.message + (finding.detail.empty() ? "" : " (" + finding.detail + ")") + "; " +
         finding.remedy;
}

boost::json::object to_json(const Finding& finding) {
  boost::json::object item;
  item["code"] = finding.code;
  item["severity"] = severity_names.at(static_cast<std::size_t>(finding.severity));
  if (finding.node != 0) item["node"] = finding.node;
  item["message"] = finding.message;
  if (!finding.detail.empty()) item["detail"] = finding.detail;
  item["remedy"] = finding.remedy;
  return item;
}

Finding from_json(const boost::json::value& item) {
  const View view(&item);
  // A severity of a later release counts as the last one.
  const auto rank =
      std::find(severity_names.begin(), severity_names.end() - 1, view["severity"].text()) -
      severity_names.begin();
  return {view["code"].text(),    static_cast<Severity>(rank), view["node"].number(),
          view["message"].text(), view["detail"].text(),       view["remedy"].text()};
}

}  // namespace kv::diagnosis
