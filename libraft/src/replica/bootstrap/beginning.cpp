#include "replica/bootstrap/beginning.hpp"

#include <algorithm>
#include <utility>

#include "replica/bootstrap/admission.hpp"
#include "replica/bootstrap/recovery.hpp"
#include "replica/error_texts.hpp"

namespace raft::replica {
namespace {

/// Comes before the seeds, if any, while the node waits until a member adds it.
const std::string wait_marker = "wait";

bool is_empty(const RecoveredLog& log) {
  return log.last.value == 0 && (log.hard_state == HardState{} || log.hard_state.erased);
}

void warn_of_unused_backup(const GroupOptions& options, const util::Log& log, const char* reason) {
  if (options.founding.backup.empty()) return;
  RAFT_LOG(log, warning, "the backup " + options.founding.backup + " is not restored: " + reason);
}

/// Refuses a bootstrap that would create a second group beside the one that is meant.
Result<void> check_bootstrap(const GroupOptions& options, NodeId id, const RecoveredLog& nothing) {
  const Founding& founding = options.founding;
  const auto is_other = [id](const InitialMember& member) { return member.id != id; };
  if (founding.bootstrap && (founding.wait_to_be_added || !founding.join.empty())) {
    return Error{Errc::invalid_argument,
                 "the options say both to bootstrap a cluster and to join one: choose one of them"};
  }
  if (founding.bootstrap && std::ranges::any_of(founding.initial_members, is_other)) {
    return Error{Errc::invalid_argument,
                 "the options say to bootstrap alone, but name other members: remove "
                 "bootstrap_alone(), or each node would create a cluster of its own"};
  }
  if (!nothing.hard_state.erased) return {};
  return Error{Errc::conflict, "group " + to_string(options.group) +
                                   " was erased on this node and may live on elsewhere: join it, "
                                   "or create a group with another id"};
}

}  // namespace

Beginning::Beginning(const GroupOptions& options, Home home, const Ports& ports)
    : start_(options, std::move(home), ports),
      bootstrap_(start_, {[this](RecoveredLog log) { state_ = std::move(log); },
                          [this](ClusterId cluster) { adopt_cluster(cluster); }}),
      search_(options.founding, start_.home.address) {}

Result<std::optional<RecoveredLog>> Beginning::open(const util::ProgressLog& progress) {
  Result<RecoveredLog> recovered = ports_.store.recover(progress);
  if (!recovered) return recovered.error();
  if (recovered->hard_state.erased.is_final()) return was_deleted(options_.group);
  if (is_empty(*recovered)) return begin(*std::move(recovered));
  const Founding& founding = options_.founding;
  const ClusterId own = ports_.identity.identity()->cluster;
  if (!own) {
    return Error{Errc::corrupt, "the identity names no cluster, but its log goes on to " +
                                    to_string(recovered->last) +
                                    ": they are not of the same directory"};
  }
  if (founding.cluster && founding.cluster != own) return belongs_to(own, founding.cluster);
  if (const auto fits = start_.check_machine(*recovered, false); !fits) return fits.error();
  // While joining, the node may have voted or received entries that were never committed.
  const bool still_joins = ports_.identity.identity()->joining.contains(options_.group);
  if (still_joins && !founding.join.empty()) {
    if (const auto written = join(founding.join); !written) return written.error();
  } else if (founding.bootstrap || founding.wait_to_be_added || !founding.join.empty()) {
    RAFT_LOG(ports_.log, info,
             "this node is a member already, so it neither creates nor joins a cluster");
  }
  warn_of_unused_backup(options_, ports_.log, "the data directory holds a member already");
  if (still_joins) return std::optional(*std::move(recovered));
  if (const auto finished = finish_recovery(start_, *recovered, progress); !finished) {
    return finished.error();
  }
  state_.emplace<Started>();
  return std::optional(*std::move(recovered));
}

/// The log is empty: the options say what to do, or an interrupted attempt to join does.
Result<std::optional<RecoveredLog>> Beginning::begin(RecoveredLog nothing) {
  const Founding& founding = options_.founding;
  bootstrap_.listen_first();
  std::vector<std::string> seeds = founding.join;
  if (founding.wait_to_be_added) seeds = {wait_marker};
  // A way to join goes before the list, which a program may give to all its nodes.
  const bool founds = founding.bootstrap || (seeds.empty() && !founding.initial_members.empty());
  if (founds && start_.is_joining_known_cluster()) {
    RAFT_LOG(ports_.log, info, "this node is joining a cluster, so it creates none");
  } else if (founds) {
    if (const auto meant = check_bootstrap(options_, start_.self().id, nothing); !meant) {
      return meant.error();
    }
    Result<std::optional<RecoveredLog>> log = bootstrap_.begin(nothing);
    if (log && *log) state_.emplace<Started>();
    if (!log || *log || bootstrap_.is_founder()) return log;
    seeds = {wait_marker};
  }
  if (const auto fits = start_.check_machine(nothing, false); !fits) return fits.error();
  warn_of_unused_backup(options_, ports_.log,
                        bootstrap_.is_active()
                            ? "only the member with the smallest id reads a backup"
                            : "this node bootstraps no cluster");
  // The mark lets the node adopt the founder's cluster. One for each of thousands of groups would
  // take two writes of the whole identity.
  const auto own = ports_.identity.identity();
  if (bootstrap_.is_active() && (own->cluster || !own->joining.empty()))
    return std::optional(std::move(nothing));
  if (!seeds.empty()) {
    if (const auto written = join(std::move(seeds)); !written) return written.error();
  }
  if (!ports_.identity.identity()->joining.contains(options_.group)) {
    return Error{Errc::invalid_argument,
                 ports_.identity.identity()->cluster
                     ? "this node has no data of group " + to_string(options_.group) +
                           ": bootstrap it or join it"
                     : "the data directory is empty: bootstrap a cluster or join one"};
  }
  return std::optional(std::move(nothing));
}

// Cluster and seeds are written in one step: with the cluster alone, a restarted node would
// know no address to ask.
Result<void> Beginning::join(std::vector<std::string> seeds) {
  const ClusterId cluster = options_.founding.cluster;
  const ClusterId own = ports_.identity.identity()->cluster;
  // All groups of a node belong to one cluster.
  if (cluster && own && own != cluster) return belongs_to(own, cluster);
  return ports_.identity.change_identity([&](storage::Identity& identity) {
    if (cluster) identity.cluster = cluster;
    identity.joining[options_.group] = std::move(seeds);
  });
}

void Beginning::opened() {
  const auto identity = ports_.identity.identity();
  const auto seeds = identity->joining.find(options_.group);
  if (seeds == identity->joining.end()) return;
  if (seeds->second.front() != wait_marker) {
    const Duration timeout = options_.founding.join_timeout;
    state_.emplace<Joiner>(seeds->second, start_.self(), identity->boot,
                           timeout == Duration{0} ? never : after(ports_.driver.now(), timeout),
                           newest_version(options_));
  } else {
    search_.joined_through({seeds->second.begin() + 1, seeds->second.end()});
  }
  const bool asks = is_joining() || bootstrap_.is_active();
  start_.log_wait_at = asks ? after(start_.now(), wait_log_interval) : start_.now();
}

void Beginning::tick(const core::Core* core, const Directories& connected) {
  if (start_.failure()) return;
  if (const auto error = ports_.identity.final_error()) return start_.fail(*error);
  if (core != nullptr) {
    leader_ = core->leader();
    finish_joining_if_decided(*core);
    stop_asking_if_answered();
    if (const auto address = search_.next(*core, connected, ports_.driver.now())) {
      start_.ask(*address, std::nullopt, [](const Result<Introduction>&) {});
    }
  }
  bootstrap_.check_claim(core);
  go_on_joining();
  bootstrap_.advance();
  tell_waiting();
}

std::optional<RecoveredLog> Beginning::take_founded() {
  if (!std::holds_alternative<Founded>(state_)) return std::nullopt;
  RecoveredLog log = std::move(std::get<Founded>(state_));
  state_.emplace<Started>();
  return log;
}

// --- joining ---

void Beginning::go_on_joining() {
  if (!is_joining()) return;
  auto next = std::get<Joiner>(state_).next(ports_.driver.now());
  if (!next) return;
  start_.ask(next->address, std::move(next->request), [this](const auto& introduction) {
    if (is_joining()) answered_joiner(introduction);
  });
}

void Beginning::answered_joiner(const Result<Introduction>& introduction) {
  Result<ServiceReply> reply = Error{Errc::no_leader, "no answer"};
  if (!introduction) {
    reply = introduction.error();
  } else if (introduction->reply) {
    reply = *introduction->reply;
  }
  const Joiner::Outcome outcome = std::get<Joiner>(state_).answered(reply, ports_.driver.now());
  if (const auto* joined = std::get_if<Joiner::Joined>(&outcome)) {
    adopt_cluster(joined->cluster);
    stop_asking_if_answered();
  } else if (const auto* error = std::get_if<Error>(&outcome)) {
    state_.emplace<Waiting>();
    start_.fail(*error);
  } else {
    start_.log_first_trouble();
  }
}

void Beginning::adopt_cluster(ClusterId cluster) {
  const Result<void> adopted = adopt(ports_.identity, cluster);
  // On a full disk the node asks again, which changes nothing for the cluster.
  if (!adopted && adopted.code() == Errc::storage_full) return;
  state_.emplace<Waiting>();
  if (!adopted) return start_.fail(adopted.error());
  RAFT_LOG(ports_.log, info, "joined cluster " + to_string(cluster));
}

/// Ends joining for good once this node is a member, or was removed: its instance cannot join
/// again. The entry that says so must be on disk, or a power cut could leave a node that is neither
/// a member nor joining.
void Beginning::finish_joining_if_decided(const core::Core& core) {
  if (!is_outside() || start_.is_writing() ||
      (!core.own_membership().was_named() && !core.removed()))
    return;
  const auto identity = ports_.identity.identity();
  const LoggedMembership& current = core.membership();
  if (current.index > std::min(core.commit(), core.log().stable())) return;
  const bool is_member = current.membership->names(identity->node, identity->instance);
  if (!is_member && !core.removed()) return;
  start_.write<void>(
      [this] {
        return ports_.identity.change_identity(
            [this](storage::Identity& own) { own.joining.erase(options_.group); });
      },
      [this](const Result<void>& written) {
        // On a full disk the next tick tries again.
        if (!written && written.code() != Errc::storage_full) start_.fail(written.error());
        if (!written) return;
        state_.emplace<Started>();
        bootstrap_.end();
      });
}

/// Stores that the request to join was answered. If the node asked again after a restart, it would
/// undo a removal that has come in between.
void Beginning::stop_asking_if_answered() {
  if (!std::holds_alternative<Waiting>(state_) || start_.is_writing() || start_.failure()) return;
  const auto identity = ports_.identity.identity();
  const auto seeds = identity->joining.find(options_.group);
  if (seeds == identity->joining.end() || seeds->second.front() == wait_marker) return;
  start_.write<void>(
      [this] {
        return ports_.identity.change_identity([this](storage::Identity& own) {
          std::vector<std::string>& stored = own.joining.at(options_.group);
          stored.insert(stored.begin(), wait_marker);
        });
      },
      [this](const Result<void>& written) {
        // On a full disk the next tick tries again.
        if (!written && written.code() != Errc::storage_full) start_.fail(written.error());
      });
}

// --- requests of nodes that found or join ---

bool Beginning::follows(const Hello& caller) const {
  if (bootstrap_.is_active()) return bootstrap_.follows(caller);
  return ports_.identity.identity()->joining.contains(options_.group);
}

void Beginning::receive(ServiceMessage message, Replica::Reply reply, Replica* replica) {
  const NodeId from = message.from;
  if (const auto* founding = std::get_if<FoundingRequest>(&message.body)) {
    return bootstrap_.received(from, *founding, reply, replica, is_joining());
  }
  if (const auto* admission = std::get_if<AdmissionRequest>(&message.body)) {
    return start_.respond(reply, from, admission->id, admit(start_, admission->asker, replica));
  }
  const auto* join = std::get_if<JoinRequest>(&message.body);
  if (join != nullptr && replica == nullptr) {
    const std::string why = "node " + to_string(start_.self().id) + " has not begun yet";
    return start_.respond(reply, from, join->id, Error{Errc::not_leader, why});
  }
  if (join != nullptr && reply)
    return admit_joiner(start_, std::move(message), std::move(reply), *replica);
  if (replica != nullptr) replica->receive(std::move(message), std::move(reply));
}

// --- status and log ---

std::string Beginning::waiting_for() const {
  if (start_.failure() || !is_outside()) return {};
  if (bootstrap_.is_active()) return bootstrap_.waiting_for();
  if (leader_) return "node " + to_string(leader_) + ", the leader, to send the cluster's data";
  if (is_joining()) return "a member to add this node: " + std::get<Joiner>(state_).last_answer();
  return "a member to add this node and to reach it at " + start_.home.address;
}

bool Beginning::waits_to_be_added() const {
  return !start_.failure() && is_outside() && !bootstrap_.is_active() && !leader_ && !is_joining();
}

void Beginning::tell_waiting() {
  const Instant now = ports_.driver.now();
  if (warn_from_ == never) warn_from_ = now + wait_log_interval;
  if (!is_outside() || now < start_.log_wait_at) return;
  const std::string what = waiting_for();
  if (what.empty()) return;
  start_.log_wait_at = now + wait_log_interval;
  ports_.log.write(now < warn_from_ ? LogLevel::info : LogLevel::warning, "waiting for " + what);
}

}  // namespace raft::replica
