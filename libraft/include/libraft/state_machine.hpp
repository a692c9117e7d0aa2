// The interface of a replicated state machine, implemented by the user.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>

namespace raft {

/// A committed command as every replica sees it, in the same order with the same fields.
struct AppliedEntry {
  Index index{};
  Term term{};
  /// Never falls; the only clock that a state machine may use. To learn the time without a command,
  /// see StateMachine::next_deadline().
  LogTime time{};
  BytesView command{};  ///< Valid during the call.
  /// In force at this entry. A release that changes what a command does keeps the old behaviour for
  /// entries of the old `version.machine`, since other replicas applied those by the old rules.
  ClusterVersion version{};
};

/// When a state machine wants to be told the time.
struct Deadline {
  /// `since_version` is the GroupOptions::machine_version of the first release of the program that
  /// has on_time(): 1 for a new service. Replicas of earlier releases would differ, so the deadline
  /// is ignored until the cluster has that version.
  Deadline(LogTime due, std::uint32_t since_version) : time(due), machine_version(since_version) {}

  LogTime time;
  std::uint32_t machine_version;
};

/// A frozen view of a state machine, read from front to back. Later applies do not change it. Used
/// by one thread at a time, not always the same one. It may be destroyed after the machine,
/// together with the executor's context: so its destructor must not touch the machine.
class SnapshotReader {
 public:
  virtual ~SnapshotReader() = default;
  /// The next bytes, at most `max`; empty at the end.
  virtual Result<Bytes> read(std::size_t max) = 0;
};

/// For capture(), if the state is small enough to be copied.
std::unique_ptr<SnapshotReader> snapshot_of(Bytes state);
/// Reads the whole snapshot, for restore().
Result<Bytes> read_all(SnapshotReader& snapshot);

/// Which commands a state machine knows: see StateMachine::known_commands().
class KnownCommands {
 public:
  /// Returns the GroupOptions::machine_version of the first release that executes the command: 1 in
  /// a new service. Absent: the command is unknown. It runs beside apply(), on the node's executor,
  /// so it must be quick and depend on its argument alone. An exception refuses the command.
  using VersionOf = std::optional<std::uint32_t> (*)(BytesView command);

  /// Knows every command, from version 1 on.
  KnownCommands() = default;
  KnownCommands(VersionOf function) : functions_{function} {}
  /// Takes a lambda that captures nothing, and so cannot reach the state.
  template <std::convertible_to<VersionOf> Function>
  KnownCommands(Function function) : functions_{function} {}

  /// For a machine that wraps another and adds commands: `added` is asked first.
  KnownCommands with(VersionOf added) const {
    KnownCommands all = *this;
    all.functions_.insert(all.functions_.begin(), added);
    return all;
  }

  std::optional<std::uint32_t> version_of(BytesView command) const {
    for (const VersionOf function : functions_) {
      if (function == nullptr) return 1;
      if (const std::optional<std::uint32_t> version = function(command)) return version;
    }
    return std::nullopt;
  }

 private:
  std::vector<VersionOf> functions_{nullptr};  ///< Null knows every command.
};

class DurableStateMachine;
class MemoryMachine;
namespace replica {
class Machine;
}

/// A deterministic machine: the same entries in the same order give the same state and replies on
/// every node, so apply() must not look at clocks, randomness, addresses or other state.
///
/// Volatile by default: libraft rebuilds it after a restart from its newest snapshot and the log.
/// Only one thread at a time calls it, except to read captures and where it says "any thread".
///
/// Each start needs a new object: libraft refuses one whose state it has changed before. Assigning
/// a new machine makes an object new again.
class StateMachine {
 public:
  virtual ~StateMachine() = default;

  /// Executes one command and returns the reply for the client that proposed it.
  ///
  /// A known command with bad arguments gets a reply too, for any exception stops the replica. For
  /// a command of an unknown kind, throw NewerFormat and change nothing: a newer replica executes
  /// it, so a reply would let the replicas diverge. Such a command stops every replica that does
  /// not know it, so keep it out of the log with known_commands().
  ///
  /// A reply that is too large for a frame of 8 MiB reaches no other node: a client that proposed
  /// there gets unknown_outcome.
  virtual Bytes apply(const AppliedEntry& entry) = 0;

