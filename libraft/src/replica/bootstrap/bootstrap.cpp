#include "replica/bootstrap/bootstrap.hpp"

#include <algorithm>

#include "protocol/phrases.hpp"
#include "replica/error_texts.hpp"
#include "storage/boot_mark.hpp"

namespace raft::replica {
namespace {

bool is_same_list(const std::vector<Member>& a, const std::vector<Member>& b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(), [](const Member& x, const Member& y) {
    return x.id == y.id && x.address == y.address;
  });
}

/// Whether the peer agrees to the bootstrap, but was configured to start from a backup. Only in
/// that case does a successful reply have a non-empty `detail`.
bool expects_backup(const Result<Introduction>& introduction) {
  return introduction && introduction->reply && introduction->reply->error == 0 &&
         !introduction->reply->detail.empty();
}

bool has_log_of(const Hello& peer, GroupId group) {
  return std::ranges::any_of(peer.standings, [&](const Standing& standing) {
    return standing.group == group && standing.durable > Index{};
  });
}

}  // namespace

void Bootstrap::listen_first() {
  if (!start_.identity()->cluster && start_.home.quiet > Duration{0}) no_founding_before_ = never;
}

Result<std::optional<RecoveredLog>> Bootstrap::begin(const RecoveredLog& empty) {
  const Member own = start_.self();
  std::vector<Member> members = founders();
  const auto listed = std::ranges::find(members, own.id, &Member::id);
  if (listed == members.end()) {
    return Error{Errc::invalid_argument, "node " + to_string(own.id) +
                                             " is not in the list of members: " + list_of(members)};
  }
  const ClusterId cluster = start_.identity()->cluster;
  if (cluster && options_.founding.cluster && options_.founding.cluster != cluster) {
    return belongs_to(cluster, options_.founding.cluster);
  }
  listed->instance = own.instance;
  const Instant now = start_.now();
  start_.log_wait_at =
      members.size() == 1 && now < no_founding_before_ ? now : now + wait_log_interval;
  gathering_.emplace(own.id, start_.identity()->boot, std::move(members), empty.hard_state.term);
  if (const auto fits = start_.check_machine(empty, is_founder()); !fits) return fits.error();
  if (const auto taken = take_first_state(); !taken) return taken.error();
  if (!may_found()) return std::optional<RecoveredLog>();
  Result<RecoveredLog> log = found(*std::exchange(gathering_, std::nullopt));
  if (!log) return log.error();
  return std::optional(*std::move(log));
}

/// Returns the initial members from the options, sorted by id. If the options list no members, or
/// Founding::bootstrap is set, this node is the only initial member.
std::vector<Member> Bootstrap::founders() const {
  std::vector<Member> members;
  members.reserve(options_.founding.initial_members.size());
  for (const InitialMember& initial : options_.founding.initial_members) {
    members.push_back({initial.id, {}, initial.address, Role::voter, false, initial.attributes});
  }
  if (options_.founding.bootstrap || members.empty()) return {start_.self()};
  std::ranges::sort(members, {}, &Member::id);
  return members;
}

/// Makes a backup, or the machine's present state, the snapshot with which the cluster begins.
Result<void> Bootstrap::take_first_state() {
  const std::string& path = options_.founding.backup;
  const bool from_store = options_.founding.from_store;
  if ((path.empty() && !from_store) || !is_founder()) return {};
  const std::vector<Member>& founders = gathering_->members();
  Result<SnapshotMeta> state =
      from_store ? snapshot_prior_state(*ports_.machine, founders, *ports_.files, ports_.skip)
                 : ports_.take_backup(path, founders);
  if (!state) return state.error();
  founded_on_.hard_state.term = state->last.term;
  founded_on_.hard_state.commit = state->last.index;
  founded_on_.last = state->last.index;
  founded_on_.last_time = state->time;
  backup_founding_date_ = std::exchange(state->founding_date, {});
  founded_on_.base = *std::move(state);
  const Result<void> fits =
      check_version(start_.self().id, newest_version(options_), founded_on_.version());
  if (fits) return {};
  return Error{fits.code(),
               (from_store ? "the store" : "backup " + path) + ": " + fits.error().detail};
}

