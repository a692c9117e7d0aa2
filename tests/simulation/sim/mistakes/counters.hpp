// Counters in two releases, in memory or in a store, with one planted mistake.
#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <random>
#include <sstream>
#include <unordered_set>

#include <libraft/sim.hpp>
#include "tests/simulation/sim/journal.hpp"

namespace raft::sim::mistakes {

enum class Mistake : std::uint8_t {
  none,
  reads_clock,
  reads_clock_behind_crc,
  replies_clock_behind_crc,
  reads_setting,
  draws_number,
  shares_global,
  pops_in_hash_order,
  throws_for_bad_argument,
  relies_on_side_effect,
  read_deletes,
  read_shows_clock_behind_crc,
  saves_in_hash_order,
  saves_date,
  save_drops_expired,
  save_loses_field,
  load_drops_expired,
  load_keeps_keys,
  imports_dump_at_start,
  gets_unknown_request,
  keeps_version_number,
  drops_old_command,
  applies_new_rule_early,
  omits_version_of_command,
  omits_version_and_skips,
  omits_version_and_throws,
  saves_new_format_early,
  saves_new_format_behind_digest,
  misreads_new_format,
  converts_store_early,
  forgets_version,
  refuses_old_format,
  throws_for_new_store,
  ignores_staged,
  rolls_back_batch,
  defers_constraint,
};

/// What the machines of one run share, because they live in one process.
struct Globals {
  std::mt19937_64 random{1};
  std::uint64_t commands = 0;
};

inline std::uint64_t wall_seconds() { return static_cast<std::uint64_t>(std::time(nullptr)); }

/// All such records have the same CRC32C.
inline Bytes checksummed(std::uint64_t number) {
  Bytes record = std::to_string(1'000'000'000'000 + number);
  const std::uint32_t crc = util::crc32c(record);
  for (int shift = 0; shift < 32; shift += 8) record += static_cast<char>(crc >> shift);
  return record;
}

/// "+key" adds the cluster's version to a counter, "-key" erases it, and "<" erases the first one.
/// Release 2 adds "=key", which sets a counter to 100.
class Counters final : public MemoryMachine {
 public:
  using enum Mistake;

  Counters(Mistake mistake, std::uint32_t release, std::shared_ptr<Globals> globals)
      : mistake_(mistake), release_(release), globals_(std::move(globals)) {
    if (has(reads_setting)) keys_max_ = globals_->random() % 8;
    import_dump();
  }

  void import_dump() {
    if (has(imports_dump_at_start) && globals_->random() % 2 == 0) ++counts_["dumped"];
  }

  bool has(Mistake mistake) const { return mistake_ == mistake; }

  Bytes apply(const AppliedEntry& entry) override {
    version_ = entry.version.machine;
    stamp_ = has(reads_clock) || has(reads_clock_behind_crc) ? wall_seconds() : entry.index.value;
    const char kind = entry.command.front();
    const Bytes key(entry.command.substr(1));
    if (kind == '+') return add(key);
    if (kind == '-') return erase(key);
    if (kind == '<' && !(has(drops_old_command) && release_ == 2)) return pop();
    if (kind == '=' && release_ == 2) return std::to_string(counts_[key] = 100);
    if (has(omits_version_and_skips)) return "unknown";
    if (has(omits_version_and_throws)) throw std::runtime_error("unknown");
    throw NewerFormat("this kind of command");
  }

  Bytes read(const Bytes& key) {
    if (has(read_deletes)) counts_.erase(key);
    if (has(read_shows_clock_behind_crc)) return checksummed(wall_seconds());
    return std::to_string(counts_.contains(key) ? counts_.at(key) : 0);
  }

  Bytes save() const override {
    const bool is_early = has(saves_new_format_early) || has(saves_new_format_behind_digest) ||
                          has(misreads_new_format);
    Counters saved = *this;
    if (has(save_loses_field)) saved.stamp_ = 0;
    if (has(save_drops_expired)) saved.expire();
    Bytes bytes = saved.dump(is_early ? release_ : version_);
    if (has(saves_date)) bytes += std::to_string(wall_seconds());
    if (has(saves_in_hash_order)) {
      for (const Bytes& key : hashed_) bytes += key;
    }
    return bytes;
  }

  void load(const Bytes& saved) override {
    if (has(refuses_old_format) && release_ == 2 && saved.front() == '1') {
      throw std::runtime_error("an old format");
    }
    if (has(misreads_new_format) && release_ == 1 && saved.front() == '2') return;
    auto before = counts_;
    parse(saved);
    if (has(load_keeps_keys)) counts_.merge(before);
    if (has(load_drops_expired)) expire();
  }

  std::unique_ptr<SnapshotReader> capture_for_digest() override {
    const bool has_listing = has(saves_new_format_behind_digest) || has(misreads_new_format) ||
                             has(save_loses_field) || has(save_drops_expired);
    return has_listing ? snapshot_of(dump(0)) : capture();
  }

  /// The format of the store, which the mistakes of save() and load() do not touch.
  Bytes stored() const { return dump(has(converts_store_early) ? release_ : version_); }

  void parse(const Bytes& bytes) {
    std::istringstream words(bytes);
    std::uint32_t format = 0;
    std::size_t keys = 0;
    words >> format >> version_ >> keys;
    if (format > release_ && has(throws_for_new_store)) throw std::runtime_error("it is damaged");
    if (format > release_) throw NewerFormat("this format");
    if (has(forgets_version)) version_ = 1;
    counts_.clear();
    hashed_.clear();
    for (Bytes key; keys > 0 && words >> key; --keys) {
      words >> counts_[key];
      hashed_.insert(key);
    }
    stamp_ = std::stoull(bytes.substr(bytes.find('@') + 2, 12));
  }

