#include "kvserver/daemon/joining.hpp"

#include <algorithm>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include <libraft/offline.hpp>
#include <libraft/settings.hpp>
#include "kvserver/config/exit_code.hpp"
#include "kvserver/daemon/replacing.hpp"
#include "kvserver/daemon/secrets.hpp"
#include "kvserver/daemon/system.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;

constexpr const char* join_flag = "--join=HOST:PORT with the --http address of any of its nodes";

std::string ways_to_begin(const Options& options) {
  const std::string found = options.members.empty()
                                ? "add --bootstrap or --members"
                                : "list node " + raft::to_string(options.node) + " in --members";
  return "To create a new cluster, " + found + "; to join one, add " + join_flag;
}

bool shows_cluster(const raft::Result<JoinTarget>& answer) {
  return answer || answer.code() == raft::Errc::conflict;
}

}  // namespace

Failure refuse_to_guess(const Options& options) {
  const bool begins = options.bootstrap || options.listed() != nullptr || options.join_wait ||
                      !options.join.empty();
  if (Failure failure = refuse_misplaced_data(options.data)) return failure;
  if (node_files(options.data).has_data()) return {};
  if (!begins)
    return {exit_code::usage,
            raft::without_secrets(options.data) + " holds no data. " + ways_to_begin(options)};
  return verify_restore(options);
}

Failure verify_restore(const Options& options) {
  if (options.restore.empty() || !options.is_founder()) return {};
  if (node_files(options.data).has_data()) return {};
  const auto backup = raft::verify_backup(options.restore);
  if (backup) return {};
  const bool is_newer = backup.code() == raft::Errc::newer_format;
  std::string why = raft::without_secrets(backup.error().detail);
  std::error_code ignored;
  if (std::filesystem::is_other(options.restore, ignored)) {
    why = options.restore + " is a pipe or a device; save the backup as an unpacked file first";
  } else if (!std::filesystem::exists(options.restore, ignored) &&
             std::getenv("NOTIFY_SOCKET") != nullptr) {
    why += "; the systemd unit hides /tmp, /home and /root, so put the backup into /etc/kvserver";
  }
  return {is_newer ? exit_code::newer_format : exit_code::data_missing, "--restore: " + why};
}

bool can_heal(const std::string& data) {
  const auto found = raft::inspect(data, raft::MachineKind::is_durable);
  if (!found || !found->findings.empty() || found->groups.empty()) return false;
  const auto& memberships = found->groups.begin()->second.memberships;
  if (memberships.empty()) return false;
  const raft::Membership& last = *memberships.back().membership;
  return last.members.size() > 1 && last.version.library >= 2;
}

asio::awaitable<std::optional<raft::Founding>> Joining::decide() {
  const raft::NodeIdentity identity = node_.identity();
  // An interrupted join may not have added this node, so contact the --join addresses again.
  const bool asks_again = identity.joining && !options_.join.empty();
  if (identity.cluster && !asks_again) co_return resume(identity);
  if (const Failure failure = refuse_token_without_tls(options_)) {
    shutdown_.fail(failure.exit_code, failure.text);
    co_return std::nullopt;
  }
  if (!options_.restore.empty()) {
    // Wait about a second, so that two restores in quick succession start at different log indexes.
    // A restored log starts at the wall-clock time in microseconds, rounded up to a multiple of
    // `skipped_indexes_min`.
    asio::steady_timer pause(node_.executor(),
                             std::chrono::microseconds(raft::skipped_indexes_min));
    co_await pause.async_wait(asio::as_tuple(asio::deferred));
    if (shutdown_.has_begun()) co_return std::nullopt;
  }
  if (options_.listed() != nullptr && !options_.join_wait) co_return co_await found_or_join();
  if (!options_.join.empty()) co_return co_await join();
  if (options_.bootstrap && !node_files(options_.data).set_aside_folders().empty()) {
    shutdown_.fail(exit_code::usage,
                   data_ +
                       " is being replaced, so --bootstrap would create a second cluster; repeat "
                       "`kvserver replace`, or delete its folders replaced-*");
    co_return std::nullopt;
  }
  raft::Founding founding;
  founding.bootstrap = options_.bootstrap;
  founding.backup = options_.restore;
  founding.wait_to_be_added = options_.join_wait;
  // A node that was waiting to be added keeps waiting after a restart, even without --join=wait.
  if (options_.bootstrap || options_.join_wait || identity.joining) co_return founding;
  shutdown_.fail(exit_code::usage,
                 data_ + " belongs to no cluster yet. " + ways_to_begin(options_));
  co_return std::nullopt;
}