/// Returns the cluster id required by the node's identity file or options, or 0 if any id will do.
ClusterId Bootstrap::wanted_cluster() const {
  const ClusterId own = start_.identity()->cluster;
  return own || options_.founding.bootstrap ? own : options_.founding.cluster;
}

bool Bootstrap::may_belong_to(ClusterId cluster) const {
  return !wanted_cluster() || wanted_cluster() == cluster;
}

Result<void> Bootstrap::agree_to(NodeId founder) const {
  if (ports_.choice == nullptr || wanted_cluster()) return {};
  return ports_.choice->agree(founder, start_.now());
}

/// Whether an existing cluster may still turn out to have this node as a member.
bool Bootstrap::is_listening() const {
  return claimant_ || start_.now() < std::max(no_founding_before_, other_version_until_);
}

bool Bootstrap::may_found() const {
  return is_founder() && gathering_->is_complete() && !is_listening();
}

void Bootstrap::advance() {
  if (!gathering_ || start_.is_writing()) return;
  if (!is_founder() && ports_.choice != nullptr) {
    if (!gathering_->is_due(start_.now()) || !ports_.choice->may_cross_check(start_.now())) return;
  }
  if (auto next = gathering_->next(start_.now())) {
    start_.ask(next->address, std::move(next->request), [this](const auto& introduction) {
      if (gathering_) answered_gathering(introduction);
    });
  }
  if (start_.failure() || !may_found() || name_founders()) return;
  const Result<void> is_first = gathering_->cluster() ? Result<void>() : agree_to(start_.self().id);
  held_by_ = is_first ? "" : is_first.error().detail;
  if (!is_first) return;
  start_.write<RecoveredLog>([this, founders = *gathering_] { return found(founders); },
                             [this](Result<RecoveredLog> log) {
                               if (!log) return start_.fail(log.error());
                               gathering_.reset();
                               events_.founded(*std::move(log));
                             });
}

/// Starts rewriting the first snapshot to include the initial members' instance ids. Returns false
/// if no rewrite is needed. Rewriting may take minutes, so afterwards the members are asked again
/// whether they agree to the bootstrap.
bool Bootstrap::name_founders() {
  if (founded_on_.last == Index{}) return false;
  const SnapshotMeta named = with_founders(founded_on_.base, gathering_->members());
  if (*named.membership.membership == *founded_on_.base.membership.membership) return false;
  start_.write<SnapshotMeta>(
      [this, named, life = start_.lifetime()] { return ports_.files->rewrite(named, life); },
      [this](Result<SnapshotMeta> written) {
        if (!written) return start_.fail(written.error());
        founded_on_.base = *std::move(written);
        gathering_->ask_all_again();
      });
  return true;
}

void Bootstrap::answered_gathering(const Result<Introduction>& introduction) {
  const Result<void> answered = gathering_->answered(introduction, wanted_cluster(), start_.now());
  if (!answered) return start_.fail(answered.error());
  const bool begins_empty = options_.founding.backup.empty() && !options_.founding.from_store;
  if (is_founder() && begins_empty && expects_backup(introduction)) {
    return start_.fail({Errc::invalid_argument,
                        introduction->reply->detail + ", but node " + to_string(start_.self().id) +
                            ", which creates the cluster, has none: give the "
                            "backup to that node, or to none"});
  }
  if (!gathering_->is_complete()) start_.log_first_trouble();
}

