#include "kvserver/daemon/replacing.hpp"

#include <algorithm>
#include <array>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>
#include <cctype>
#include <chrono>
#include <cstdlib>
#include <ctime>
#include <exception>
#include <filesystem>
#include <functional>
#include <optional>
#include <thread>

#include <libraft/offline.hpp>
#include "kvserver/config/exit_code.hpp"
#include "kvserver/http/client.hpp"
#include "kvserver/input/paths.hpp"
#include "kvserver/store/command.hpp"
#include "kvserver/store/store_choice.hpp"

namespace kv {
namespace {

/// Asks one node of a cluster to remove a member.
class Removal {
 public:
  /// `own` is the cluster id stored in the member's data directory, if any. `role` is an output: it
  /// is set to the member's role if the cluster still lists the member. `role` must outlive this
  /// object.
  Removal(const Contacts& contacts, raft::Address asked, raft::NodeId member, raft::ClusterId own,
          std::optional<raft::Role>& role)
      : client_(context_.get_executor(), asked, contacts.tls, contacts.token, times_),
        asked_(std::move(asked)),
        member_(member),
        own_(own),
        role_(role) {}

  /// Attempts the removal for at most `limit`. If it fails with exit_code::unreachable, a retry on
  /// the same or another node may succeed.
  Failure run(raft::Duration limit) {
    const auto converse = [this]() -> boost::asio::awaitable<void> { result_ = co_await remove(); };
    boost::asio::co_spawn(context_, converse, boost::asio::detached);
    times_->run(context_, limit);
    if (result_) result_.text = to_string(asked_) + ": " + result_.text + times_->remark();
    return result_;
  }

 private:
  boost::asio::awaitable<Failure> remove() {
    const auto status = co_await client_.ask("GET", "/v1/status");
    if (!status || status->status != 200) co_return failure_of(status);
    if (Failure failure = judge(status->body)) co_return failure;
    const auto cluster = co_await client_.ask("GET", "/v1/cluster");
    if (!cluster || cluster->status != 200) co_return failure_of(cluster);
    if (Failure failure = note_role(cluster->body)) co_return failure;
    const std::string target = "/v1/cluster/members/" + raft::to_string(member_);
    const auto removed = co_await client_.ask("DELETE", target);
    // 404 means that an earlier attempt or the operator has already removed the member.
    if (removed && (removed->status == 204 || removed->status == 404)) co_return Failure();
    co_return failure_of(removed);
  }

  static Failure failure_of(const raft::Result<HttpAnswer>& answer) {
    if (!answer) return {exit_code::unreachable, answer.error().detail};
    if (answer->status == 401 || answer->status == 403) {
      return {exit_code::usage, "give a token with the role admin in --join-token-file"};
    }
    return {exit_code::unreachable, "it answers with status " + std::to_string(answer->status)};
  }

  // Checks whether the member may be removed, given the contacted node's status response `body`.
  // This keeps a wrong --join or --node from removing a healthy member.
  Failure judge(const std::string& body) const {
    try {
      const boost::json::value status = boost::json::parse(body);
      const auto number = [](const boost::json::value& object, const char* name) {
        return object.at(name).to_number<std::uint64_t>();
      };
      const std::string cluster = status.at("cluster").as_string().c_str();
      if (number(status, "leader") == 0 ||
          number(status, "voters_reached") < number(status, "voters_needed")) {
        return {exit_code::unreachable, "it has no leader or no majority"};
      }
      if (own_ && cluster != raft::to_string(own_)) {
        return {exit_code::identity,
                "it belongs to cluster " + cluster + ", but this node to " + raft::to_string(own_)};
      }
      if (number(status, "cluster_version") > machine_version) {
        return {exit_code::newer_format, "its cluster needs a newer release than this one"};
      }
      const auto is_running = [&](const boost::json::value& peer) {
        return number(peer, "id") == member_.value && peer.at("connected").as_bool();
      };
      if (number(status, "id") == member_.value ||
          std::ranges::any_of(status.at("connections").as_array(), is_running)) {
        return {exit_code::unreachable,
                "node " + raft::to_string(member_) + " is running; stop it, or correct --node"};
      }
      return {};
    } catch (const std::exception&) {
      return {exit_code::unreachable, "it is not a kvserver"};
    }
  }

  Failure note_role(const std::string& body) {
    try {
      const boost::json::value cluster = boost::json::parse(body);
      for (const boost::json::value& member : cluster.at("members").as_array()) {
        if (member.at("id").to_number<std::uint64_t>() != member_.value) continue;
        role_ =
            member.at("role").as_string() == "learner" ? raft::Role::learner : raft::Role::voter;
      }
      return {};
    } catch (const std::exception&) {
      return {exit_code::unreachable, "it is not a kvserver"};
    }
  }

