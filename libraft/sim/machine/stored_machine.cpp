#include "sim/machine/stored_machine.hpp"

#include <algorithm>
#include <utility>

#include "replica/machine/guarded.hpp"
#include "sim/machine/own_command.hpp"
#include "sim/sandbox/probe.hpp"
#include "sim/sandbox/space.hpp"
#include "sim/sandbox/wait.hpp"

namespace raft::sim {
namespace {

constexpr std::chrono::seconds flush_patience{30};
/// How many times a failed full-disk trial is rerun with unlimited space. A single rerun could miss
/// a bug, because a simulated power cut sometimes keeps unsynced data.
constexpr int trials_with_space = 12;
constexpr const char* cut_after_kill = "a kill, a restart and a power cut";
constexpr const char* restore_name = "restore()";

}  // namespace

Store::Store(bool loses_unsynced, std::uint64_t seed, bool fills_disk, bool tears_appends)
    : loses(loses_unsynced), fills(fills_disk), tears(tears_appends), random(seed) {
  power_on();
}

void Store::power_off() {
  left = random.between(0, 3) == 0 ? folder->after_kill() : folder->after_power_cut();
}

bool Store::power_on() {
  folder = std::make_unique<sandbox::Folder>(left, loses, random.next(), tears);
  was_killed = left.with_synced_names.has_value();
  losses = std::exchange(left, {}).losses;
  return !losses.empty();
}

class StoredMachine::Capture final : public SnapshotReader {
 public:
  explicit Capture(std::weak_ptr<std::unique_ptr<SnapshotReader>> reader)
      : reader_(std::move(reader)) {}
  ~Capture() override {
    if (const auto reader = reader_.lock()) reader->reset();
  }

  Result<Bytes> read(std::size_t max) override {
    const auto reader = reader_.lock();
    if (!reader) return Errc::stopped;
    return (*reader)->read(max);
  }