/// Writes the first batch of the log: the cluster id, the members and the initial state. Then
/// stores the cluster id in the identity file. If the node crashes between these steps, it updates
/// the identity file at its next start. This function blocks and may run on a worker, so it changes
/// no field of this class.
Result<RecoveredLog> Bootstrap::found(const Gathering& founders) {
  const std::vector<Member>& members = founders.members();
  const bool is_first = !start_.identity()->cluster && !founders.cluster();
  if (const ClusterVersion needed = founded_on_.version();
      founders.shared_version(needed) != needed) {
    return Error{Errc::newer_format, "the backup has version " + to_string(needed) +
                                         ", but another initial member runs or holds version " +
                                         to_string(founders.shared_version(needed))};
  }
  if (const ClusterId given = founders.cluster() ? founders.cluster() : wanted_cluster()) {
    if (const auto adopted = adopt(ports_.identity, given); !adopted) return adopted.error();
  }
  const auto own = start_.identity();
  // Reuse the cluster id of the members' other groups, if they have any. Otherwise derive a new id
  // from the founder's random instance id and its boot number.
  const ClusterId cluster =
      own->cluster ? own->cluster
                   : ClusterId{own->instance.low, own->instance.high ^ own->boot.value};
  RecoveredLog before = founded_on_;
  before.hard_state.term = std::max(before.hard_state.term, founders.term());
  before.last_time = time_after_backup();
  PersistWork work = founding_work(before, own->node, members,
                                   founders.shared_version(accepted_version(options_)));
  if (founded_on_.last > Index{}) work.base = founded_on_.base;
  storage::KvBatch batch;
  ports_.store.stage(work, batch);
  storage::stage_cluster(cluster, batch);
  if (const auto written = ports_.engine.write(batch, true); !written) return written.error();
  Result<RecoveredLog> founded = ports_.store.recover();
  if (!founded) return founded;
  const Result<void> named = ports_.identity.change_identity([&](storage::Identity& identity) {
    identity.joining.erase(options_.group);
    identity.cluster = cluster;
  });
  if (!named) return named.error();
  RAFT_LOG(ports_.log, info,
           "created group " + to_string(options_.group) +
               (is_first ? " of the new cluster " : " of cluster ") + to_string(cluster) + " in " +
               start_.home.folder + ", with the members " + list_of(members) +
               (founded_on_.last > Index{}
                    ? " and the state of entry " + to_string(founded_on_.base.last)
                    : ""));
  if (before.last_time > founded_on_.last_time) {
    log_dated_gap(ports_.log, "the age of the backup",
                  before.last_time.since_founding - founded_on_.last_time.since_founding);
  }
  return founded;
}

/// The time of the first entry. The other founders have no date of the backup, so the election
/// cannot add its age.
LogTime Bootstrap::time_after_backup() const {
  const Duration date = ports_.driver.date();
  const bool is_known = backup_founding_date_ != Duration{0} && core::is_date_set(date);
  if (!is_known || !options_.founding.adds_backup_age) return founded_on_.last_time;
  const LogTime estimate{date - backup_founding_date_ - core::date_tolerance};
  return core::advance_by_dates(founded_on_.last_time, estimate);
}

std::string Bootstrap::waiting_for() const {
  if (!gathering_->is_complete()) return gathering_->missing();
  if (start_.now() < other_version_until_) {
    return "the node at " + other_version_at_ +
           " to be upgraded or stopped: it dials this node with another wire version, so a cluster "
           "may exist already";
  }
  if (!held_by_.empty()) return "its turn: " + held_by_;
  if (start_.is_writing()) return "the disk to store the group's first entry";
  if (is_founder()) {
    return "members of an existing cluster; if none connects within two seconds, this node creates "
           "a new cluster";
  }
  return "node " + to_string(gathering_->members().front().id) + " to create the cluster";
}

// --- callers of other clusters ---

// Whether this node may adopt the cluster id of `caller`, a connecting peer, without verifying it.
// Only one peer is trusted that far: the founder (the node that writes the first log entry) whose
// bootstrap this node has agreed to.
//
// Any other caller may belong to an old cluster that had a member with this node's id. This node
// would adopt the old cluster's id and then pass it on to the new cluster's founder.
bool Bootstrap::follows(const Hello& caller) const {
  return !start_.failure() && agreed_to_ == std::pair(caller.instance, caller.boot) &&
         may_belong_to(caller.cluster);
}

