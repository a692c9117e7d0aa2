// Runs a user's DurableStateMachine on real files, and checks what it keeps through power cuts.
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
#include "sandbox/folder.hpp"
#include "sim/machine/observed_machine.hpp"
#include "sim/machine/store_checks.hpp"

namespace raft::sim {

/// The files of one node's machine, and what they must hold. Survives the node's processes.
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
  /// Decides at random which data survives a crash. Call it before the machine's destructor, which
  /// may write more. Some crashes only kill the process, and leave unsynced data for the next power
  /// cut.
  void power_off();
  /// Moves what has survived to a new folder. True if something was lost.
  bool power_on();

  const bool loses;
  const bool fills;  ///< Some calls are also tried on a full disk.
  const bool tears;
  core::Random random;
  std::unique_ptr<sandbox::Folder> folder;
  sandbox::Image left;
  std::vector<std::string> losses;  ///< Describes the data lost in the last crash.
  /// The last crash only killed the process, and the store has not been opened since.
  bool was_killed = false;
  /// All commits by applied index; 0 is the empty store. Commits lost in a power cut stay here,
  /// because a store that overwrites its log in place may find one again after the next power cut.
  std::map<Index, Commit> commits;
  Index inherited;  ///< The applied index that the store found when it last opened.
  Index promised;   ///< The highest durable_index() so far.
  /// Caps the durable_index() that libraft sees, and thus how far it compacts the log. Each
  /// restore() and request_durable() raises the cap.
  Index shown_max{~std::uint64_t{0}};
};

/// The simulation cuts the power only between calls. To cover power cuts during a call, this class
/// opens a second machine on the files that such a cut would leave, and checks it in the same way.
/// Full disks are also tested on a second machine, since they may stop a store for good.
class StoredMachine final : public DurableStateMachine {
 public:
  /// `observed` wraps a DurableStateMachine in the store's folder.
  StoredMachine(ObservedMachine& observed, Store& store, StoreOpener open);

  void expect(std::span<const BytesView> commands) override { observed_.expect(commands); }
  Bytes apply(const AppliedEntry& entry) override;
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
  void on_restored(Index last) override { machine_.on_restored(last); }
  bool has_prior_state() const override {
    return store_.promised == Index{} && machine_.has_prior_state();
  }
  bool may_block() const override { return observed_.may_block(); }
  Result<void> commit(Index applied, std::span<const MetaRecord> meta) override;
  Result<std::vector<MetaRecord>> load_meta() override;
  /// Returns a value cached at the last call, so that the machine's threads cannot affect the run.
  Index durable_index() const override { return std::min(store_.promised, store_.shown_max); }
  void request_durable(Index upto) override;
  std::optional<Error> damage() const override { return machine_.damage(); }
  Result<void> restore(SnapshotReader& snapshot, Index applied,
                       std::span<const MetaRecord> meta) override;

 private:
  class Capture;
  using Call = std::function<Result<void>()>;
  /// A call that the machine has completed, to be made again on a full disk.
  struct Trial {
    std::string name;
    sandbox::Image before;
    std::optional<Index> needs;  ///< The commit that the call builds on.
    std::function<void(DurableStateMachine&)> prepare;
    std::function<Result<void>(DurableStateMachine&)> call;
  };
  /// The machine of a trial, on a copy of the files.
  struct Second {
    DurableStateMachine& machine;
    sandbox::Folder& folder;
    Index found;     ///< The applied index that it found when it opened.
    Index promised;  ///< Its durable_index() when that was last read.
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
  Index committed_;  ///< `applied` of the last commit() or restore().
  Index reported_;   ///< The last result of the machine's durable_index() in this process.
  /// The entries applied since the last commit, with copies of their commands. Kept only if
  /// Store::fills is set.
  std::vector<std::pair<AppliedEntry, Bytes>> staged_;
  /// Owns the open captures, so that they are destroyed with the simulated process even if pending
  /// events still refer to them.
  std::vector<std::shared_ptr<std::unique_ptr<SnapshotReader>>> captures_;
};

}  // namespace raft::sim
