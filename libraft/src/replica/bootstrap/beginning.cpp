#include "replica/bootstrap/beginning.hpp"

#include <algorithm>
#include <utility>

#include <libraft/detail/phrases.hpp>
#include "replica/host/gatekeeper.hpp"
#include "replica/requests/callers.hpp"
#include "storage/boot_mark.hpp"

namespace raft::replica {
namespace {

constexpr Duration told_every = std::chrono::seconds(10);

/// Comes before the seeds, if any, while the node waits until a member adds it.
const std::string waits_to_be_added = "wait";

bool is_empty(const RecoveredLog& log) {
  return log.last.value == 0 && (log.hard_state == HardState{} || log.hard_state.erased);
}

/// Whether the node is joining a cluster whose id it knows. To found would make a second one with
/// the same id.
bool is_on_its_way(const storage::Identity& identity, GroupId group) {
  return identity.cluster && identity.joining.contains(group);
}

Error belongs_to(ClusterId own) {
  return {Errc::conflict, "this node belongs to cluster " + to_string(own)};
}

bool is_same_list(const std::vector<Member>& a, const std::vector<Member>& b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(), [](const Member& x, const Member& y) {
    return x.id == y.id && x.address == y.address;
  });
}

void warn_of_unused_backup(const GroupOptions& options, const util::Log& log, const char* reason) {
  if (options.founding.backup.empty()) return;
  RAFT_LOG(log, warning, "the backup " + options.founding.backup + " is not restored: " + reason);
}

/// Whether a node agrees to a founder, but was given a backup: only then an agreement has a detail.
bool expects_backup(const Result<Introduction>& introduction) {
  return introduction && introduction->reply && introduction->reply->error == 0 &&
         !introduction->reply->detail.empty();
}

bool has_log_of(const Hello& peer, GroupId group) {
  return std::ranges::any_of(peer.standings, [&](const Standing& standing) {
    return standing.group == group && standing.durable > Index{};
  });
}

void respond(Replica::Reply& reply, const ServiceMessage& question, RequestId id, NodeId own,
             const Result<void>& result, ServiceReply answer = {}) {
  if (!reply) return;
  answer.id = id;
  if (!result) {
    answer.error = static_cast<std::uint8_t>(result.code());
    answer.detail = result.error().detail;
  }
  reply(ServiceMessage{own, question.from, std::move(answer)});
}

}  // namespace

Result<void> adopt(IdentityKeeper& keeper, ClusterId cluster) {
  if (!keeper.identity()->cluster && cluster) {
    const Result<void> changed = keeper.change_identity([&](storage::Identity& identity) {
      if (!identity.cluster) identity.cluster = cluster;
    });
    if (!changed) return changed;
  }
  const ClusterId own = keeper.identity()->cluster;
  if (own == cluster) return {};
  return belongs_to(own);
}

Beginning::Beginning(const GroupOptions& options, Home home, const Ports& ports)
    : options_(options),
      home_(std::move(home)),
      ports_(ports),
      search_(options.founding, home_.address) {}

Member Beginning::self() const {
  const auto identity = ports_.identity.identity();
  Member member;
  member.id = identity->node;
  member.instance = identity->instance;
  member.address = home_.address;
  member.attributes = options_.attributes;
  return member;
}

/// The list of the options by ascending id, or else this node alone.
std::vector<Member> Beginning::founders() const {
  std::vector<Member> members;
  for (const InitialMember& initial : options_.founding.initial_members) {
    members.push_back({initial.id, {}, initial.address, Role::voter, false, initial.attributes});
  }
  if (options_.founding.bootstrap || members.empty()) return {self()};
  std::ranges::sort(members, {}, &Member::id);
  return members;
}

