// Runs a user's DurableStateMachine on real files, and checks which data survives power cuts.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <libraft/sim.hpp>
#include "core/random.hpp"
#include "sim/machine/observed_machine.hpp"
#include "sim/machine/store_checks.hpp"
#include "sim/sandbox/folder.hpp"

namespace raft::sim {

/// The files of one node's durable state machine, and their expected contents. Survives restarts.
struct Store {
  using Meta = std::map<Bytes, Bytes>;
  /// The result of a commit() or restore().
  struct Commit {
    Index command;  ///< The index of the last command in the state.
    Bytes state;
    Meta meta;
  };

  Store(bool loses_unsynced, std::uint64_t seed, bool fills_disk = false,
        bool tears_appends = false);
  /// Simulates a crash, and picks at random which data survives. Call it before destroying the
  /// machine, whose destructor may write more. Some crashes only kill the process; unsynced data
  /// then survives, but the next power cut may lose it.
  void power_off();
  /// Moves the files that survived the crash to a new folder. Returns true if any data was lost.
  bool power_on();

  const bool loses;
  const bool fills;  ///< Whether some state machine calls are also tested on a full disk.
  const bool tears;
  core::Random random;
  std::unique_ptr<sandbox::Folder> folder;
  sandbox::Image left;
  std::vector<std::string> losses;  ///< Describes the data lost in the last crash.
  /// The last crash only killed the process, and the store has not been opened since.
  bool was_killed = false;
  /// All commits by applied index; index 0 is the empty store. Commits lost in a power cut stay in
  /// this map because they can reappear. For example, a lost commit's record may remain in the
  /// store's log file. If the store overwrites it, a second power cut can undo that write and bring
  /// the commit back.
  std::map<Index, Commit> commits;
  Index inherited;  ///< The store's applied index when it was last opened.
  Index promised;   ///< The highest durable_index() so far.
  /// Caps the durable_index() reported to libraft, and thus how far libraft may compact its log.
  /// restore() and request_durable() raise the cap.
  Index shown_max{~std::uint64_t{0}};
};

/// Wraps a user's durable state machine, and checks its store after simulated crashes.
///
/// Two faults are tested on a second instance of the state machine, with a copy of the files:
/// - A power cut in the middle of a call. The simulated node itself can crash only between calls,
///   so the second instance opens the files that such a cut would leave.
/// - A full disk. It may stop a store permanently, so the node's own store is not used for this
///   test.
class StoredMachine final : public DurableStateMachine {
 public:
  /// `observed` must wrap a DurableStateMachine that keeps its files in `store.folder`.
  StoredMachine(ObservedMachine& observed, Store& store, StoreOpener open);

  KnownCommands known_commands() const override { return observed_.known_commands(); }
  void expect(std::span<const BytesView> commands) override { observed_.expect(commands); }
  Bytes apply(const AppliedEntry& entry) override;
  std::optional<Deadline> next_deadline() const override { return observed_.next_deadline(); }
  void on_time(const AppliedEntry& entry) override;
  std::unique_ptr<SnapshotReader> capture() override;
  std::unique_ptr<SnapshotReader> capture_for_digest() override {
    return observed_.capture_for_digest();
  }
  Bytes reply_to_remember(const AppliedEntry& entry, BytesView reply) const override {
    return observed_.reply_to_remember(entry, reply);
  }
  bool applies_again(const AppliedEntry& entry, BytesView remembered) const override {
    return observed_.applies_again(entry, remembered);
  }
  void on_restored(Index last) override { observed_.on_restored(last); }
  bool has_prior_state() const override {
    return store_.promised == Index{} && machine_.has_prior_state();
  }
  bool may_block() const override { return observed_.may_block(); }
  Result<void> commit(Index applied, std::span<const MetaRecord> meta) override;
  Result<std::vector<MetaRecord>> load_meta() override;
  /// Returns a cached value, so that the timing of the state machine's background threads cannot
  /// make the run nondeterministic.
  Index durable_index() const override { return std::min(store_.promised, store_.shown_max); }
  void request_durable(Index upto) override;
  std::optional<Error> damage() const override { return machine_.damage(); }
  Result<void> restore(SnapshotReader& snapshot, Index applied,
                       std::span<const MetaRecord> meta) override;

 private:
  class Capture;
  using Call = std::function<Result<void>()>;
  /// Describes how to repeat a commit() or restore() on a full disk. The repeat runs on a second
  /// state machine, opened on a copy of the files from before the original call.
  struct Trial {
    std::string name;
    sandbox::Image before;
    std::optional<Index> needs;  ///< The applied index that the store must have before the call.
    std::function<void(DurableStateMachine&)> prepare;
    std::function<Result<void>(DurableStateMachine&)> call;
  };
  /// A second instance of the state machine, opened on a copy of the files for a full-disk trial.
  struct Second {
    DurableStateMachine& machine;
    sandbox::Folder& folder;
    Index found;     ///< The machine's applied index when it was opened.
    Index promised;  ///< The most recently read value of the machine's durable_index().
  };

  Result<void> with_power_cut(const std::string& name, std::uint64_t one_in, const Call& call);
  void report(const std::optional<Breach>& breach);
  std::optional<sandbox::Image> draw_trial(std::uint64_t one_in);
  void try_on_full_disk(const Trial& trial);
  std::optional<Breach> run_trial(const Trial& trial, std::uint64_t seed,
                                  std::optional<std::uint64_t> room);
  std::optional<Breach> call_on_full_disk(const Trial& trial, Second& second, std::uint64_t room);
  std::optional<Breach> call_with_space(const Trial& trial, Second& second);
  std::optional<Breach> cut_power(const Trial& trial, Second& second, bool is_disk_full);
  void record(Index applied, Store::Meta meta, std::span<const MetaRecord> changes);
  void follow_durable_index();

  ObservedMachine& observed_;
  DurableStateMachine& machine_;
  Store& store_;
  const StoreChecks checks_;
  Index committed_;  ///< The applied index passed to the last commit() or restore().
  Index reported_;   ///< The last result of the machine's durable_index() in this process.
  /// The entries applied since the last commit, with copies of their commands or `time_call`.
  /// Kept only if Store::fills is set.
  std::vector<std::pair<AppliedEntry, Bytes>> staged_;
  /// Owns the open snapshot readers from capture(), so that they are destroyed with the simulated
  /// process even if pending events still refer to them.
  std::vector<std::shared_ptr<std::unique_ptr<SnapshotReader>>> captures_;
};

}  // namespace raft::sim
