// The user's state machine together with what libraft replicates beside it: applied index,
// membership and sessions.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include <libraft/membership.hpp>
#include <libraft/state_machine.hpp>
#include "protocol/entry.hpp"
#include "protocol/message.hpp"
#include "replica/machine/sessions.hpp"
#include "replica/machine/skipped_commands.hpp"

namespace raft::replica {

/// The result of applying an entry. Only commands have a reply.
struct Outcome {
  EntryId id;
  Result<Bytes> reply;
};

/// A frozen state, ready to be written as a snapshot.
struct Capture {
  SnapshotMeta meta;
  Bytes records;  ///< The head of the file.
  std::unique_ptr<SnapshotReader> reader;

  /// As SnapshotReader::read(); an exception of the user's code becomes an error.
  Result<Bytes> read(std::size_t max);
};

/// Calls come one after the other, not always on the same thread. Which of them may follow an error
/// is decided in lifecycle/machine_state.hpp.
class Machine {
 public:
  explicit Machine(StateMachine& machine);

  /// Refuses a machine that an earlier start has changed, since it would get the log a second time.
  static Result<void> check_unused(const StateMachine& machine);

  /// The version that a command needs. Error: invalid_argument, if the machine does not know it.
  /// The replica's thread may ask at any time after load().
  Result<std::uint32_t> version_of(BytesView command) const;

  bool may_block() const { return machine_.may_block(); }
  bool is_durable() const { return durable_ != nullptr; }
  /// What survives a power cut; 0 for a volatile machine. The replica's thread may ask at any time.
  Result<Index> durable_index() const;
  Result<void> request_durable(Index upto);
  /// What reads have found. Asked as durable_index() is.
  std::optional<Error> damage() const;

  /// See Status::oldest_session. Any thread.
  Duration oldest_session() const { return oldest_session_.load(std::memory_order_relaxed); }

  /// As of the last apply() or restore(); absent: none, or the version in force ignores it. Any
  /// thread.
  std::optional<LogTime> next_deadline() const {
    const LogTime time = deadline_.load(std::memory_order_relaxed);
    return time == no_deadline ? std::nullopt : std::optional(time);
  }

  /// The Deadline::machine_version that the machine has named last; 0: none. Any thread.
  std::uint32_t deadline_version() const {
    return deadline_version_.load(std::memory_order_relaxed);
  }

  /// The last applied entry, with its time and the membership.
  const SnapshotMeta& applied() const { return applied_; }

  /// Reads the applied index, membership and sessions that a durable machine has stored. Errors:
  /// corrupt, and the machine's own.
  Result<void> load();
  /// Applies entries in order, without a gap, and commits. storage_full: all are executed, none is
  /// committed. The next commit() or apply() tries again and returns their outcomes, too. Other
  /// errors are final: storage_failed, newer_format, or the machine threw.
  Result<std::vector<Outcome>> apply(std::span<const EntryPtr> entries);
  /// Commits again after storage_full. Returns the missing outcomes, and errors as apply().
  Result<std::vector<Outcome>> commit();
  /// storage_full: executed entries must be committed first.
  Result<Capture> capture();
  Result<Capture> capture_for_digest();
  /// Has a durable machine set its files aside.
  Result<void> quarantine();
  /// All or nothing for a durable machine. Errors: corrupt, and the machine's own.
  Result<void> restore(const SnapshotMeta& meta, BytesView records, SnapshotReader& reader);

  const SkippedCommands& skipped() const { return skipped_; }

 private:
  static constexpr LogTime no_deadline{Duration::max()};

  Result<Capture> capture(std::unique_ptr<SnapshotReader> (StateMachine::*freeze)());
  ClusterVersion version() const { return applied_.membership.membership->version; }
  void follow_version();
  std::optional<LogTime> ask_for_deadline();
  void publish_deadline();
  void tell_time(const Entry& entry);
  void expect(std::span<const EntryPtr> entries);
  Result<Bytes> execute(const Entry& entry, const Command& command);
  Bytes apply_one(const Entry& entry, const Command& command);
  Result<std::vector<Outcome>> write_out();
  bool load_record(const MetaRecord& record);

  StateMachine& machine_;
  DurableStateMachine* const durable_;
  KnownCommands known_;
  Sessions sessions_;
  SnapshotMeta applied_;
  SkippedCommands skipped_;
  std::atomic<Duration> oldest_session_{};
  std::atomic<LogTime> deadline_{no_deadline};
  std::atomic<std::uint32_t> deadline_version_{0};

  // Since the last commit. Of two records of one key the later counts.
  bool membership_changed_ = false;
  std::vector<MetaRecord> records_;
  std::vector<Outcome> outcomes_;
};

}  // namespace raft::replica