Result<std::optional<RecoveredLog>> Beginning::open() {
  Result<RecoveredLog> recovered = ports_.store.recover();
  if (!recovered) return recovered.error();
  if (is_empty(*recovered)) return begin(*std::move(recovered));
  const Founding& founding = options_.founding;
  const ClusterId own = ports_.identity.identity()->cluster;
  if (!own) {
    return Error{Errc::corrupt, "the identity names no cluster, but its log goes on to " +
                                    to_string(recovered->last) +
                                    ": they are not of the same directory"};
  }
  if (founding.cluster && founding.cluster != own) return belongs_to(own);
  if (const auto fits = check_machine(*recovered, false); !fits) return fits.error();
  // While joining, the node may have voted or received entries that were never committed.
  const bool still_joins = ports_.identity.identity()->joining.contains(options_.group);
  if (still_joins && !founding.join.empty()) {
    if (const auto written = join(founding.join); !written) return written.error();
  } else if (founding.bootstrap || founding.wait_to_be_added || !founding.join.empty()) {
    RAFT_LOG(ports_.log, info,
             "the data directory holds a member: founding and joining are ignored");
  }
  warn_of_unused_backup(options_, ports_.log, "the data directory holds a member already");
  is_outside_ = still_joins;
  return std::optional(*std::move(recovered));
}

/// The log is empty: the options say what to do, or an interrupted attempt to join does.
Result<std::optional<RecoveredLog>> Beginning::begin(RecoveredLog nothing) {
  const Founding& founding = options_.founding;
  is_outside_ = true;
  // This directory may replace a lost one. Then members that know its address call meanwhile.
  // The wait begins with the first tick, since no call is heard before.
  if (!ports_.identity.identity()->cluster && home_.quiet > Duration{0})
    no_founding_before_ = never;
  std::vector<std::string> seeds = founding.join;
  if (founding.wait_to_be_added) seeds = {waits_to_be_added};
  const bool founds = founding.bootstrap || !founding.initial_members.empty();
  if (founds && is_on_its_way(*ports_.identity.identity(), options_.group)) {
    RAFT_LOG(ports_.log, info, "this node is joining a cluster: founding one is ignored");
  } else if (founds) {
    if (const auto begun = gather(nothing.hard_state.term); !begun) return begun.error();
    if (const auto fits = check_machine(nothing, gathering_->is_founder()); !fits) {
      return fits.error();
    }
    if (const auto taken = take_first_state(); !taken) return taken.error();
    if (may_found()) {
      Result<RecoveredLog> log = found(*std::exchange(gathering_, std::nullopt));
      if (!log) return log.error();
      is_outside_ = false;
      return std::optional(*std::move(log));
    }
    if (gathering_->is_founder()) return std::optional<RecoveredLog>();
    seeds = {waits_to_be_added};
  }
  if (const auto fits = check_machine(nothing, false); !fits) return fits.error();
  warn_of_unused_backup(options_, ports_.log,
                        gathering_ ? "only the member with the smallest id reads a backup"
                                   : "this node bootstraps no cluster");
  // The mark lets the node adopt the founder's cluster. One for each of thousands of groups would
  // take two writes of the whole identity.
  const auto own = ports_.identity.identity();
  if (gathering_ && (own->cluster || !own->joining.empty()))
    return std::optional(std::move(nothing));
  if (!seeds.empty()) {
    if (const auto written = join(std::move(seeds)); !written) return written.error();
  }
  if (!ports_.identity.identity()->joining.contains(options_.group)) {
    return Error{Errc::invalid_argument,
                 ports_.identity.identity()->cluster
                     ? "this node has no data of group " + to_string(options_.group) +
                           ": found it or join it"
                     : "the data directory is empty: found a cluster or join one"};
  }
  return std::optional(std::move(nothing));
}

Result<void> Beginning::gather(Term erased_in) {
  const Member own = self();
  std::vector<Member> members = founders();
  const auto listed = std::find_if(members.begin(), members.end(),
                                   [&](const Member& member) { return member.id == own.id; });
  if (listed == members.end()) {
    return Error{Errc::invalid_argument, "node " + to_string(own.id) +
                                             " is not in the list of members: " + list_of(members)};
  }
  const ClusterId cluster = ports_.identity.identity()->cluster;
  if (cluster && options_.founding.cluster && options_.founding.cluster != cluster) {
    return belongs_to(cluster);
  }
  listed->instance = own.instance;
  const Instant now = ports_.driver.now();
  tell_at_ = members.size() == 1 && now < no_founding_before_ ? now : now + told_every;
  gathering_.emplace(own.id, ports_.identity.identity()->boot, std::move(members), erased_in);
  return {};
}