 private:
  Bytes add(const Bytes& key) {
    if (counts_.size() >= keys_max_) return "full";
    hashed_.insert(key);
    counts_[key] += has(applies_new_rule_early) ? release_ : version_;
    if (has(draws_number)) counts_[key] += globals_->random() % 2;
    if (has(shares_global)) return std::to_string(++globals_->commands);
    if (has(relies_on_side_effect)) return std::to_string(++receipts_sent_);
    if (has(replies_clock_behind_crc)) return checksummed(wall_seconds());
    return std::to_string(counts_[key]);
  }
  Bytes erase(const Bytes& key) {
    hashed_.erase(key);
    if (counts_.erase(key) > 0) return "erased";
    if (has(throws_for_bad_argument)) throw std::out_of_range("no such key");
    return "no such key";
  }
  Bytes pop() {
    if (counts_.empty()) return "empty";
    return erase(Bytes(has(pops_in_hash_order) ? *hashed_.begin() : counts_.begin()->first));
  }
  /// Takes the stamp for a date, which has long passed.
  void expire() {
    if (stamp_ < wall_seconds()) counts_.clear();
  }
  Bytes dump(std::uint32_t format) const {
    std::ostringstream out;
    out << format << ' ' << version_ << ' ' << counts_.size();
    for (const auto& [key, count] : counts_) out << ' ' << key << ' ' << count;
    out << " @" << checksummed(stamp_).substr(0, has(reads_clock) ? 13 : Bytes::npos);
    return out.str();
  }

  Mistake mistake_;
  std::uint32_t release_;
  std::shared_ptr<Globals> globals_;
  std::size_t keys_max_ = 100;
  std::uint32_t version_ = 1;
  std::map<Bytes, std::uint64_t> counts_;
  std::unordered_set<Bytes> hashed_;
  std::uint64_t stamp_ = 0;
  std::uint64_t receipts_sent_ = 0;
};

/// Keeps the counters in one row of a correct journal.
class StoredCounters final : public Journal {
 public:
  StoredCounters(const std::string& folder, Counters fresh)
      : Journal(folder, Bug::none), counters(std::move(fresh)), committed_(counters.stored()) {
    if (const Bytes found = row(state_key); !found.empty()) {
      counters.parse(committed_ = found);
      counters.import_dump();
    }
  }

  Bytes apply(const AppliedEntry& entry) override {
    if (counters.has(Mistake::ignores_staged)) counters.parse(committed_);
    Bytes reply = counters.apply(entry);
    has_refused_ = reply == "no such key";
    if (has_refused_ && counters.has(Mistake::rolls_back_batch)) counters.parse(committed_);
    return reply;
  }
  Result<void> commit(Index applied, std::span<const MetaRecord> meta) override {
    if (has_refused_ && counters.has(Mistake::defers_constraint)) {
      return Error{Errc::invalid_argument, "a constraint is violated"};
    }
    stage(state_key, committed_ = counters.stored());
    return Journal::commit(applied, meta);
  }
  std::unique_ptr<SnapshotReader> capture() override { return counters.capture(); }
  std::unique_ptr<SnapshotReader> capture_for_digest() override {
    return counters.capture_for_digest();
  }
  Result<void> restore(SnapshotReader& snapshot, Index applied,
                       std::span<const MetaRecord> meta) override {
    counters.load(read_all(snapshot).value());
    Bytes batch;
    encode(state_key, committed_ = counters.stored(), batch);
    return Journal::restore(*snapshot_of(batch), applied, meta);
  }

  Counters counters;

 private:
  static constexpr const char* state_key = "data/counters";

  Bytes committed_;
  bool has_refused_ = false;
};

enum class Kind : std::uint8_t { in_memory, durable };

/// The subject of one run, in which `release` is the newest.
inline Subject counters(Mistake mistake, Kind kind, std::uint32_t release = 1) {
  using enum Mistake;
  const auto globals = std::make_shared<Globals>();
  const auto in_memory = [&](std::uint32_t of) {
    return [=] { return std::make_unique<Counters>(mistake, of, globals); };
  };
  const auto durable = [&](std::uint32_t of) {
    return [=](const std::string& folder) {
      return std::make_unique<StoredCounters>(folder, Counters(mistake, of, globals));
    };
  };
  Subject subject;
  if (kind == Kind::durable) {
    subject.durable_machine = durable(release);
    if (release == 2) subject.earlier_durable_machine = durable(1);
  } else {
    subject.machine = in_memory(release);
    if (release == 2) subject.earlier_machine = in_memory(1);
  }
  const Bytes kinds = release == 2 || mistake == gets_unknown_request ? "+++++--<=" : "+++++--<";
  subject.command = [kinds](const Draw& draw, std::uint64_t) {
    const char first = kinds[draw(0, kinds.size())];
    return first + ("key" + std::to_string(draw(0, 8)));
  };
  subject.read = [](StateMachine& machine, const Draw& draw) {
    auto* const store = dynamic_cast<StoredCounters*>(&machine);
    Counters& state = store != nullptr ? store->counters : dynamic_cast<Counters&>(machine);
    return state.read("key" + std::to_string(draw(0, 8)));
  };
  if (release == 1 || mistake == keeps_version_number) return subject;
  subject.machine_version = 2;
  if (mistake != omits_version_of_command && mistake != omits_version_and_skips &&
      mistake != omits_version_and_throws) {
    subject.version_of = [](BytesView command) { return command.front() == '=' ? 2U : 1U; };
  }
  return subject;
}

}  // namespace raft::sim::mistakes
