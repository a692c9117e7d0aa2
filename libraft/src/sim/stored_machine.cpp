#include "sim/stored_machine.hpp"

#include <algorithm>
#include <utility>

#include <libraft/bytes.hpp>
#include "replica/guarded.hpp"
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

}  // namespace

Store::Store(bool loses_unsynced, std::uint64_t seed) : loses(loses_unsynced), random(seed) {
  power_on();
}

bool Store::power_on() {
  folder = std::make_unique<sandbox::Folder>(left, loses, random.next());
  return std::exchange(left, {}).has_lost;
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

Result<std::vector<MetaRecord>> StoredMachine::load_meta() {
  if (store_.commits.empty()) store_.commits[Index{}].state = observed_.state();
  const Result<Index> applied = check_opened(machine_, store_.promised, "a restart");
  if (!applied) return applied.error();
  committed_ = *applied;
  store_.commits.erase(store_.commits.upper_bound(committed_), store_.commits.end());
  const Store::Commit& commit = store_.commits[committed_];
  observed_.reopened(commit.command);
  follow_durable_index();
  std::vector<MetaRecord> records;
  for (const auto& [key, value] : commit.meta) {
    if (key != commit_key) records.push_back({key, value});
  }
  return records;
}

Result<void> StoredMachine::commit(Index applied, std::span<const MetaRecord> meta) {
  const std::vector<MetaRecord> records = with_index(meta, applied);
  return with_power_cut("commit()", 64, [&] {
    Result<void> committed = machine_.commit(applied, records);
    if (!committed) return committed;
    observed_.committed();
    record(applied, store_.commits[committed_].meta, records);
    return committed;
  });
}

Result<void> StoredMachine::restore(SnapshotReader& snapshot, Index applied,
                                    std::span<const MetaRecord> meta) {
  const std::vector<MetaRecord> records = with_index(meta, applied);
  return with_power_cut("restore()", 1, [&] {
    Result<void> restored = observed_.restore_by(
        snapshot, [&](SnapshotReader& own) { return machine_.restore(own, applied, records); });
    if (!restored) return restored;
    record(applied, {}, records);
    if (const Index durable = machine_.durable_index(); durable != applied) {
      observed_.violated("S3", "has the durable_index() " + to_string(durable) +
                                   " after restore() at " + to_string(applied));
    }
    return restored;
  });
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
  const Index promised_before = store_.promised;
  Result<void> result;
  std::optional<sandbox::Image> within;
  if (cuts) {
    within = store_.folder->after_power_cut_in([&] { result = call(); });
  } else {
    result = call();
  }
  if (!result) return result;
  follow_durable_index();
  if (within) {
    check_image(*within, promised_before, "a power cut in the middle of " + name);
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
    return check_opened(dynamic_cast<DurableStateMachine&>(**machine), promised, when);
  });
  if (opened) return;
  observed_.violated("recovery", "does not open after " + when + ": " + opened.error().detail);
}

/// Returns `applied` of the commit that the machine has found in its files.
Result<Index> StoredMachine::check_opened(DurableStateMachine& machine, Index promised,
                                          const std::string& when) {
  const Result<std::vector<MetaRecord>> records = machine.load_meta();
  if (!records) return records.error();
  Store::Meta meta;
  for (const MetaRecord& record : *records) meta[record.key] = record.value.value_or(Bytes{});
  const auto own = meta.find(commit_key);
  const Index applied{own == meta.end() ? 0 : util::Reader(own->second).u64()};
  if (applied < promised) {
    observed_.violated("S2", "has lost what it called durable",
                       "  durable_index() has returned " + to_string(promised) + "\n  after " +
                           when + ", load_meta() returns the records of " + commit_at(applied) +
                           "\n  libraft may have erased its log up to " + to_string(promised) +
                           "\n  so raise durable_index() only after the files are synced\n");
  }
  check_commit(applied, observed_.state_of(machine), meta, when);
  return applied;
}

void StoredMachine::check_commit(Index applied, const Bytes& state, const Store::Meta& meta,
                                 const std::string& when) {
  const auto commit = store_.commits.find(applied);
  const std::string loaded = "  after " + when + ", load_meta() returns ";
  if (commit == store_.commits.end()) {
    return observed_.violated("S1", "has meta records that it was never given",
                              loaded + "a damaged record\n");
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

}  // namespace raft::sim