/// The cluster in which this node founds the group, as far as it knows without asking; 0: any.
ClusterId Beginning::wanted_cluster() const {
  const ClusterId own = ports_.identity.identity()->cluster;
  return own || options_.founding.bootstrap ? own : options_.founding.cluster;
}

Result<void> Beginning::agree_to(NodeId founder) const {
  if (ports_.choice == nullptr || wanted_cluster()) return {};
  return ports_.choice->agree(founder, ports_.driver.now());
}

bool Beginning::may_belong_to(ClusterId cluster) const {
  return !wanted_cluster() || wanted_cluster() == cluster;
}

// A listed node would hand an adopted id on to its founder. So it believes only that founder at
// once: any other caller may know a lost directory under this node's id.
bool Beginning::follows(const Hello& caller) const {
  if (!gathering_) return ports_.identity.identity()->joining.contains(options_.group);
  return !failure_ && agreed_to_ == std::pair(caller.instance, caller.boot) &&
         may_belong_to(caller.cluster);
}

bool Beginning::may_found() const {
  return gathering_->is_founder() && gathering_->is_complete() && !claimant_ &&
         ports_.driver.now() >= no_founding_before_;
}

Result<void> Beginning::check_machine(const RecoveredLog& log, bool founds) const {
  if (ports_.machine == nullptr) return {};
  return check_prior_state(*ports_.machine, log, options_.founding, founds);
}

/// Makes a backup, or the machine's present state, the snapshot with which the cluster begins.
Result<void> Beginning::take_first_state() {
  const std::string& path = options_.founding.backup;
  const bool from_store = options_.founding.from_store;
  if ((path.empty() && !from_store) || !gathering_->is_founder()) return {};
  const std::vector<Member>& founders = gathering_->members();
  Result<SnapshotMeta> state =
      from_store ? snapshot_prior_state(*ports_.machine, founders, *ports_.files, ports_.skip)
                 : ports_.take_backup(path, founders);
  if (!state) return state.error();
  founded_on_.hard_state.term = state->last.term;
  founded_on_.hard_state.commit = state->last.index;
  founded_on_.last = state->last.index;
  founded_on_.last_time = state->time;
  founded_on_.base = *std::move(state);
  const Result<void> fits =
      check_version(self().id, newest_version(options_), founded_on_.version());
  if (fits) return {};
  return Error{fits.code(),
               (from_store ? "the store" : "backup " + path) + ": " + fits.error().detail};
}

/// Writes the first batch of the new cluster's log, before anything runs: its id, its members and
/// the state that it starts with. If a crash prevents the write of the identity, the next start
/// repeats that. Blocks, and changes nothing in memory.
Result<RecoveredLog> Beginning::found(const Gathering& founders) {
  const std::vector<Member>& members = founders.members();
  const bool is_first = !ports_.identity.identity()->cluster && !founders.cluster();
  if (const ClusterVersion needed = founded_on_.version();
      founders.shared_version(needed) != needed) {
    return Error{Errc::newer_format, "the backup has version " + to_string(needed) +
                                         ", but another founder runs or holds version " +
                                         to_string(founders.shared_version(needed))};
  }
  if (const ClusterId given = founders.cluster() ? founders.cluster() : wanted_cluster()) {
    if (const auto adopted = adopt(ports_.identity, given); !adopted) return adopted.error();
  }
  const auto own = ports_.identity.identity();
  // The cluster's id: that of the members' other groups, if any. Else it is made of the founder's
  // instance and boot number, and so as random as the instance.
  const ClusterId cluster =
      own->cluster ? own->cluster
                   : ClusterId{own->instance.low, own->instance.high ^ own->boot.value};
  RecoveredLog before = founded_on_;
  before.hard_state.term = std::max(before.hard_state.term, founders.term());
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
  RAFT_LOG(ports_.log, warning,
           "founded group " + to_string(options_.group) +
               (is_first ? " of the new cluster " : " of cluster ") + to_string(cluster) + " in " +
               home_.folder + ", with the members " + list_of(members) +
               (founded_on_.last > Index{}
                    ? " and the state of entry " + to_string(founded_on_.base.last)
                    : ""));
  return founded;
}