// Decides how a node listed in --members starts. If a --join address leads to a cluster, the node
// joins that cluster. Otherwise it begins a bootstrap. A bootstrap requires all listed nodes to
// agree, so it cannot succeed if any of them is already in a cluster.
asio::awaitable<std::optional<raft::Founding>> Joining::found_or_join() {
  const auto target = co_await ask_for_cluster(contacts_);
  if (shutdown_.has_begun()) co_return std::nullopt;
  if (shows_cluster(target)) co_return co_await join();
  if (!options_.join.empty()) log_.info("--join leads to no cluster yet: " + target.error().detail);
  is_founding_ = true;
  raft::Founding founding;
  founding.initial_members = options_.members;
  founding.backup = options_.restore;
  founding.join_timeout = options_.join_timeout;
  co_return founding;
}

asio::awaitable<std::optional<raft::Founding>> Joining::reconsider() {
  if (!is_founding_ || options_.join.empty()) co_return std::nullopt;
  asio::steady_timer pause(node_.executor());
  while (!has_met_cluster_) {
    pause.expires_after(std::chrono::milliseconds(500));
    co_await pause.async_wait(asio::as_tuple(asio::deferred));
    if (has_met_cluster_) break;
    if (shutdown_.has_begun() || node_.identity().cluster) co_return std::nullopt;
    const auto target = co_await ask_for_cluster(contacts_);
    if (shows_cluster(target) && !node_.identity().cluster) has_met_cluster_ = true;
  }
  if (shutdown_.has_begun()) co_return std::nullopt;
  log_.warning("a cluster exists already, so this node joins it instead of creating one");
  co_await node_.async_stop_group({}, raft::Duration{0}, asio::as_tuple(asio::deferred));
  is_founding_ = false;
  if (shutdown_.has_begun()) co_return std::nullopt;
  co_return co_await join();
}

// Whether this node should join a cluster after its bootstrap failed with `error`. It should if a
// peer already belongs to a cluster.
bool Joining::joins_after(const raft::Error& error) {
  if (!is_founding_ || options_.join.empty() || node_.identity().cluster) return false;
  const bool is_met = error.cause == raft::Cause::cluster_exists;
  has_met_cluster_ = has_met_cluster_ || is_met;
  return is_met;
}

// Returns the startup settings for a data directory that already belongs to a cluster or is joining
// one. The node stays with that cluster regardless of the flags. --bootstrap is passed on, but
// libraft uses it only to finish an interrupted bootstrap.
raft::Founding Joining::resume(const raft::NodeIdentity& identity) {
  raft::Founding founding;
  founding.bootstrap = options_.bootstrap;
  founding.initial_members = options_.members;  // Supplies the members' new addresses, if any.
  founding.join_timeout = options_.join_timeout;
  if (options_.join_wait) log_.info(ignored("--join", identity));
  if (!options_.restore.empty()) log_.warning(ignored("--restore", identity));
  if (!options_.join.empty()) {
    asio::co_spawn(node_.executor(), look_for_members(identity), asio::detached);
  }
  return founding;
}

// Stores `group`, and checks that the nodes in --members have not each bootstrapped a separate
// single-node cluster by mistake.
//
// If this node is its cluster's only member, it asks the other listed nodes for their cluster ids,
// and exits if one differs from its own. Being alone is not proof enough, because a cluster can
// shrink to one node. The check runs only at startup, so nodes already serving keep running.
void Joining::attach(const raft::Group& group) {
  group_ = &group;
  if (is_founding_ || options_.members.empty()) return;
  if (!group.status().is_member || !is_only_member()) return;
  log_.warning(ignored("--members", node_.identity()) + ", and is its only member");
  for (const raft::InitialMember& listed : options_.members) {
    if (listed.id == options_.node) continue;
    node_.identify(listed.address, [this](const raft::Result<raft::NodeIdentity>& other) {
      if (!other || !other->cluster || other->cluster == node_.identity().cluster) return;
      if (shutdown_.has_begun() || !is_only_member()) return;
      refuse_other_cluster("--members", other->cluster);
    });
  }
}

