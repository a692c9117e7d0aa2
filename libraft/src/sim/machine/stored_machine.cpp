#include "sim/machine/stored_machine.hpp"

#include <algorithm>
#include <utility>

#include <libraft/bytes.hpp>
#include "replica/machine/guarded.hpp"
#include "sandbox/probe.hpp"
#include "sandbox/space.hpp"
#include "sandbox/wait.hpp"
#include "util/printable.hpp"

namespace raft::sim {
namespace {

/// A meta record of the simulator: `applied` of the commit that wrote it.
const Bytes commit_key = "simulator";

constexpr std::chrono::seconds flush_patience{30};

std::vector<MetaRecord> with_index(std::span<const MetaRecord> meta, Index applied) {
  std::vector<MetaRecord> records(meta.begin(), meta.end());
  Bytes value;
  util::Writer(value).u64(applied.value);
  records.push_back({commit_key, std::move(value)});
  return records;
}

std::string commit_at(Index applied) {
  return applied == Index{} ? "a new store" : "the commit at " + to_string(applied);
}

/// The first key that the two do not have with the same value.
Bytes differing_key(const Store::Meta& one, const Store::Meta& other) {
  const auto [in_one, in_other] = std::ranges::mismatch(one, other);
  if (in_one == one.end()) return in_other->first;
  return in_other == other.end() ? in_one->first : std::min(in_one->first, in_other->first);
}

std::string lines_of_losses(const std::vector<std::string>& losses) {
  constexpr std::size_t shown_max = 10;
  std::string lines;
  for (std::size_t at = 0; at < std::min(losses.size(), shown_max); ++at) {
    lines += "  the file " + util::printable(losses[at], 200) + '\n';
  }
  return losses.size() > shown_max ? lines + "  and more files have changed\n" : lines;
}

/// For a store that has read something wrong.
std::string lines_of_damage(const std::vector<std::string>& losses) {
  std::string lines = lines_of_losses(losses);
  if (lines.find("has zeros") == std::string::npos) return lines;
  return lines + "  (unsynced writes reach the disk in any order, so a log needs checksums)\n";
}

/// `is_inherited`: the store has found what it lost when it last opened.
std::string advice_on_loss(const std::string& when, bool is_inherited) {
  const auto names = [&](const char* event) { return when.find(event) != std::string::npos; };
  if (names("full disk")) return "check every write, and leave no part of a failed one in the way";
  if (names("the middle of restore()")) {
    return "restore() must keep the old state until the new one is synced, and replace it in one "
           "step";
  }
  if (is_inherited) return "sync what the store finds when it opens: a kill leaves it unsynced";
  return "raise durable_index() only after the files are synced, and the folder whose names have "
         "changed";
}

}  // namespace

Store::Store(bool loses_unsynced, std::uint64_t seed, bool fills_disk)
    : loses(loses_unsynced), fills(fills_disk), random(seed) {
  power_on();
}

void Store::power_off() {
  left = random.between(0, 3) == 0 ? folder->after_kill() : folder->after_power_cut();
}

bool Store::power_on() {
  folder = std::make_unique<sandbox::Folder>(left, loses, random.next());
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
      machine_(dynamic_cast<DurableStateMachine&>(observed.inner())),
      store_(store),
      open_(std::move(open)) {}

std::unique_ptr<SnapshotReader> StoredMachine::capture() {
  std::erase_if(captures_, [](const auto& reader) { return *reader == nullptr; });
  captures_.push_back(std::make_shared<std::unique_ptr<SnapshotReader>>(observed_.capture()));
  return std::make_unique<Capture>(captures_.back());
}

// --- the calls ---

Bytes StoredMachine::apply(const AppliedEntry& entry) {
  if (store_.fills) staged_.emplace_back(entry, entry.command);
  return observed_.apply(entry);
}

Result<std::vector<MetaRecord>> StoredMachine::load_meta() {
  if (store_.commits.empty()) store_.commits[Index{}].state = observed_.state();
  const Result<Index> applied =
      check_opened(machine_, {"a restart", store_.promised, store_.losses});
  if (!applied) return applied.error();
  store_.inherited = committed_ = *applied;
  const Store::Commit& commit = store_.commits[committed_];
  observed_.reopened(commit.command);
  follow_durable_index();
  if (std::exchange(store_.was_killed, false)) {
    check_image(store_.folder->after_power_cut(), store_.promised,
                "a kill, a restart and a power cut");
  }
  std::vector<MetaRecord> records;
  for (const auto& [key, value] : commit.meta) {
    if (key != commit_key) records.push_back({key, value});
  }
  return records;
}

Result<void> StoredMachine::commit(Index applied, std::span<const MetaRecord> meta) {
  const std::vector<MetaRecord> records = with_index(meta, applied);
  const Index before = committed_;
  std::optional<sandbox::Image> image = draw_trial(16);
  Result<void> result = with_power_cut("commit()", 64, [&] {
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
      entry.command = command;
      second.apply(entry);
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
  Result<void> result = with_power_cut("restore()", 1, [&] {
    Result<void> restored =
        observed_.restore_by(snapshot, [&](SnapshotReader& own) -> Result<void> {
          Result<Bytes> all = read_all(own);
          if (!all) return all.error();
          bytes = *std::move(all);
          return restore_bytes(machine_);
        });
    if (!restored) return restored;
    record(applied, {}, records);
    if (const Index durable = machine_.durable_index(); durable != applied) {
      observed_.violated("S3", "has the durable_index() " + to_string(durable) +
                                   " after restore() at " + to_string(applied));
    }
    return restored;
  });
  if (!result) return result;
  staged_.clear();
  if (image) try_on_full_disk({"restore()", *std::move(image), std::nullopt, {}, restore_bytes});
  return result;
}

/// Waits for the flush in real time: simulated time would run out long before a thread wakes up.
void StoredMachine::request_durable(Index upto) {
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

/// Makes the call, and one time in `one_in` checks what a power cut during or after it would leave.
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
    check_image(*within, promised_within, "a power cut in the middle of " + name);
  } else if (cuts) {
    check_image(store_.folder->after_power_cut(), store_.promised, "a power cut after " + name);
  }
  return result;
}

void StoredMachine::check_image(const sandbox::Image& image, Index promised,
                                const std::string& when) {
  const sandbox::Folder folder(image, false, 0);
  const auto opened = replica::guarded(Errc::machine_failed, "it", [&]() -> Result<Index> {
    const auto machine = open_(folder.path());
    if (!machine) return machine.error();
    return check_opened(dynamic_cast<DurableStateMachine&>(**machine),
                        {when, promised, image.losses});
  });
  if (opened) return;
  observed_.violated("recovery", "does not open after " + when + ": " + opened.error().detail,
                     lines_of_damage(image.losses));
}

/// Returns `applied` of the commit that the machine has found in its files.
Result<Index> StoredMachine::check_opened(DurableStateMachine& machine, const Crash& crash) {
  const Result<std::vector<MetaRecord>> records = machine.load_meta();
  if (!records) return records.error();
  Store::Meta meta;
  for (const MetaRecord& record : *records) meta[record.key] = record.value.value_or(Bytes{});
  const auto own = meta.find(commit_key);
  const Index applied{own == meta.end() ? 0 : util::Reader(own->second).u64()};
  if (applied < crash.promised) {
    observed_.violated("S2", "has lost what it called durable",
                       "  durable_index() has returned " + to_string(crash.promised) + '\n' +
                           lines_of_losses(crash.losses) + "  after " + crash.when +
                           ", load_meta() returns the records of " + commit_at(applied) +
                           "\n  libraft may have erased its log up to " +
                           to_string(crash.promised) + "\n  so " +
                           advice_on_loss(crash.when, applied < store_.inherited) + '\n');
  }
  check_commit(applied, observed_.state_of(machine), meta, crash);
  if (const Index durable = machine.durable_index(); durable > applied) {
    observed_.violated("S3", "opens with a durable_index() that is ahead of its data",
                       "  after " + crash.when + ", durable_index() returns " + to_string(durable) +
                           "\n  but load_meta() returns the records of " + commit_at(applied) +
                           "\n  so write the index in the same atomic write as the records\n");
  }
  return applied;
}

void StoredMachine::check_commit(Index applied, const Bytes& state, const Store::Meta& meta,
                                 const Crash& crash) {
  const auto commit = store_.commits.find(applied);
  const std::string loaded =
      lines_of_damage(crash.losses) + "  after " + crash.when + ", load_meta() returns ";
  if (commit == store_.commits.end()) {
    return observed_.violated(
        "S1", "has meta records that it was never given",
        loaded + "a damaged record: there was no commit at " + to_string(applied) + '\n');
  }
  if (commit->second.meta != meta) {
    return observed_.violated(
        "S1", "has other meta records than it was given",
        loaded + "the records of " + commit_at(applied) + ", except for \"" +
            util::printable(differing_key(commit->second.meta, meta), 100) +
            "\"\n  so commit() must write all records at once and erase those without a value,"
            "\n  and restore() must replace all records, also those in the snapshot\n");
  }
  if (commit->second.state == state) return;
  const auto same = std::find_if(store_.commits.rbegin(), store_.commits.rend(),
                                 [&](const auto& other) { return other.second.state == state; });
  observed_.violated(
      "S1", "has data and meta records of different commits",
      loaded + "the records of " + commit_at(applied) + "\n  but the data is that of " +
          (same == store_.commits.rend() ? "no commit" : commit_at(same->first)) + '\n' +
          difference_of("committed", commit->second.state, "found", state) +
          "  libraft would apply commands twice, or leave some out"
          "\n  so commit() and restore() must each write data and records in one atomic write\n");
}

// --- a full disk ---

/// The files as they are before a call that is to be tried on a full disk.
std::optional<sandbox::Image> StoredMachine::draw_trial(std::uint64_t one_in) {
  if (!store_.fills || store_.random.between(0, one_in) != 0) return std::nullopt;
  return store_.folder->after_kill();
}

/// The store may stop, but its files must stay whole. Other checks report what fails with space.
void StoredMachine::try_on_full_disk(const Trial& trial) {
  core::Random random(store_.random.next());
  const std::uint64_t room = random.between(0, std::uint64_t{1} << random.between(0, 17));
  sandbox::Folder folder(trial.before, store_.loses, random.next());
  const auto second = open_(folder.path());
  if (!second) return;
  auto& machine = dynamic_cast<DurableStateMachine&>(**second);
  Index promised;
  const auto tried = replica::guarded(Errc::machine_failed, "it", [&]() -> Result<void> {
    const Result<Index> found = check_opened(machine, {"a kill", {}, {}});
    if (!found || *found != trial.needs.value_or(*found)) return Errc::conflict;
    promised = machine.durable_index();
    if (trial.prepare) trial.prepare(machine);
    return call_on_full_disk(trial, machine, folder.path(), room);
  });
  if (!tried && tried.code() == Errc::conflict) return;
  if (tried) promised = machine.durable_index();
  check_image(folder.after_power_cut(), promised, trial.name + " on a full disk and a power cut");
}

Result<void> StoredMachine::call_on_full_disk(const Trial& trial, DurableStateMachine& machine,
                                              const std::string& folder, std::uint64_t room) {
  Result<void> result;
  {
    const sandbox::Shortage shortage(folder, room);
    result = trial.call(machine);
    if (result) machine.request_durable(committed_);
  }
  const auto waits = [&] { return !result && result.code() == Errc::storage_full; };
  if (!waits()) return result;
  const auto has_ended = [&] {
    result = trial.call(machine);
    return !waits();
  };
  if (!sandbox::wait_until(has_ended, flush_patience)) {
    observed_.violated("S3", "still returns storage_full from " + trial.name + " with space");
  }
  if (!result) return result;
  const Bytes& expected = store_.commits[committed_].state;
  if (const Bytes found = observed_.state_of(machine); found != expected) {
    observed_.violated("S1", "has another state after " + trial.name + " was repeated",
                       difference_of("with space", expected, "after a full disk", found) +
                           "  so return storage_full only if all staged changes are kept\n");
  }
  machine.request_durable(committed_);
  sandbox::wait_until([&] { return machine.durable_index() >= committed_; }, flush_patience);
  return result;
}

}  // namespace raft::sim