// Cluster and seeds are written in one step: with the cluster alone, a restarted node would
// know no address to ask.
Result<void> Beginning::join(std::vector<std::string> seeds) {
  const ClusterId cluster = options_.founding.cluster;
  const ClusterId own = ports_.identity.identity()->cluster;
  // All groups of a node belong to one cluster.
  if (cluster && own && own != cluster) return belongs_to(own);
  return ports_.identity.change_identity([&](storage::Identity& identity) {
    if (cluster) identity.cluster = cluster;
    identity.joining[options_.group] = std::move(seeds);
  });
}

void Beginning::opened() {
  const auto identity = ports_.identity.identity();
  const auto seeds = identity->joining.find(options_.group);
  if (seeds == identity->joining.end()) return;
  if (seeds->second.front() != waits_to_be_added) {
    const Duration timeout = options_.founding.join_timeout;
    joiner_.emplace(seeds->second, self(), identity->boot,
                    timeout == Duration{0} ? never : after(ports_.driver.now(), timeout),
                    newest_version(options_));
  } else {
    search_.joined_through({seeds->second.begin() + 1, seeds->second.end()});
  }
  const bool asks = joiner_ || gathering_;
  tell_at_ = asks ? after(ports_.driver.now(), told_every) : ports_.driver.now();
}

void Beginning::tick(const core::Core* core, const Directories& connected) {
  if (failure_) return;
  if (const auto error = ports_.identity.final_error()) return fail(*error);
  if (core != nullptr) {
    leader_ = core->leader();
    finish_joining_if_decided(*core);
    stop_asking_if_answered();
    if (const auto address = search_.next(*core, connected, ports_.driver.now())) {
      ask(*address, std::nullopt, [](const Result<Introduction>&) {});
    }
  }
  if (no_founding_before_ == never) no_founding_before_ = ports_.driver.now() + home_.quiet;
  check_claim(core);
  go_on_joining();
  go_on_gathering();
  tell_waiting();
}

/// `answered` is not called once the group is gone.
template <class Answered>
void Beginning::ask(const std::string& address, std::optional<ServiceBody> request,
                    Answered answered) {
  ports_.transport.introduce(address, options_.group, std::move(request),
                             [alive = std::weak_ptr(life_), answered = std::move(answered)](
                                 const Result<Introduction>& introduction) mutable {
                               if (!alive.expired()) answered(introduction);
                             });
}

// --- joining ---

void Beginning::go_on_joining() {
  if (!joiner_) return;
  auto next = joiner_->next(ports_.driver.now());
  if (!next) return;
  ask(next->address, std::move(next->request), [this](const Result<Introduction>& introduction) {
    if (joiner_) answered_joiner(introduction);
  });
}

void Beginning::answered_joiner(const Result<Introduction>& introduction) {
  Result<ServiceReply> reply = Error{Errc::no_leader, "no answer"};
  if (!introduction) {
    reply = introduction.error();
  } else if (introduction->reply) {
    reply = *introduction->reply;
  }
  const Joiner::Outcome outcome = joiner_->answered(reply, ports_.driver.now());
  if (const auto* joined = std::get_if<Joiner::Joined>(&outcome)) {
    adopt_cluster(joined->cluster);
    stop_asking_if_answered();
  } else if (const auto* error = std::get_if<Error>(&outcome)) {
    joiner_.reset();
    fail(*error);
  } else {
    tell_first_trouble();
  }
}

void Beginning::adopt_cluster(ClusterId cluster) {
  const Result<void> adopted = adopt(ports_.identity, cluster);
  // On a full disk the node asks again, which changes nothing for the cluster.
  if (!adopted && adopted.code() == Errc::storage_full) return;
  joiner_.reset();
  if (!adopted) return fail(adopted.error());
  RAFT_LOG(ports_.log, info, "joined cluster " + to_string(cluster));
}