void Joining::refuse_other_cluster(const std::string& flag, raft::ClusterId other) {
  const bool heeds_members = !options_.members.empty() && group_ != nullptr && is_only_member();
  const std::string flags = !heeds_members          ? "--join"
                            : options_.join.empty() ? "--members"
                                                    : "--join and --members";
  shutdown_.fail(exit_code::identity,
                 leads_to(flag, other) +
                     "to make one cluster, keep one of them running, and start the nodes of the "
                     "other with --join and an empty directory for --data; to keep both, start "
                     "this node without " +
                     flags);
}

std::string Joining::leads_to(const std::string& flag, raft::ClusterId other) const {
  return data_ + " belongs to a node of cluster " + raft::to_string(node_.identity().cluster) +
         ", but " + flag + " leads to cluster " + raft::to_string(other) + "; ";
}

// Checks that the --join addresses belong to this node's own cluster, and contacts the members that
// they report. If all Raft addresses have changed, this is the only way to find the members. Runs
// in the background, because nodes that start together would otherwise wait for each other.
asio::awaitable<void> Joining::look_for_members(raft::NodeIdentity identity) {
  constexpr auto patience = std::chrono::seconds(5);
  auto until = std::chrono::steady_clock::now() + patience;
  asio::steady_timer pause(node_.executor());
  for (bool was_told = false; !shutdown_.has_begun(); was_told = true) {
    const auto target = co_await ask_for_cluster(contacts_);
    if (shutdown_.has_begun()) co_return;
    if (group_ == nullptr) until = std::chrono::steady_clock::now() + patience;
    const bool is_alone = group_ != nullptr && is_only_member();
    const bool is_led = group_ != nullptr && group_->status().leader;
    if (target && target->cluster != identity.cluster) {
      // The --join address leads to a different cluster. If this node is the sole member of its own
      // cluster, exit at once. Otherwise exit only if it has no leader after `patience`.
      //
      // Waiting helps if the node at that address is a member that lost its disk and bootstrapped a
      // new cluster by mistake. That member stops when this node connects to it, and the original
      // cluster can then elect a leader.
      if (is_alone || (!is_led && std::chrono::steady_clock::now() > until)) {
        co_return refuse_other_cluster("--join", target->cluster);
      }
      if (!was_told) {
        log_.warning(leads_to("--join", target->cluster) +
                     "this node stays with the members that it knows");
      }
    } else if (!was_told) {
      log_.info(ignored("--join", identity) + (target ? "" : " (" + target.error().detail + ")"));
    }
    if (is_led) co_return;
    if (target) {
      for (const std::string& address : target->raft) node_.introduce_to(address);
    }
    pause.expires_after(std::chrono::seconds(1));
    co_await pause.async_wait(asio::as_tuple(asio::deferred));
  }
}

// Asks a member over HTTP to add this node as a learner. libraft's own join request cannot be used,
// because it always promotes the joining node to voter.
asio::awaitable<void> Joining::ask_to_be_added(std::string http_address) {
  boost::json::object member;
  member["id"] = options_.node.value;
  member["raft"] = node_.address();
  member["http"] = http_address;
  member["role"] = "learner";
  Contacts contacts = contacts_;
  contacts.new_member = boost::json::serialize(member);
  const auto added = co_await find_cluster(contacts, options_.join_timeout, log_);
  if (added || shutdown_.has_begun()) co_return;
  const raft::Error why{raft::Errc::timed_out, added.error().detail};
  shutdown_.fail(exit_code::unreachable,
                 "no member adds this node as a learner: " + why.detail + advice(why));
}

