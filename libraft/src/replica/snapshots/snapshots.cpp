#include "replica/snapshots/snapshots.hpp"

#include <utility>

namespace raft::replica {

Snapshots::Snapshots(Context& context, Requests& requests, const lifecycle::FirstState& first,
                     SnapshotReceiver::Ended received)
    : context_(context),
      requests_(requests),
      sender_(transfer_limits(context.options), context.core, context.ports.transport,
              context.options.group, context.ports.worker, context.ports.driver,
              context.ports.files),
      receiver_(context.self.id, transfer_limits(context.options), context.ports.transport,
                context.options.group, context.files_queue, context.ports.driver,
                context.ports.files, std::move(received)) {
  compaction_.recovered(first.log_bytes);
  if (first.newest) file_is_there(*first.newest);
}

// --- callers ---

Ticket Snapshots::take(Done done) {
  Caller caller{TakeSnapshot{}, std::move(done)};
  caller.event = {Awaited::snapshot, context_.applied.value};
  if (context_.machine.is_durable()) caller.event = {Awaited::durability, context_.applied.value};
  const Ticket ticket = requests_.start(std::move(caller));
  if (!requests_.callers().is_pending(ticket)) return ticket;
  if (context_.machine.is_durable()) {
    context_.machine.look();
    tell_durable_callers();
  } else {
    start();
  }
  return ticket;
}

void Snapshots::tell_callers(const Result<void>& result, Index upto) {
  while (const auto ticket = requests_.callers().waiting_up_to({Awaited::snapshot, upto.value})) {
    requests_.answer(*ticket, result ? Result<Applied>(Applied{}) : result.error());
  }
  context_.wake();
}

/// Completes calls of take_snapshot() on a durable machine, once what was applied at the call is on
/// disk. Requests the flush again, since one may have failed.
void Snapshots::tell_durable_callers() {
  const Event durable{Awaited::durability, context_.machine.durable_index().value};
  while (const auto ticket = requests_.callers().waiting_up_to(durable))
    requests_.answer(*ticket, Applied{});
  const auto next =
      requests_.callers().waiting_up_to({Awaited::durability, context_.applied.value});
  if (next) compaction_.request_durable(Index{requests_.callers().at(*next).event.number});
}

void Snapshots::tick(Instant now) {
  sender_.tick();
  receiver_.tick();
  if (context_.unfit_snapshot) look_for_room(now);
}

void Snapshots::maintain(bool keeps_log, Instant now) {
  if (context_.machine.is_durable()) tell_durable_callers();
  if (!is_taking() || is_overdue(now)) sender_.offer_newest();
  const lifecycle::Shortage* const lack = context_.machine.state().shortage();
  if (core_.apply_queue().is_restoring() && lack != nullptr)
    tell_callers(lack->error, context_.applied);
  const auto asking =
      requests_.callers().waiting_up_to({Awaited::snapshot, context_.applied.value});
  compaction_.maintain({asking.has_value(), context_.shortage().has_value(), keeps_log}, now);
}

bool Snapshots::is_idle() const {
  const bool has_spare_file = newest_ && context_.machine.is_durable();
  return !writing_ && !has_spare_file && compaction_.is_idle() && sender_.is_idle() &&
         receiver_.is_idle() && !context_.unfit_snapshot;
}

}  // namespace raft::replica