void Beginning::fail(const Error& error) {
  if (failure_) return;
  failure_ = error;
  ports_.driver.failed(options_.group, error);
}

/// Ends joining for good once this node is a member, or was removed: its instance cannot join
/// again. The entry that says so must be on disk, or a power cut could leave a node that is neither
/// a member nor joining.
void Beginning::finish_joining_if_decided(const core::Core& core) {
  if (!is_outside_ || is_writing_ || (!core.was_named() && !core.removed())) return;
  const auto identity = ports_.identity.identity();
  const LoggedMembership& current = core.membership();
  if (current.index > std::min(core.commit(), core.log().stable())) return;
  const bool is_member = current.membership->names(identity->node, identity->instance);
  if (!is_member && !core.removed()) return;
  write<void>(
      [this] {
        return ports_.identity.change_identity(
            [this](storage::Identity& own) { own.joining.erase(options_.group); });
      },
      [this](const Result<void>& written) {
        // On a full disk the next tick tries again.
        if (!written && written.code() != Errc::storage_full) fail(written.error());
        if (!written) return;
        is_outside_ = false;
        joiner_.reset();
        gathering_.reset();
      });
}

/// Stores that the request to join was answered. If the node asked again after a restart, it would
/// undo a removal that has come in between.
void Beginning::stop_asking_if_answered() {
  if (!is_outside_ || is_writing_ || joiner_ || failure_) return;
  const auto identity = ports_.identity.identity();
  const auto seeds = identity->joining.find(options_.group);
  if (seeds == identity->joining.end() || seeds->second.front() == waits_to_be_added) return;
  write<void>(
      [this] {
        return ports_.identity.change_identity([this](storage::Identity& own) {
          std::vector<std::string>& stored = own.joining.at(options_.group);
          stored.insert(stored.begin(), waits_to_be_added);
        });
      },
      [this](const Result<void>& written) {
        // On a full disk the next tick tries again.
        if (!written && written.code() != Errc::storage_full) fail(written.error());
      });
}

/// Runs a job on a worker, and then `done` here: the node's other groups must not wait for the
/// disk.
template <class T>
void Beginning::write(util::UniqueFunction<Result<T>()> job,
                      util::UniqueFunction<void(Result<T>)> done) {
  is_writing_ = true;
  const auto result = std::make_shared<std::optional<Result<T>>>();
  ports_.worker.run([result, job = std::move(job)]() mutable { *result = job(); },
                    [this, result, done = std::move(done)]() mutable {
                      is_writing_ = false;
                      if (!failure_) done(std::move(**result));
                    });
}

// --- founding with others ---

void Beginning::go_on_gathering() {
  if (!gathering_ || is_writing_) return;
  if (!gathering_->is_founder() && ports_.choice != nullptr) {
    const Instant now = ports_.driver.now();
    if (!gathering_->is_due(now) || !ports_.choice->may_cross_check(now)) return;
  }
  if (auto next = gathering_->next(ports_.driver.now())) {
    ask(next->address, std::move(next->request), [this](const Result<Introduction>& introduction) {
      if (gathering_) answered_gathering(introduction);
    });
  }
  if (failure_ || !may_found() || name_founders()) return;
  const Result<void> is_first = gathering_->cluster() ? Result<void>() : agree_to(self().id);
  held_by_ = is_first ? "" : is_first.error().detail;
  if (!is_first) return;
  write<RecoveredLog>([this, founders = *gathering_] { return found(founders); },
                      [this](Result<RecoveredLog> log) {
                        if (!log) return fail(log.error());
                        gathering_.reset();
                        is_outside_ = false;
                        founded_ = *std::move(log);
                      });
}