  /// Returns the static function that libraft asks before it logs a command, on the node that
  /// proposes it and again on the leader. An unknown command is refused with `invalid_argument`,
  /// and one that needs a newer version than the cluster runs with `version_too_old`. Called once
  /// for each start. By default every command is logged.
  ///
  ///     static std::optional<std::uint32_t> version_of(std::string_view command) {
  ///       if (command == "up") return 1;
  ///       return std::nullopt;
  ///     }
  ///     raft::KnownCommands known_commands() const override { return version_of; }
  virtual KnownCommands known_commands() const { return {}; }

  /// The commands of the next calls of apply(). A machine with much data in memory can have the
  /// processor fetch what all of them need at the same time. Must not change the state: a command
  /// that was repeated is not applied again.
  virtual void expect(std::span<const BytesView> commands) { static_cast<void>(commands); }

  /// Freezes the present state. Called between two applies; must be quick, for the next one waits.
  virtual std::unique_ptr<SnapshotReader> capture() = 0;

  /// Replaces the whole state by a capture of another node or of an earlier process. Called again
  /// after a crash in the middle. An error stops the replica, except storage_full: then libraft
  /// calls again, and runs no read function and no capture until that succeeds. For a capture of a
  /// newer version, throw NewerFormat.
  virtual Result<void> restore(SnapshotReader& snapshot) = 0;

  /// Whether apply or capture may hold their thread for more than a millisecond. Then they run on
  /// the node's worker threads, else on the node's executor, which is faster. A restore always runs
  /// on a worker thread.
  virtual bool may_block() const { return true; }

  /// What Integrity::compare hashes: bytes that are equal for equal states, on all nodes and in all
  /// releases that can share a cluster. Called and read like capture(), and `corrupt` from the
  /// reader marks the state as damaged. A machine whose snapshots differ for equal states gives a
  /// canonical dump here, or `snapshot_of(digest)` if it maintains a digest of its own.
  virtual std::unique_ptr<SnapshotReader> capture_for_digest() { return capture(); }

  /// What a session keeps of the reply that apply() has just given, and returns to a repetition of
  /// the command. A machine leaves out what is large or must not outlive its data. It is part of
  /// the replicated state, so it must be deterministic and follow `entry.version`.
  virtual Bytes reply_to_remember(const AppliedEntry& entry, BytesView reply) const {
    static_cast<void>(entry);
    return Bytes(reply);
  }

  /// Called after each successful restore with the last index that the snapshot covers. That is far
  /// above the index of the state's last command if a new cluster was founded on it.
  virtual void on_restored(Index last) { static_cast<void>(last); }

  /// Whether a repeated request is applied although its session remembers a reply, which the new
  /// one then replaces. Only for a reply that means "refused for now, and nothing has changed".
  /// libraft may log one proposal twice, with later ones in between, so the command must tell a
  /// client's new attempt from such a copy. Deterministic, like reply_to_remember().
  virtual bool applies_again(const AppliedEntry& entry, BytesView remembered) const {
    static_cast<void>(entry);
    static_cast<void>(remembered);
    return false;
  }

  /// The earliest time at which something in the state falls due; absent: nothing waits. When that
  /// time has come, the leader logs an entry, and each replica calls on_time(). Asked after
  /// applies, for a durable machine before commit(). It must be quick, and depend on the state
  /// alone.
  virtual std::optional<Deadline> next_deadline() const { return std::nullopt; }

  /// Handles all that is due at `entry.time`, which may be nothing. Deterministic, like apply(),
  /// but `entry.command` is empty, and readers of the log do not see the entry. While there is a
  /// deadline, it is also called first in each term, before any linearizable read. While the
  /// deadline does not advance, it is called each tick, and after 50,000 calls once a second. Needs
  /// version 4 of the library.
  ///
  /// A command can come between the deadline and this call, so apply() still compares with
  /// `entry.time`.
  virtual void on_time(const AppliedEntry& entry) { static_cast<void>(entry); }

  /// This machine if it has that base class, else null. Do not override these: libraft calls them
  /// in place of dynamic_cast, which crashes on a machine that is compiled with -fno-rtti.
  virtual DurableStateMachine* as_durable_machine() { return nullptr; }
  virtual MemoryMachine* as_memory_machine() { return nullptr; }

