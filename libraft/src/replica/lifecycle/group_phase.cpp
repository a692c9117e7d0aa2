#include "replica/lifecycle/group_phase.hpp"

#include <algorithm>
#include <utility>

#include "util/assert.hpp"

namespace raft::replica::lifecycle {

GroupPhase::Phase GroupPhase::get() const {
  return entered_ == Phase::draining && unfinished_ == 0 ? Phase::closed : entered_;
}

void GroupPhase::enter(Phase next) {
  RAFT_ASSERT(next != Phase::closed);
  entered_ = std::max(entered_, next);
}

void GroupPhase::stop_by(Instant deadline) {
  enter(Phase::winding_down);
  deadline_ = std::min(deadline_.value_or(deadline), deadline);
}

bool GroupPhase::work_ended() {
  --unfinished_;
  return entered_ < Phase::draining;
}

template <class Start, class Completion>
void PhasedPorts::count(Start start, Completion done) {
  start([this, done = std::move(done)](const auto&... result) mutable {
    if (phase_.work_ended()) done(result...);
  });
  // Count the work only after start() returns. If start() throws std::bad_alloc, the work never
  // completes and would stay counted for ever.
  phase_.work_begun();
}

void PhasedPorts::write(const PersistWork& work, Done done) {
  count([&](auto counted) { storage_.write(work, std::move(counted)); }, std::move(done));
}

void PhasedPorts::compact(const SnapshotMeta& base, Done done) {
  count([&](auto counted) { storage_.compact(base, std::move(counted)); }, std::move(done));
}

void PhasedPorts::run(util::UniqueFunction<void()> job, util::UniqueFunction<void()> done) {
  count([&](auto counted) { worker_.run(std::move(job), std::move(counted)); }, std::move(done));
}

}  // namespace raft::replica::lifecycle