/// Begins to write the other founders' instances into the first snapshot, unless it has them. The
/// copy may take minutes, so the founders have to agree once more afterwards.
bool Beginning::name_founders() {
  if (founded_on_.last == Index{}) return false;
  const SnapshotMeta named = with_founders(founded_on_.base, gathering_->members());
  if (*named.membership.membership == *founded_on_.base.membership.membership) return false;
  write<SnapshotMeta>(
      [this, named, life = std::weak_ptr(life_)] { return ports_.files->rewrite(named, life); },
      [this](Result<SnapshotMeta> written) {
        if (!written) return fail(written.error());
        founded_on_.base = *std::move(written);
        gathering_->ask_all_again();
      });
  return true;
}

void Beginning::answered_gathering(const Result<Introduction>& introduction) {
  const Result<void> answered =
      gathering_->answered(introduction, wanted_cluster(), ports_.driver.now());
  if (!answered) return fail(answered.error());
  const bool begins_empty = options_.founding.backup.empty() && !options_.founding.from_store;
  if (gathering_->is_founder() && begins_empty && expects_backup(introduction)) {
    return fail({Errc::invalid_argument, introduction->reply->detail + ", but node " +
                                             to_string(self().id) +
                                             ", which founds the cluster, has none: give the "
                                             "backup to that node, or to none"});
  }
  if (!gathering_->is_complete()) tell_first_trouble();
}

// --- callers of other clusters ---

void Beginning::claimed(const Hello& by) {
  if (!claimant_ && !by.address.empty()) claimant_ = by.address;
}

/// Asks the node that called claimed(), at the address that it gave, since any client can send such
/// a hello. If this node's cluster has other members by now, they depend on it: then it stays.
void Beginning::check_claim(const core::Core* core) {
  if (!claimant_ || is_asking_claimant_) return;
  const auto own = ports_.identity.identity();
  const bool is_founding = gathering_ && (gathering_->is_founder() || !own->cluster);
  const bool is_alone = core != nullptr && core->membership().membership->members.size() == 1 &&
                        core->membership().membership->names(own->node, own->instance);
  if (!is_founding && !is_alone) return claimant_.reset();
  is_asking_claimant_ = true;
  ask(*claimant_, FoundingRequest{{own->boot, 0}, own->instance, founders()},
      [this](const Result<Introduction>& introduction) {
        is_asking_claimant_ = false;
        claimant_.reset();
        if (introduction && introduction->reply) return answered_claim(*introduction);
        // A member will call again, and may be reached then.
        if (gathering_) no_founding_before_ = ports_.driver.now() + home_.quiet;
      });
}

/// The caller has answered with what its membership says about this node.
void Beginning::answered_claim(const Introduction& introduction) {
  const ClusterId theirs = cluster_in(introduction);
  if (!theirs || theirs == ports_.identity.identity()->cluster) return;
  const ServiceReply& reply = *introduction.reply;
  const auto error = static_cast<Errc>(reply.error);
  // A node that was removed from that cluster may found another one, but hardly means to do so
  // while it is still called.
  if (error == Errc::id_taken || (gathering_ && error == Errc::conflict)) {
    return fail({error, reply.detail});
  }
  if (!gathering_) return;
  // The caller knows no other directory under this id. If it has a log, that names this one.
  if (!gathering_->is_founder()) {
    if (reply.error == 0 && may_belong_to(theirs)) adopt_cluster(theirs);
  } else if (has_log_of(introduction.peer, options_.group)) {
    fail({Errc::conflict, "node " + to_string(self().id) + detail::phrase::belongs_to_cluster +
                              to_string(theirs) +
                              ", whose data it lacks: it may join that, but found no other one"});
  }
}

// --- requests of nodes that found or join ---