 private:
  std::weak_ptr<std::unique_ptr<SnapshotReader>> reader_;
};

StoredMachine::StoredMachine(ObservedMachine& observed, Store& store, StoreOpener open)
    : observed_(observed),
      machine_(*observed.inner().as_durable_machine()),
      store_(store),
      checks_(observed, store, std::move(open)) {}

std::unique_ptr<SnapshotReader> StoredMachine::capture() {
  std::erase_if(captures_, [](const auto& reader) { return *reader == nullptr; });
  captures_.push_back(std::make_shared<std::unique_ptr<SnapshotReader>>(observed_.capture()));
  return std::make_unique<Capture>(captures_.back());
}

// --- the calls ---

Bytes StoredMachine::apply(const AppliedEntry& entry) {
  if (store_.fills && !is_own_command(entry.command)) staged_.emplace_back(entry, entry.command);
  return observed_.apply(entry);
}

void StoredMachine::on_time(const AppliedEntry& entry) {
  if (store_.fills) staged_.emplace_back(entry, time_call);
  observed_.on_time(entry);
}

Result<std::vector<MetaRecord>> StoredMachine::load_meta() {
  if (store_.commits.empty()) store_.commits[Index{}].state = observed_.state();
  const auto opened = checks_.check_opened(machine_, {.when = "a restart",
                                                      .promised = store_.promised,
                                                      .inherited = store_.inherited,
                                                      .losses = store_.losses});
  if (!opened) return opened.error();
  report(opened->breach);
  store_.inherited = committed_ = opened->applied;
  const Store::Commit& commit = store_.commits[committed_];
  observed_.reopened(commit.command);
  follow_durable_index();
  if (std::exchange(store_.was_killed, false)) {
    report(checks_.check_image(store_.folder->after_power_cut(),
                               {cut_after_kill, store_.promised, store_.inherited}));
  }
  std::vector<MetaRecord> records;
  for (const auto& [key, value] : commit.meta) {
    if (!is_index_record(key)) records.push_back({key, value});
  }
  return records;
}

Result<void> StoredMachine::commit(Index applied, std::span<const MetaRecord> meta) {
  const std::vector<MetaRecord> records = with_index(meta, applied);
  const Index before = committed_;
  std::optional<sandbox::Image> image = draw_trial(16);
  Result<void> result = with_power_cut("commit()", 64, [&] {
    const sandbox::Date date = observed_.own_date();
    Result<void> committed = machine_.commit(applied, records);
    if (!committed) return committed;
    observed_.committed();
    record(applied, store_.commits[committed_].meta, records);
    return committed;
  });
  if (!result) return result;
  const auto staged = std::exchange(staged_, {});
  const auto apply_staged = [&](DurableStateMachine& second) {
    for (auto [entry, command] : staged) {
      if (command == time_call) {
        second.on_time(entry);
      } else {
        entry.command = command;
        second.apply(entry);
      }
    }
  };
  if (image) {
    try_on_full_disk(
        {"commit()", *std::move(image), before, apply_staged,
         [&](DurableStateMachine& second) { return second.commit(applied, records); }});
  }
  return result;
}

Result<void> StoredMachine::restore(SnapshotReader& snapshot, Index applied,
                                    std::span<const MetaRecord> meta) {
  const std::vector<MetaRecord> records = with_index(meta, applied);
  std::optional<sandbox::Image> image = draw_trial(1);
  Bytes bytes;
  const auto restore_bytes = [&](DurableStateMachine& machine) {
    return machine.restore(*snapshot_of(bytes), applied, records);
  };
  Result<void> result = with_power_cut(restore_name, 1, [&] {
    Result<void> restored =
        observed_.restore_by(snapshot, [&](SnapshotReader& own) -> Result<void> {
          Result<Bytes> all = read_all(own);
          if (!all) return all.error();
          bytes = *std::move(all);
          return restore_bytes(machine_);
        });
    if (!restored) return restored;
    record(applied, {}, records);
    store_.shown_max = std::max(store_.shown_max, applied);
    if (const Index durable = machine_.durable_index(); durable != applied) {
      observed_.violated("S3", "has the durable_index() " + to_string(durable) +
                                   " after restore() at " + to_string(applied));
    }
    return restored;
  });
  if (!result) return result;
  staged_.clear();
  if (image) try_on_full_disk({restore_name, *std::move(image), std::nullopt, {}, restore_bytes});
  return result;
}

/// Asks the state machine to flush up to `upto`, and reports a violation if that takes longer than
/// `flush_patience`. The wait is in real time, because the store may flush on a real background
/// thread. A timeout in simulated time would expire before that thread runs.
void StoredMachine::request_durable(Index upto) {
  store_.shown_max = std::max(store_.shown_max, upto);
  const Result<void> flushed = with_power_cut("request_durable()", 4, [&]() -> Result<void> {
    machine_.request_durable(upto);
    const auto is_durable = [&] { return machine_.durable_index() >= upto; };
    if (sandbox::wait_until(is_durable, flush_patience)) return {};
    return Errc::timed_out;
  });
  if (flushed) return;
  observed_.violated("S3", "has not raised durable_index() to " + to_string(upto) + " within " +
                               std::to_string(flush_patience.count()) + " s of request_durable()");
}

void StoredMachine::record(Index applied, Store::Meta meta, std::span<const MetaRecord> changes) {
  for (const MetaRecord& change : changes) {
    if (change.value) {
      meta.insert_or_assign(change.key, *change.value);
    } else {
      meta.erase(change.key);
    }
  }
  committed_ = applied;
  store_.commits[applied] = {observed_.applied(), observed_.state(), std::move(meta)};
}

void StoredMachine::follow_durable_index() {
  const Index durable = machine_.durable_index();
  if (durable < reported_ || durable > committed_) {
    observed_.violated("S3", "has the durable_index() " + to_string(durable) + " after " +
                                 to_string(reported_) + ", and has committed " +
                                 to_string(committed_));
  }
  reported_ = durable;
  store_.promised = std::max(store_.promised, durable);
}

// --- the checks ---

/// Runs `call`. With probability 1/`one_in`, also checks the files that a power cut during or after
/// the call would leave.
Result<void> StoredMachine::with_power_cut(const std::string& name, std::uint64_t one_in,
                                           const Call& call) {
  const bool cuts = store_.random.between(0, one_in) == 0;
  Index promised_within = store_.promised;
  Result<void> result;
  std::optional<sandbox::Image> within;
  if (cuts) {
    sandbox::Probe durable([this] { return machine_.durable_index().value; });
    within = store_.folder->after_power_cut_in(
        [&] { result = call(); },
        [&] { promised_within = std::max(promised_within, Index{durable.ask().value_or(0)}); });
  } else {
    result = call();
  }
  if (!result) return result;
  follow_durable_index();
  if (within) {
    report(checks_.check_image(*within, {"a power cut in the middle of " + name, promised_within,
                                         store_.inherited, name == restore_name}));
  } else if (cuts) {
    report(checks_.check_image(store_.folder->after_power_cut(),
                               {"a power cut after " + name, store_.promised, store_.inherited}));
  }
  return result;
}

void StoredMachine::report(const std::optional<Breach>& breach) {
  if (breach) observed_.violated(breach->invariant, breach->what, breach->explanation);
}

// --- a full disk ---

/// Decides at random whether the next commit() or restore() is also tested on a full disk. If so,
/// returns a copy of the store's current files for that test to start from.
std::optional<sandbox::Image> StoredMachine::draw_trial(std::uint64_t one_in) {
  if (!store_.fills || store_.random.between(0, one_in) != 0) return std::nullopt;
  return store_.folder->after_kill();
}

/// Repeats a commit() or restore() (the `trial`) on a nearly full disk, and reports any violation.
///
/// A trial also simulates a kill and a power cut, so a violation may be unrelated to disk space. A
/// failed trial is therefore rerun with unlimited space. If a rerun fails too, the rerun's
/// violation is reported instead.
void StoredMachine::try_on_full_disk(const Trial& trial) {
  core::Random random(store_.random.next());
  const std::uint64_t room = random.between(0, std::uint64_t{1} << random.between(0, 17));
  const std::optional<Breach> on_full_disk = run_trial(trial, random.next(), room);
  if (!on_full_disk) return;
  for (int tried = 0; tried < trials_with_space; ++tried) {
    if (const auto breach = run_trial(trial, random.next(), std::nullopt)) return report(breach);
  }
  report(on_full_disk);
}

/// Repeats a commit() or restore() (`trial.call`) on a copy of the store, and returns any
/// violation. `room` is the disk's free bytes, or nullopt for no limit. The call may fail, but must
/// not corrupt the files.
std::optional<Breach> StoredMachine::run_trial(const Trial& trial, std::uint64_t seed,
                                               std::optional<std::uint64_t> room) {
  sandbox::Folder folder(trial.before, store_.loses, seed, store_.tears);
  const auto made = checks_.open(folder.path());
  if (!made) return std::nullopt;
  Second second{*(*made)->as_durable_machine(), folder, {}, {}};
  std::optional<Breach> breach;
  const auto tried = replica::guarded(Errc::machine_failed, "it", [&]() -> Result<void> {
    // NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): open() returns a durable machine.
    const auto opened = checks_.check_opened(second.machine, {"a kill"});
    if (!opened) return {};
    breach = opened->breach;
    second.found = opened->applied;
    if (breach || second.found != trial.needs.value_or(second.found)) return {};
    second.promised = second.machine.durable_index();
    breach = room ? call_on_full_disk(trial, second, *room) : call_with_space(trial, second);
    return {};
  });
  return tried ? breach : cut_power(trial, second, room.has_value());
}

std::optional<Breach> StoredMachine::call_on_full_disk(const Trial& trial, Second& second,
                                                       std::uint64_t room) {
  DurableStateMachine& machine = second.machine;
  if (trial.prepare) trial.prepare(machine);
  Result<void> result;
  {
    const sandbox::Shortage shortage(second.folder.path(), room);
    result = trial.call(machine);
    if (result) machine.request_durable(committed_);
  }
  const auto waits = [&] { return !result && result.code() == Errc::storage_full; };
  if (waits()) {
    // Imitate libraft, which requests a sync to free disk space even while a failed commit awaits
    // its retry.
    machine.request_durable(second.found);
    if (auto breach = cut_power(trial, second, true)) return breach;
    const auto has_ended = [&] {
      result = trial.call(machine);
      return !waits();
    };
    if (!sandbox::wait_until(has_ended, flush_patience)) {
      return Breach{"S3", "still returns storage_full from " + trial.name + " with space"};
    }
    if (!result) return cut_power(trial, second, true);
    const Bytes& expected = store_.commits[committed_].state;
    if (const Bytes found = observed_.state_of(machine); found != expected) {
      return Breach{"S1", "has another state after " + trial.name + " was repeated",
                    difference_of("with space", expected, "after a full disk", found) +
                        "  so return storage_full only if all staged changes are kept,"
                        "\n  and if the failed call has changed nothing else\n"};
    }
    machine.request_durable(committed_);
    sandbox::wait_until([&] { return machine.durable_index() >= committed_; }, flush_patience);
  }
  if (result) second.promised = machine.durable_index();
  return cut_power(trial, second, true);
}

/// The control run for call_on_full_disk(). A store that fails there might also fail with free
/// space. So this runs the same call without a space limit, and checks that the store survives a
/// power cut. On a full disk, the call may do none, some or all of its writes. To match those
/// cases, this checks a power cut before, during and after the call.
std::optional<Breach> StoredMachine::call_with_space(const Trial& trial, Second& second) {
  Crash crash{cut_after_kill, second.promised, second.found};
  if (auto breach = checks_.check_image(second.folder.after_power_cut(), crash)) return breach;
  if (trial.prepare) trial.prepare(second.machine);
  Result<void> result;
  const auto within =
      second.folder.after_power_cut_in([&] { result = trial.call(second.machine); });
  if (!result) return std::nullopt;
  const Bytes& expected = store_.commits[committed_].state;
  if (const Bytes found = observed_.state_of(second.machine); found != expected) {
    return Breach{"D8", "has another state if it is opened anew before " + trial.name,
                  difference_of("the running machine", expected, "the reopened one", found) +
                      "  so a part of the state is only in memory,"
                      "\n  or the machine uses something that is not in the log\n" +
                      (observed_.has_digest() ? "" : digest_advice)};
  }
  crash.when = "a power cut in the middle of " + trial.name;
  crash.is_in_restore = trial.name == restore_name;
  if (auto breach = within ? checks_.check_image(*within, crash) : std::nullopt) return breach;
  second.machine.request_durable(committed_);
  second.promised = second.machine.durable_index();
  return cut_power(trial, second, false);
}

std::optional<Breach> StoredMachine::cut_power(const Trial& trial, Second& second,
                                               bool is_disk_full) {
  return checks_.check_image(
      second.folder.after_power_cut(),
      {.when = trial.name + (is_disk_full ? " on a full disk" : "") + " and a power cut",
       .promised = second.promised,
       .inherited = second.found,
       .is_in_restore = is_disk_full && trial.name == restore_name,
       .is_disk_full = is_disk_full});
}

}  // namespace raft::sim