  boost::asio::io_context context_{1};
  const std::shared_ptr<DialTimes> times_ = std::make_shared<DialTimes>();
  HttpClient client_;
  const raft::Address asked_;
  const raft::NodeId member_;
  const raft::ClusterId own_;
  std::optional<raft::Role>& role_;
  Failure result_{exit_code::unreachable, "no answer in time"};
};

// Asks each address in `contacts` in turn to remove this node from the cluster. On success,
// `contacts` keeps only the address that performed the removal.
Failure remove_from_cluster(const Options& options, Contacts& contacts, raft::ClusterId own,
                            std::optional<raft::Role>& role) {
  constexpr auto attempt_time = std::chrono::seconds(5);
  const auto until = std::chrono::steady_clock::now() + options.join_timeout;
  for (;;) {
    std::string reasons;
    for (const raft::Address& address : contacts.addresses) {
      Failure failure = Removal(contacts, address, options.node, own, role).run(attempt_time);
      if (!failure) contacts.addresses = {address};
      if (failure.exit_code != exit_code::unreachable) return failure;
      reasons += (reasons.empty() ? "" : "; ") + failure.text;
    }
    if (std::chrono::steady_clock::now() >= until) return {exit_code::unreachable, reasons};
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
}

// Appends the other members' HTTP addresses to `addresses`.
void add_members(const raft::Membership& membership, raft::NodeId self,
                 std::vector<raft::Address>& addresses) {
  for (const raft::Member& member : membership.members) {
    const auto address = raft::parse_address(member.attributes);
    if (member.id == self || !address || std::ranges::count(addresses, *address) != 0) continue;
    addresses.push_back(*address);
  }
}

// Does so for the last membership that can be read from the log.
void add_members(const raft::Inspection& found, raft::NodeId self,
                 std::vector<raft::Address>& addresses) {
  for (const auto& [id, group] : found.groups) {
    if (group.memberships.empty()) continue;
    add_members(*group.memberships.back().membership, self, addresses);
  }
}

// Returns the node's role in the latest logged membership that includes the node. A learner
// awaiting promotion counts as a voter.
std::optional<raft::Role> role_in(const raft::Inspection& found, raft::NodeId self) {
  std::optional<raft::Role> role;
  for (const auto& [id, group] : found.groups) {
    for (const raft::LoggedMembership& logged : group.memberships) {
      const raft::Member* member = logged.membership->find(self);
      if (member == nullptr) continue;
      const bool is_learner = member->role == raft::Role::learner && !member->promote;
      role = is_learner ? raft::Role::learner : raft::Role::voter;
    }
  }
  return role;
}

std::string time_label() {
  const std::time_t now = std::time(nullptr);
  std::tm parts{};
  std::array<char, 32> text{};
  static_cast<void>(
      std::strftime(text.data(), text.size(), "%Y%m%dT%H%M%SZ", ::gmtime_r(&now, &parts)));
  return text.data();
}

Failure cannot_move(const raft::Error& error) {
  const bool is_forbidden = error.code == raft::Errc::invalid_argument;
  return {is_forbidden ? exit_code::permission : exit_code::cannot_create, error.detail};
}

// Whether a replacement with the node's own flags would know the HTTP address of another member.
// Returns nothing if that depends on a log that the node still holds open, but could not load.
std::optional<bool> knows_member(const Options& options, const FailedNode& node) {
  if (!options.join.empty() && !node.is_founding) return true;
  std::vector<raft::Address> addresses;
  std::vector<std::string> folders = node_files(options.data).set_aside_folders();
  if (node.membership) {
    add_members(*node.membership, options.node, addresses);
  } else if (!node.is_founding) {
    folders.push_back(options.data);
  }
  for (const std::string& folder : folders) {
    if (!addresses.empty()) break;
    const auto found = raft::inspect(folder, raft::MachineKind::is_durable);
    if (!found && found.code() == raft::Errc::busy) return std::nullopt;
    if (found) add_members(*found, options.node, addresses);
  }
  return !addresses.empty();
}

// Appends --NAME=VALUE, which also overrides the configuration file and the environment. Removes an
// earlier use of that flag, since none may occur twice.
void set_flag(std::vector<std::string>& words, const std::string& name, const std::string& value) {
  const auto given = std::ranges::find_if(words, [&](const std::string& word) {
    const std::string flag = word.substr(0, word.find('='));
    return flag == "--" + name || flag == "-" + name;
  });
  if (given != words.end()) {
    const bool is_value_next = given + 1 != words.end() && !given[1].starts_with('-');
    words.erase(given, given + (is_value_next ? 2 : 1));
  }
  words.push_back("--" + name + "=" + value);
}

std::vector<std::string> completed(std::vector<std::string> words, const Options& options,
                                   bool needs_join) {
  if (!options.token_file.empty() && options.join_token_file.empty()) {
    set_flag(words, "join-token-file", options.token_file);
  }
  if (!needs_join) return words;
  if (options.bootstrap) set_flag(words, "bootstrap", "false");
  if (options.bootstrap && !options.restore.empty()) set_flag(words, "restore", "");
  set_flag(words, "join", "HOST:PORT");
  return words;
}

}  // namespace

Failure prepare_replacement(Options& options, Contacts& contacts, const raft::LogWriter& log) {
  const std::string node = "node " + raft::to_string(options.node);
  if (options.dev) return {exit_code::usage, "a node with --dev has no cluster to return to"};
  if (Failure failure = refuse_foreign_folder(options.data)) return failure;
  raft::ClusterId own;
  std::optional<raft::Role> logged_role;
  const auto found = raft::inspect(options.data, raft::MachineKind::is_durable);
  if (!found && found.code() != raft::Errc::data_missing) {
    return {exit_code_of(found.code()), found.error().detail};
  }
  if (found) {
    if (const auto& identity = found->identity) {
      if (identity->id != options.node) {
        return {exit_code::identity,
                options.data + " is of node " + raft::to_string(identity->id) + ", not of " + node};
      }
      own = identity->cluster;
    }
    add_members(*found, options.node, contacts.addresses);
    logged_role = role_in(*found, options.node);
  }
  // An interrupted replacement may have moved the node's files to a subfolder. Look there too for
  // the cluster id, the node's role and the kind of store.
  std::vector<std::string> folders{options.data};
  const bool is_joining = found && found->identity && found->identity->joining;
  for (const std::string& kept : node_files(options.data).set_aside_folders()) {
    if (own && !contacts.addresses.empty() && (logged_role || !is_joining)) break;
    folders.push_back(kept);
    const auto former = raft::inspect(kept, raft::MachineKind::is_durable);
    if (!former) continue;
    if (!own && former->identity) own = former->identity->cluster;
    add_members(*former, options.node, contacts.addresses);
    if (!logged_role) logged_role = role_in(*former, options.node);
  }
  if (contacts.addresses.empty()) {
    return {exit_code::usage, options.data +
                                  " names no other member; add --join=HOST:PORT with the --http "
                                  "address of one, in place of any --bootstrap"};
  }
  std::optional<raft::Role> role = logged_role;
  const auto movable = node_files(options.data).check_set_aside();
  Failure refusal =
      movable ? remove_from_cluster(options, contacts, own, role) : cannot_move(movable.error());
  if (refusal) {
    refusal.text = node + " is not replaced, and its files stay in place: " + refusal.text;
    return refusal;
  }
  // Rejoin as a learner only if the node was meant to stay one. `role`, which the cluster reports,
  // is also `learner` for a future voter that is still catching up. `logged_role`, from this node's
  // own log, counts such a node as a voter.
  options.joins_as_learner = role == raft::Role::learner && logged_role != raft::Role::voter;
  log.warning("replacing " + node +
              ": the cluster has removed the former member; it returns as a " +
              (options.joins_as_learner ? "learner" : "voter"));

  const auto has_store = [](const std::string& folder) {
    return store_in(folder) == StoreKind::rocksdb;
  };
  if (!options.store && std::ranges::any_of(folders, has_store)) options.store = StoreKind::rocksdb;
  if (node_files(options.data).has_data()) {
    const auto kept = node_files(options.data).set_aside(time_label());
    if (!kept) return cannot_move(kept.error());
    log.warning("its files are kept in " + *kept +
                "; delete them, and what links there lead to, when you no longer need them");
  }
  options.bootstrap = false;
  options.members.clear();
  options.restore.clear();
  options.join_wait = false;
  options.join = contacts.addresses;
  return {};
}

std::string replacement_advice(const Options& options, const FailedNode& node) {
  const std::optional<bool> knows = knows_member(options, node);
  const bool needs_join = !knows.value_or(true);
  const std::vector<std::string> words = completed(node.words, options, needs_join);
  std::string text;
  // A replacement refuses the directory of another cluster.
  if (node.is_refused && node.membership && node.membership->members.size() == 1) {
    text =
        "; this node has created a second cluster; to keep it, as after a recovery, stop the nodes "
        "of the old one; to return to the old one, first move the files out of " +
        options.data;
  }
  text +=
      "; while the other members have a majority, one command replaces this node and keeps its "
      "files: ";
  if (std::getenv("NOTIFY_SOCKET") != nullptr) {
    // The unit has only the settings of the configuration file.
    text += "systemctl start kvserver-replace@" + raft::to_string(options.node) +
            (words == node.words ? "" : " (once its configuration has the following flags)") +
            ", or by hand, as the owner of the data: ";
  }
  for (std::size_t at = 0; at < words.size(); ++at) {
    const std::string word = input::quoted_for_shell(words[at]);
    text += at == 0 ? word + " replace" : " " + word;
  }
  if (!knows.has_value()) text += "; add --join=HOST:PORT if the log is unreadable";
  if (!knows.value_or(false)) text += "; HOST:PORT is the --http address of a running member";
  return text;
}

}  // namespace kv