// Waits until this node receives a membership that includes it. This can be slow, because a large
// snapshot may have to arrive first.
asio::awaitable<void> Joining::wait_until_accepted() const {
  // Do not wait during a bootstrap: the other nodes might be started only after this one is ready.
  if (is_founding_) co_return;
  asio::steady_timer pause(node_.executor());
  while (!options_.join.empty() && !group_->status().is_member && !shutdown_.has_begun()) {
    notify("EXTEND_TIMEOUT_USEC=10000000");
    pause.expires_after(std::chrono::milliseconds(100));
    co_await pause.async_wait(asio::as_tuple(asio::deferred));
  }
}

bool Joining::is_only_member() const {
  return group_->status().membership.membership->members.size() <= 1;
}

std::string Joining::ignored(const std::string& flag, const raft::NodeIdentity& identity) const {
  return flag + " is ignored: " + data_ + " belongs to a node of cluster " +
         raft::to_string(identity.cluster) + " already";
}

asio::awaitable<std::optional<raft::Founding>> Joining::join() {
  if (!options_.restore.empty()) log_.warning("--restore is ignored: this node joins a cluster");
  const auto started = std::chrono::steady_clock::now();
  auto target = co_await find_cluster(contacts_, options_.join_timeout, log_);
  if (shutdown_.has_begun()) co_return std::nullopt;
  if (!target) {
    shutdown_.fail(exit_code::unreachable,
                   "cannot join a cluster: " + target.error().detail +
                       "; check that --join has the --http address of a running member");
    co_return std::nullopt;
  }
  raft::Founding founding;
  founding.cluster = target->cluster;
  founding.wait_to_be_added = options_.joins_as_learner;
  if (!founding.wait_to_be_added) founding.join = target->raft;
  // Keep the timeout positive, because 0 means no timeout.
  founding.join_timeout =
      std::max<raft::Duration>(options_.join_timeout - (std::chrono::steady_clock::now() - started),
                               std::chrono::milliseconds(100));
  log_.info("joining cluster " + raft::to_string(founding.cluster) + " through " +
            target->raft.front());
  co_return founding;
}

int Joining::exit_code_for(raft::Errc error) const {
  const bool is_list_wrong = is_founding_ && error == raft::Errc::invalid_argument;
  return is_list_wrong ? exit_code::usage : exit_code_of(error);
}

std::string Joining::advice(const raft::Error& failure) const {
  const raft::Errc error = failure.code;
  if (error == raft::Errc::id_taken) {
    const std::string node = raft::to_string(options_.node);
    // Advise removing the member that holds this node's id. If this node is configured to
    // bootstrap, also advise --join. Without it, the node could create a second cluster after the
    // removal.
    const bool lacks_join = is_founding_ || options_.bootstrap;
    const std::string where =
        lacks_join || options_.join.empty() ? "HOST:PORT" : to_string(options_.join.front());
    const std::string flag = options_.bootstrap      ? "replace --bootstrap by --join=HOST:PORT"
                             : options_.join.empty() ? "add --join=HOST:PORT"
                                                     : "add HOST:PORT to --join";
    return "; or remove that member with kvctl members remove " + node + " --urls=" + where +
           (lacks_join ? ", " + flag : "") + ", and start this node again";
  }
  if (error == raft::Errc::conflict && options_.bootstrap) {
    return std::string("; in place of --bootstrap, give this node ") + join_flag;
  }
  if (error == raft::Errc::conflict && is_founding_) {
    return std::string(
               "; to join a cluster that exists, start this node while that runs, and give it ") +
           join_flag;
  }
  if (error == raft::Errc::removed) {
    return "; to keep this node away, disable its service before you delete its data; to come back "
           "as a new member, empty " +
           data_ + " and start this node with --join=HOST:PORT, the --http address of any member";
  }
  // The timeout of a bootstrap can also mean that peers cannot reach this node.
  if (error == raft::Errc::timed_out &&
      (is_founding_ || failure.cause == raft::Cause::not_reached)) {
    return "; others dial this node at " + node_.address() + ", which --advertise-raft sets";
  }
  return {};
}

}  // namespace kv