void Beginning::receive(ServiceMessage message, Replica::Reply reply, Replica* replica) {
  const NodeId own = self().id;
  if (const auto* founding = std::get_if<FoundingRequest>(&message.body)) {
    ServiceReply facts;
    facts.accepted = accepted_version(options_);
    if (replica != nullptr) facts.term = replica->core().term();
    if (gathering_ && !options_.founding.backup.empty()) {
      facts.detail = "node " + to_string(own) + " was given a backup";
    }
    return respond(reply, message, founding->id, own, answer(*founding, message.from, replica),
                   std::move(facts));
  }
  if (const auto* admission = std::get_if<AdmissionRequest>(&message.body)) {
    return respond(reply, message, admission->id, own, admit(admission->asker, replica));
  }
  const auto* join = std::get_if<JoinRequest>(&message.body);
  if (join != nullptr && replica == nullptr) {
    const Error not_yet{Errc::not_leader, "node " + to_string(own) + " has not begun yet"};
    return respond(reply, message, join->id, own, not_yet);
  }
  if (join != nullptr && reply) return take_in(std::move(message), std::move(reply), *replica);
  if (replica != nullptr) replica->receive(std::move(message), std::move(reply));
}

/// Whether this node agrees to a cluster that another one wants to found with it; the error says
/// why not.
Result<void> Beginning::answer(const FoundingRequest& request, NodeId from,
                               const Replica* replica) {
  const auto identity = ports_.identity.identity();
  const std::string own = "node " + to_string(identity->node);
  const std::string other = "node " + to_string(from);
  const bool is_founder = request.members.size() > 1 && request.members.front().id == from;
  if (replica != nullptr && !replica->core().membership().membership->members.empty()) {
    // A member may be needed until its removal is committed.
    const core::Core& core = replica->core();
    const Membership& committed = *core.log().membership_at(core.commit()).membership;
    const Member* named = committed.names(from, request.instance)
                              ? committed.find(from)
                              : core.membership().membership->find(from);
    if (named == nullptr) {
      return Error{Errc::conflict, own + detail::phrase::belongs_to_cluster +
                                       to_string(identity->cluster) + ", of which " + other +
                                       " is no member: it may join that, but found no other one"};
    }
    if (named->instance != request.instance) return Error{Errc::id_taken, id_is_taken(*named)};
    if (!is_founder) return {};
    // The founder has erased its replica, and would begin a second history.
    return Error{Errc::not_leader,
                 own + " still has the group: erase it there too, or let " + other + " join it"};
  }
  // It may be the cluster of this very list, whose founder has lost its disk since.
  if (joiner_) return Error{Errc::not_leader, own + " joins a cluster and founds none"};
  // A node that only waits to be added agrees to any list.
  if (!gathering_ || is_same_list(gathering_->members(), request.members)) {
    if (failure_) return Error{Errc::not_leader, own + " has failed: " + failure_->detail};
    return is_founder ? answer_founder(request, from) : Result<void>();
  }
  const std::string why = "the lists of members differ: " + own + " was started with " +
                          list_of(gathering_->members()) + "; " + other + " with " +
                          list_of(request.members) +
                          "; correct the wrong list, and start all that have ended";
  if (const auto line = throttle_.pass("lists", why, ports_.driver.now().time_since_epoch())) {
    RAFT_LOG(ports_.log, warning, *line);
  }
  return Error{Errc::conflict, why};
}

/// This node has no log of the group, and no other list than the founder.
Result<void> Beginning::answer_founder(const FoundingRequest& request, NodeId founder) {
  const std::string own = "node " + to_string(self().id);
  if (awaits_first_data()) {
    return Error{Errc::not_leader,
                 own + " waits for the data of cluster " +
                     to_string(ports_.identity.identity()->cluster) +
                     " and founds no other one; if that cluster is lost for good, empty the "
                     "directory of " +
                     own + ", which holds no data"};
  }
  if (claimant_ || ports_.driver.now() < no_founding_before_) {
    return Error{Errc::not_leader, own + " first listens for members that know it from before"};
  }
  if (const auto agreed = agree_to(founder); !agreed) return agreed;
  agreed_to_ = {request.instance, request.id.boot};
  return {};
}

/// Whether this node has its cluster only from a caller. A founder would adopt that id, and found a
/// second cluster under it. It is different if the options name the id, or other groups have data.
bool Beginning::awaits_first_data() const {
  if (!is_on_its_way(*ports_.identity.identity(), options_.group)) return false;
  if (options_.founding.cluster && options_.founding.join.empty()) return false;
  const Result<std::vector<GroupId>> stored = storage::find_groups(ports_.engine);
  return stored && std::ranges::all_of(*stored, [&](GroupId id) { return id == options_.group; });
}

