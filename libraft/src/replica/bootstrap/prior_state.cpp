#include "replica/bootstrap/prior_state.hpp"

#include "replica/bootstrap/founding.hpp"
#include "replica/machine/guarded.hpp"
#include "replica/machine/machine.hpp"
#include "util/phrases.hpp"

namespace raft::replica {
namespace {

/// The entry id for data that a store had before the cluster was founded. No log contains this
/// entry, so every other node needs a snapshot.
constexpr EntryId origin{Term{1}, Index{1}};

Result<void> check_durable(const DurableStateMachine& machine, const RecoveredLog& log,
                           const Founding& founding, bool founds) {
  if (const Index applied = machine.durable_index(); applied > Index{}) {
    if (log.last > Index{} || (founds && !founding.backup.empty())) return {};
    return Error{
        Errc::corrupt,
        "the state machine has applied " + to_string(applied) +
            ", but the log ends at 0; put back the data directory, or, if the other members "
            "have a leader, move the store away and join again, or, if they are lost for good, "
            "create a new cluster on it with Founding::from_store"};
  }
  // Reject a store whose data did not come from the log, unless this node founded the cluster from
  // that data. In that case the log begins at `origin`, and the node crashed before restoring the
  // cluster's initial snapshot. The snapshot will be restored during this startup.
  if (log.base.last == origin || !machine.has_prior_state()) return {};
  return Error{Errc::conflict,
               std::string("the state machine's store has data that no log has written, and that "
                           "other nodes would lack; ") +
                   (founds ? "set Founding::from_store to begin the cluster with it"
                           : "only the node that creates the cluster may have such data: start "
                             "this one with an empty store, or with its own")};
}

}  // namespace

Result<void> check_prior_state(StateMachine& machine, const RecoveredLog& log,
                               const Founding& founding, bool founds) {
  if (auto unused = Machine::check_unused(machine); !unused) return unused;
  if (founding.from_store && !founding.backup.empty()) {
    return Error{Errc::invalid_argument,
                 "founding.from_store and founding.backup exclude each other"};
  }
  const auto* const durable = machine.as_durable_machine();
  if (durable == nullptr && founding.from_store) {
    return Error{Errc::invalid_argument, "founding.from_store needs a DurableStateMachine"};
  }
  if (durable == nullptr || (founds && founding.from_store)) return {};
  return guarded(Errc::machine_failed, phrase::state_machine,
                 [&] { return check_durable(*durable, log, founding, founds); });
}

Result<SnapshotMeta> snapshot_prior_state(StateMachine& machine,
                                          const std::vector<Member>& founders,
                                          storage::SnapshotFiles& files, Skip skip) {
  Machine own(machine);
  // If an earlier cluster used this store, load that cluster's replicated clock and client
  // sessions, so that the new cluster inherits them.
  const Result<Index> durable = own.durable_index();
  if (!durable) return durable.error();
  if (*durable > Index{}) {
    if (const Result<void> loaded = own.load(); !loaded) return loaded.error();
  }
  if (const std::optional<Error> damage = own.damage()) return *damage;
  Result<Capture> capture = own.capture();
  if (!capture) return capture.error();
  // Give the snapshot an index above the store's applied index, so that this node restores the
  // snapshot. Restoring it replaces the old cluster's membership in the store.
  EntryId& last = capture->meta.last;
  if (last.index == Index{}) {
    last = origin;
  } else {
    last = skip != nullptr ? skip(last) : EntryId{last.term, last.index.next()};
  }
  // Delete the existing snapshot files: recover() removes those that the predicate rejects. An
  // interrupted bootstrap may have left one whose name differs from the new snapshot's.
  if (const auto none = files.recover([](EntryId) { return false; }); !none) return none.error();
  return files.write(with_founders(capture->meta, founders), capture->records,
                     [&](std::size_t max) { return capture->read(max); });
}

}  // namespace raft::replica