void Bootstrap::dialled_by_other_version(const std::string& host) {
  if (no_founding_before_ == Instant{}) return;
  if (gathering_ && start_.now() >= other_version_until_) start_.log_wait_at = start_.now();
  other_version_at_ = host;
  other_version_until_ = start_.now() + other_version_quiet;
}

/// Verifies a peer's claim that this node belongs to the peer's cluster. Any client can make that
/// claim in a handshake, so this node connects back to the peer (`claimant_`) and asks.
///
/// If the reply reveals a conflict, this node fails. To keep that failure from harming other
/// members, the check runs only during a bootstrap, or while this node is its group's only member.
void Bootstrap::check_claim(const core::Core* core) {
  if (no_founding_before_ == never) no_founding_before_ = start_.now() + start_.home.quiet;
  if (!claimant_ || is_asking_claimant_) return;
  const auto own = start_.identity();
  const bool is_founding = gathering_ && (is_founder() || !own->cluster);
  const bool is_alone = core != nullptr && core->membership().membership->members.size() == 1 &&
                        core->membership().membership->names(own->node, own->instance);
  if (!is_founding && !is_alone) return claimant_.reset();
  is_asking_claimant_ = true;
  start_.ask(*claimant_, FoundingRequest{{own->boot, 0}, own->instance, founders()},
             [this](const Result<Introduction>& introduction) {
               is_asking_claimant_ = false;
               claimant_.reset();
               if (introduction && introduction->reply) return answered_claim(*introduction);
               // The peer has not answered. Postpone the bootstrap to give the peer time to connect
               // again, as a real member of an existing cluster would.
               if (gathering_) no_founding_before_ = start_.now() + start_.home.quiet;
             });
}

/// Handles the peer's reply to check_claim(). The reply says whether the peer's cluster has a
/// member with this node's id and instance id.
void Bootstrap::answered_claim(const Introduction& introduction) {
  const ClusterId theirs = cluster_in(introduction);
  if (!theirs || theirs == start_.identity()->cluster) return;
  const ServiceReply& reply = *introduction.reply;
  const auto error = static_cast<Errc>(reply.error);
  // Two replies make this node fail:
  // - `id_taken`: the peer's cluster knows this node's id with a different instance id.
  // - `conflict`, during a bootstrap: this node is not a member of the peer's cluster. Yet that
  //   cluster tries to reach this node, so creating a new cluster here is probably a mistake.
  if (error == Errc::id_taken || (gathering_ && error == Errc::conflict)) {
    return start_.fail(reply.refusal());
  }
  if (!gathering_) return;
  // If the peer replied that this node is not a member, this node has already failed above. The
  // next step depends on whether this node is the founder, which writes the first log entry:
  // - A non-founder may adopt the peer's cluster id.
  // - The founder fails if the peer has a log of the group. The group then exists already, with
  //   this node as a member, and must not be created again.
  if (!is_founder()) {
    if (reply.error == 0 && may_belong_to(theirs)) events_.claimed(theirs);
  } else if (has_log_of(introduction.peer, options_.group)) {
    start_.fail({Errc::conflict,
                 "node " + to_string(start_.self().id) + phrase::belongs_to_cluster +
                     to_string(theirs) +
                     ", whose data it lacks: it may join that, but not create another",
                 Cause::cluster_exists});
  }
}

// --- requests of other initial members ---

void Bootstrap::received(NodeId from, const FoundingRequest& request, Reply& reply,
                         const Replica* replica, bool is_joining) {
  ServiceReply facts;
  facts.accepted = accepted_version(options_);
  if (replica != nullptr) facts.term = replica->core().term();
  if (gathering_ && !options_.founding.backup.empty()) {
    facts.detail = "node " + to_string(start_.self().id) + " was given a backup";
  }
  start_.respond(reply, from, request.id, answer(request, from, replica, is_joining),
                 std::move(facts));
}