/// Whether a member may add this node to the group; the error says why not.
Result<void> Beginning::admit(const Hello& by, const Replica* replica) const {
  const std::string own = "node " + to_string(self().id);
  if (const std::optional<Error> failure = replica != nullptr ? replica->failure() : failure_) {
    return Error{Errc::conflict, "the replica on " + own + " has failed: " + failure->detail};
  }
  if (replica == nullptr) return {};
  const core::Core& core = replica->core();
  if (!core.was_named() || is_member(core, by.node, by.instance)) return {};
  // This replica may have the only copy of a group that the asker has lost and founded again.
  if (core.membership().membership->find(by.node) != nullptr) {
    const std::string asker = "node " + to_string(by.node);
    return Error{Errc::conflict, own + " runs a group of this id in which " + asker +
                                     " has another data directory: if the replica on " + own +
                                     " is out of date, erase it first; if " + asker +
                                     " founded the group again, erase it there instead"};
  }
  // A replica that has missed its removal does not know the members that were added later.
  if (!core.leader() && may_be_member(by, *replica)) return {};
  return Error{Errc::conflict, own + " runs another group of this id, with the members " +
                                   to_string(*core.membership().membership) + ": erase that first"};
}

/// Dials a joining node before it becomes a member: one that cannot be reached would count in every
/// majority and perhaps never answer.
void Beginning::take_in(ServiceMessage message, Replica::Reply reply, Replica& replica) {
  const Member newcomer = std::get<JoinRequest>(message.body).member;
  const Member* present = replica.core().membership().membership->find(newcomer.id);
  const bool is_settled = present != nullptr && (present->instance != newcomer.instance ||
                                                 present->address == newcomer.address);
  if (!replica.core().is_leader() || is_settled) {
    return replica.receive(std::move(message), std::move(reply));
  }
  ask(newcomer.address, std::nullopt,
      [this, &replica, newcomer, message = std::move(message),
       reply = std::move(reply)](const Result<Introduction>& introduction) mutable {
        std::string why;
        if (!introduction) {
          why = introduction.error().detail;
        } else if (introduction->peer.instance != newcomer.instance) {
          why =
              newcomer.address + ": node " + to_string(introduction->peer.node) + " answers there";
        }
        if (why.empty()) return replica.receive(std::move(message), std::move(reply));
        respond(reply, message, std::get<JoinRequest>(message.body).id, self().id,
                Error{Errc::conflict, "node " + to_string(newcomer.id) +
                                          " cannot be reached at the address that it advertises, " +
                                          why});
      });
}

// --- status and log ---

std::string Beginning::waiting_for() const {
  if (failure_ || !is_outside_) return {};
  if (gathering_ && !gathering_->is_complete()) return gathering_->missing();
  if (!held_by_.empty()) return "its turn: " + held_by_;
  if (gathering_ && is_writing_) return "the disk, to which it writes how the group begins";
  if (gathering_ && gathering_->is_founder()) {
    return "members that know this node from before; if none calls within two seconds, it founds "
           "a cluster";
  }
  if (gathering_) {
    return "node " + to_string(gathering_->members().front().id) + " to found the cluster";
  }
  if (leader_) return "node " + to_string(leader_) + ", the leader, to send the cluster's data";
  if (joiner_) return "a member to take this node in: " + joiner_->last_answer();
  return "a member to add this node and to reach it at " + home_.address;
}

/// Logs the first problem at once. Later ones are logged every ten seconds.
void Beginning::tell_first_trouble() {
  if (!std::exchange(has_told_, true)) tell_at_ = ports_.driver.now();
}

void Beginning::tell_waiting() {
  const Instant now = ports_.driver.now();
  if (!is_outside_ || now < tell_at_) return;
  const std::string what = waiting_for();
  if (what.empty()) return;
  tell_at_ = now + told_every;
  RAFT_LOG(ports_.log, warning, "waiting for " + what);
}

}  // namespace raft::replica