 private:
  friend class replica::Machine;
  bool is_used_ = false;  ///< An entry or a snapshot has changed the state.
};

/// A StateMachine that is simpler to write, for a state that is small enough to be copied. Nothing
/// is applied during a copy.
class MemoryMachine : public StateMachine {
 public:
  /// The whole state. Equal states give equal bytes: iterate over nothing that is unordered.
  virtual Bytes save() const = 0;
  /// Replaces the whole state by what save() gave. An exception stops the replica; throw
  /// NewerFormat for bytes that a newer version has saved.
  virtual void load(const Bytes& saved) = 0;

  std::unique_ptr<SnapshotReader> capture() final { return snapshot_of(save()); }
  Result<void> restore(SnapshotReader& snapshot) final;
  MemoryMachine* as_memory_machine() final { return this; }
};

/// One piece of libraft's own state (applied index, membership, sessions) that a durable machine
/// keeps for it. An absent value erases the key.
struct MetaRecord {
  Bytes key{};
  std::optional<Bytes> value{};
};

/// A machine whose own store survives restarts. libraft keeps no snapshot file of it, and after a
/// restart replays the log only from durable_index() on.
class DurableStateMachine : public StateMachine {
 public:
  /// Writes all changes by apply() since the last successful call, and these records, in one atomic
  /// write, which need not be synced. Called after each run of apply(). So apply() may stage its
  /// changes, but must see those of earlier entries. `applied` is the last entry of the run. It may
  /// be above the last one that apply() was given: libraft's own entries are not passed on. If
  /// `meta` has a key twice, the later record counts.
  ///
  /// storage_full: nothing was written and all changes are still staged. The call is repeated after
  /// a pause, with these records and perhaps more. Until it succeeds, apply(), reads,
  /// request_durable(), restore() and quarantine_state() may be called, but no capture. corrupt
  /// starts healing, where that is possible. Any other error stops the replica.
  virtual Result<void> commit(Index applied, std::span<const MetaRecord> meta) = 0;

  /// All records kept, in any order. Called at the start, when the store is at
  /// durable_index().
  virtual Result<std::vector<MetaRecord>> load_meta() = 0;

  /// The newest `applied` of a commit() or restore() that survives a power cut; 0 before the first.
  /// Any thread; never falls.
  virtual Index durable_index() const = 0;

  /// Asks the machine to raise durable_index() to `upto` soon, so that the log can be shortened.
  /// Returns soon; a thread of the machine's own does the work.
  virtual void request_durable(Index upto) = 0;

  /// What stops the replica although no other call has failed: data that a read or a capture found
  /// damaged. With Integrity::heal, `corrupt` makes the replica heal instead. Any thread; asked now
  /// and then, so it must be quick.
  virtual std::optional<Error> damage() const { return std::nullopt; }

  /// Replaces the whole state and all records atomically: after a crash in the middle the old state
  /// is still there. When it returns, the new state survives a power cut, and durable_index() is
  /// `applied`, the last entry that the snapshot covers.
  virtual Result<void> restore(SnapshotReader& snapshot, Index applied,
                               std::span<const MetaRecord> meta) = 0;

  /// A durable machine is always restored together with its records.
  Result<void> restore(SnapshotReader&) final { return Errc::invalid_argument; }

  /// Whether the store has data that no commit() or restore() has written. Asked at a start while
  /// durable_index() is 0: such a store needs Founding::from_store. Return false without a look
  /// only if nothing but libraft can have written the store, as for the disk map.
  virtual bool has_prior_state() const = 0;

  /// With Integrity::heal: the state is damaged or differs from the majority's, and the next call
  /// is restore(). Keeps the present files for inspection, in place of those kept earlier, so that
  /// a restart finds an empty store; durable_index() may then fall to 0. Reads that are still under
  /// way must fail rather than see an empty state. After the restore, damage() is absent. May
  /// block. storage_full: the call is repeated; any other error stops the replica. By default
  /// nothing is kept, and restore() overwrites the state.
  virtual Result<void> quarantine_state() { return {}; }

  DurableStateMachine* as_durable_machine() final { return this; }
};

}  // namespace raft
