#include "replica/host/hosted_group.hpp"

#include <algorithm>
#include <utility>

#include "replica/host/host.hpp"

namespace raft::replica {
namespace {

/// Whether the membership in force removes the replica, and it waits to hear that this is
/// committed.
bool is_departing(const core::Core& core) {
  const Member* own = core.membership().membership->find(core.id());
  return core.own_membership().was_named() && core.leader() &&
         (own == nullptr || own->role == Role::leaving);
}

}  // namespace

HostedGroup::HostedGroup(Host& host, const TunedOptions& options, const Parts& parts)
    : host_(host),
      options_(options),
      parts_(parts),
      progress_(host.log(options.group), [&host] { return host.now(); }),
      beginning_(options, host.driver().home(),
                 {host.identity(), host.driver().transport(), host, ports_, parts.store,
                  parts.engine, host.log(options.group), parts.take_backup, &host.founder_choice(),
                  &parts.machine, &parts.files, parts.skip}) {}

Result<void> HostedGroup::open() {
  Result<std::optional<RecoveredLog>> recovered = beginning_.open(progress_);
  if (!recovered) return recovered.error();
  if (!*recovered) return {};
  auto opened = open_replica(**std::move(recovered));
  if (!opened) return opened.error();
  install(*std::move(opened));
  return {};
}

Result<std::unique_ptr<Replica>> HostedGroup::open_replica(RecoveredLog recovered) {
  const auto identity = host_.identity().identity();
  const Self self{identity->node,
                  identity->instance,
                  identity->boot,
                  parts_.seed,
                  host_.driver().home().address,
                  host_.driver().clock_id()};
  return Replica::open(
      self, options_, std::move(recovered), parts_.machine,
      {host_.driver().transport(), ports_, ports_, host_, parts_.files, phase_, host_.log(id())},
      progress_);
}

void HostedGroup::install(std::unique_ptr<Replica> replica) {
  replica_ = std::move(replica);
  replay_ = Replay{replica_->core().applied_index(), replica_->core().log().last_index()};
  phase_.enter(Phase::running);
  beginning_.opened();
}

/// On a worker, for the cluster may begin with a large backup.
void HostedGroup::begin_founded(RecoveredLog log) {
  using Opened = Result<std::unique_ptr<Replica>>;
  const auto founded = std::make_shared<RecoveredLog>(std::move(log));
  const auto opened = std::make_shared<Opened>(Errc::stopped);
  restores_founding_ = true;
  ports_.run([this, founded, opened] { *opened = open_replica(std::move(*founded)); },
             [this, opened] {
               if (!*opened) return host_.failed(id(), opened->error());
               restores_founding_ = false;
               install(*std::move(*opened));
               if (phase() == Phase::winding_down) wind_down();
               host_.opened(*this);
             });
}

Status HostedGroup::status() const {
  Status status;
  if (replica_) {
    status = replica_->status();
  } else {
    status.id = host_.identity().identity()->node;
    status.group = id();
    status.failure = failure();
  }
  status.waiting_for = restores_founding_ && !failure() ? "the state with which the cluster begins"
                                                        : beginning_.waiting_for();
  status.waits_to_be_added = !restores_founding_ && beginning_.waits_to_be_added();
  return status;
}

void HostedGroup::tick() {
  beginning_.tick(replica_ ? &replica_->core() : nullptr, host_.connected());
  if (auto log = beginning_.take_founded()) begin_founded(*std::move(log));
  if (replica_) replica_->tick();
  report_replay();
}

void HostedGroup::report_replay() {
  if (!replay_) return;
  const auto [after, last] = *replay_;
  const Index applied = std::max(after, replica_->core().applied_index());
  if (applied >= last) return replay_.reset();
  progress_.report({"applying the log", distance(after, last), "entries"},
                   distance(after, applied));
}

void HostedGroup::receive(ServiceMessage message, Replica::Reply reply) {
  beginning_.receive(std::move(message), std::move(reply), replica_.get());
}

void HostedGroup::wind_down() {
  phase_.enter(Phase::winding_down);
  if (!replica_) return;
  replica_->wind_down();
  if (replica_->core().is_leader()) replica_->transfer_leadership(NodeId{}, [](Result<void>) {});
}

void HostedGroup::stop(Instant deadline) {
  if (replica_) replica_->wake_up();  // A sleeping leader would not miss this replica.
  if (phase() < Phase::winding_down) wind_down();
  phase_.stop_by(deadline);
}

// A replica that confirms its removal lets the leader forget it, and so comes back after an erasure
// without an election: see Core::ends_term_of_erasure().
bool HostedGroup::may_close() const {
  const std::optional<Instant>& deadline = phase_.deadline();
  if (!deadline) return false;
  if (host_.now() >= *deadline) return true;
  return is_idle() && (!replica_ || failure() || !is_departing(replica_->core()));
}

void HostedGroup::close() {
  phase_.enter(Phase::draining);
  beginning_.close();
  if (!replica_) return;
  replica_->stop();
  if (!failure() && replica_->told_leader()) {
    host_.leader_changed(id(), NodeId{}, replica_->core().term());
  }
  replica_->run_completions();
}

bool HostedGroup::is_idle() const {
  if (!replica_ || replica_->failure()) return true;
  const core::Leader* leader = replica_->core().leader_state();
  return replica_->is_idle() && (leader == nullptr || !leader->transfer);
}

}  // namespace raft::replica
