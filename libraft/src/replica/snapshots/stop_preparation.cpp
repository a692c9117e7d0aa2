#include "replica/snapshots/stop_preparation.hpp"

#include <chrono>
#include <limits>
#include <string>
#include <utility>

namespace raft::replica {

Ticket StopPreparation::start(Duration budget, Done done) {
  if (context_.has_failed() || context_.is_stopping() || !pays_within(budget) || !reserve_space()) {
    requests_.complete(std::move(done), Applied{});
    return 0;
  }
  RAFT_LOG(context_.ports.log, info, "taking a snapshot, so that the next start is quicker");
  auto ended = [this, done = std::move(done)](Result<void> result) mutable {
    --context_.stop_preparations;
    done(std::move(result));
  };
  Caller caller{TakeSnapshot{}, Done(std::move(ended)), after(context_.clock.peek(), budget)};
  // No snapshot reaches this index, so none starts before the leadership has been handed over.
  caller.event = {Awaited::snapshot, std::numeric_limits<std::uint64_t>::max()};
  const Ticket ticket = requests_.start(std::move(caller));
  ++context_.stop_preparations;
  if (context_.core.is_leader()) {
    requests_.ask(Transfer{}, Done([this, ticket](const Result<void>&) { take_snapshot(ticket); }));
  } else {
    take_snapshot(ticket);
  }
  return ticket;
}

bool StopPreparation::pays_within(Duration budget) const {
  if (context_.machine.is_durable() || context_.is_healing() ||
      context_.core.apply_queue().is_restoring())
    return false;
  const Duration cost = snapshots_.time_to_take();
  if (snapshots_.time_to_replay() <= cost + context_.options.tuning.start_saving_min) return false;
  if (cost < budget) return true;
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(cost).count();
  RAFT_LOG(context_.ports.log, info,
           "the next start will replay the log, because a snapshot would take about " +
               std::to_string(seconds) + " s, which exceeds the budget of the stop");
  return false;
}

/// The state has grown by at most the log since the last snapshot.
bool StopPreparation::reserve_space() {
  DiskShare& share = snapshots_.compaction().share();
  if (context_.shortage() || share.is_disk_short() || !snapshots_.may_start()) return false;
  const std::uint64_t most = snapshots_.newest_bytes() + snapshots_.log_bytes();
  return snapshots_.is_taking() ||
         share.begin_write(most - 1, most, context_.clock.peek()).has_value();
}

/// A snapshot that is under way will do, although it covers less.
void StopPreparation::take_snapshot(Ticket ticket) {
  if (!requests_.callers().is_pending(ticket)) return;
  const Index index = snapshots_.index_being_written().value_or(context_.applied);
  requests_.wait_for(ticket, {Awaited::snapshot, index.value});
  snapshots_.start();
}

}  // namespace raft::replica