/// Decides whether this node agrees to the bootstrap that `from` proposes. An error says why not.
Result<void> Bootstrap::answer(const FoundingRequest& request, NodeId from, const Replica* replica,
                               bool is_joining) {
  const auto identity = start_.identity();
  const std::string own = "node " + to_string(identity->node);
  const std::string other = "node " + to_string(from);
  const bool is_from_founder = request.members.size() > 1 && request.members.front().id == from;
  if (replica != nullptr && !replica->core().membership().membership->members.empty()) {
    // Look up the requester in the committed membership, then in the latest one. A node whose
    // removal is not committed yet still counts as a member, because the group may need it.
    const core::Core& core = replica->core();
    const Membership& committed = *core.log().membership_at(core.commit()).membership;
    const Member* named = committed.names(from, request.instance)
                              ? committed.find(from)
                              : core.membership().membership->find(from);
    if (named == nullptr) {
      return Error{Errc::conflict,
                   own + phrase::belongs_to_cluster + to_string(identity->cluster) + ", of which " +
                       other + " is no member: it may join that, but not create another",
                   Cause::cluster_exists};
    }
    if (named->instance != request.instance) return Error{Errc::id_taken, id_is_taken(*named)};
    if (!is_from_founder) return {};
    // The requester is already a member, yet wants to create the group, so it must have erased its
    // replica. Refuse, because another bootstrap would give the group a second, conflicting log.
    return Error{Errc::not_leader, own + " still has the group: let " + other + " join it"};
  }
  // A joining node refuses to take part in a bootstrap. The error is retryable, because the refusal
  // does not prove that the requester is misconfigured. For example, this node may have
  // bootstrapped a cluster with the requester, lost its disk, and be rejoining that cluster now.
  if (is_joining) return Error{Errc::not_leader, own + " wants to join a running cluster"};
  // If this node is bootstrapping too (`gathering_`), both nodes must list the same initial
  // members. Otherwise this node is only waiting to be added, and accepts any list.
  if (!gathering_ || is_same_list(gathering_->members(), request.members)) {
    const std::optional<Error>& failure = start_.failure();
    if (failure) return Error{Errc::not_leader, own + " has failed: " + failure->detail};
    return is_from_founder ? answer_founder(request, from) : Result<void>();
  }
  const std::string why = "the lists of members differ: " + own + " was started with " +
                          list_of(gathering_->members()) + "; " + other + " with " +
                          list_of(request.members) +
                          "; correct the wrong list, and restart the nodes that have exited";
  if (const auto line = throttle_.pass("lists", why, start_.now().time_since_epoch())) {
    RAFT_LOG(ports_.log, warning, *line);
  }
  return Error{Errc::conflict, why};
}

/// Decides whether `founder` may bootstrap the group. Called only if this node has no log of the
/// group and no conflicting list of members.
Result<void> Bootstrap::answer_founder(const FoundingRequest& request, NodeId founder) {
  const std::string own = "node " + to_string(start_.self().id);
  if (awaits_first_data()) {
    return Error{Errc::not_leader,
                 own + " waits for the data of cluster " + to_string(start_.identity()->cluster) +
                     ", and creates no new one; if that cluster is lost for good, empty the "
                     "directory of " +
                     own + ", which holds no data"};
  }
  if (is_listening()) {
    return Error{Errc::not_leader, own + " is still checking whether a cluster exists already"};
  }
  if (const auto agreed = agree_to(founder); !agreed) return agreed;
  agreed_to_ = {request.instance, request.id.boot};
  return {};
}

/// Whether this node has learned its cluster id from a peer (not from the options), but has no data
/// of any group yet. Bootstrapping now would create a second cluster with that id.
bool Bootstrap::awaits_first_data() const {
  if (!start_.is_joining_known_cluster()) return false;
  if (options_.founding.cluster && options_.founding.join.empty()) return false;
  const Result<std::vector<GroupId>> stored = storage::find_groups(ports_.engine);
  return stored && std::ranges::all_of(*stored, [&](GroupId id) { return id == options_.group; });
}

}  // namespace raft::replica
