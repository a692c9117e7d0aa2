#include "storage/log_store.hpp"

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "protocol/encoding.hpp"
#include "protocol/features.hpp"
#include "storage/keys.hpp"
#include "storage/log_records.hpp"
#include "storage/record.hpp"
#include "util/assert.hpp"

namespace raft::storage {
namespace {

// A record holds more than one entry only up to this size: it is read and written as a whole.
constexpr std::size_t shared_record_bytes_max = std::size_t{64} << 10;
// A range tombstone slows down all later reads, so a few records are erased one by one.
constexpr std::ptrdiff_t point_erases_max = 32;

// Gives the entries of a log's records, in order. A record that begins within the one before it
// replaced the rest of that one, so each is kept until the beginning of the next is known.
class EntryScan {
 public:
  /// Is told each entry, or what is wrong at its place; returns false to end the scan.
  using Visit = std::function<bool(const Result<EntryPtr>&)>;

  /// The first entry must have the index after `before`, and at least its term.
  EntryScan(EntryId before, Visit visit) : before_(before), visit_(std::move(visit)) {}

  bool add(BytesView key, BytesView value) {
    const Index begin = *entry_index(key);
    if (!visit_below(begin)) return false;
    // How far a damaged record reached is not known.
    if (is_damaged_) before_.index = begin.prev();
    key_ = key;
    Result<std::vector<EntryPtr>> entries = decode_entries_at(key, value);
    is_damaged_ = !entries;
    kept_.clear();
    if (is_damaged_) return visit_(entries.error());
    kept_ = *std::move(entries);
    return true;
  }

  /// There are no more records.
  bool finish() { return visit_below(Index{~std::uint64_t{0}}); }

  const EntryId& last() const { return before_; }
  /// Where the last record reached to is not known.
  bool ends_damaged() const { return is_damaged_; }

 private:
  bool visit_below(Index end) {
    for (const EntryPtr& entry : kept_) {
      if (entry->index >= end) break;
      if (entry->index <= before_.index) continue;  // The log begins within this record.
      const std::optional<Error> wrong = find_contradiction(*entry);
      before_ = entry->id();
      if (!visit_(wrong ? Result<EntryPtr>(*wrong) : entry)) return false;
    }
    return true;
  }

  std::optional<Error> find_contradiction(const Entry& entry) const {
    if (entry.index != before_.index.next()) {
      return corrupt_record(key_, "entries " + to_string(before_.index.next()) + " to " +
                                      to_string(entry.index.prev()) + " are missing");
    }
    if (entry.term < before_.term) {
      return corrupt_record(key_, "term " + to_string(entry.term) +
                                      " falls below the term before it, " +
                                      to_string(before_.term));
    }
    return std::nullopt;
  }

  EntryId before_;
  const Visit visit_;
  Bytes key_;
  std::vector<EntryPtr> kept_;
  bool is_damaged_ = false;
};

void add_entry(RecoveredLog& log, const Entry& entry) {
  if (log.term_runs.empty() || log.term_runs.back().term != entry.term) {
    log.term_runs.push_back({entry.index, entry.term});
  }
  if (const MembershipPtr* membership = entry.membership()) {
    log.memberships.push_back({entry.index, *membership});
  }
  log.last = entry.index;
  log.last_time = entry.time;
  log.bytes += size_of(entry);
}

// How many entries the next record holds. A membership of a later version begins a record: if its
// entry is replaced, no record of the newer format stays behind to lock an older release out.
std::size_t count_of_next_record(std::span<const EntryPtr> entries) {
  std::size_t count = 0;
  std::size_t bytes = 0;
  for (const EntryPtr& entry : entries) {
    bytes += size_of(*entry);
    const MembershipPtr* membership = entry->membership();
    const bool is_later =
        membership != nullptr && has((*membership)->version, Feature::versioned_records);
    if ((bytes > shared_record_bytes_max || is_later) && count > 0) break;
    ++count;
  }
  return count;
}

// Checks valid records against each other. `last_term`: of the last entry, or of the base.
std::optional<Error> find_contradiction(const RecoveredLog& log, Term last_term, GroupId group) {
  const Bytes key = hard_state_key(group);
  if (log.hard_state.term < last_term) {
    return corrupt_record(key, "term " + to_string(log.hard_state.term) +
                                   " is below the log's last term, " + to_string(last_term));
  }
  if (log.hard_state.commit > log.last) {
    return corrupt_record(key, "commit " + to_string(log.hard_state.commit) +
                                   " is above the log's last index, " + to_string(log.last));
  }
  return std::nullopt;
}

Bytes key_behind_all(GroupId group) { return key_behind(group, Index{~std::uint64_t{0}}); }

Result<HardState> read_hard_state(const KvEngine& engine, GroupId group) {
  const Bytes key = hard_state_key(group);
  const Result<std::optional<Bytes>> value = engine.get(key);
  if (!value) return value.error();
  return *value ? decode_hard_state(key, **value) : HardState{};
}

Result<bool> has_keys(const KvEngine& engine, const KeyRange& range) {
  bool found = false;
  const Result<void> scanned = engine.scan(range, [&](BytesView, BytesView) {
    found = true;
    return false;
  });
  if (!scanned) return scanned.error();
  return found;
}

bool is_damage(Errc code) { return code == Errc::corrupt || code == Errc::data_missing; }

}  // namespace

LogStore::LogStore(const KvEngine& engine, GroupId group) : engine_(engine), group_(group) {}

Result<std::vector<GroupId>> find_groups(const KvEngine& engine) {
  std::vector<GroupId> groups;
  std::optional<GroupId> found;
  do {
    const GroupId next = found ? GroupId{found->value + 1} : GroupId{};
    found.reset();
    const Result<void> scanned =
        engine.scan({hard_state_key(next), cluster_key()}, [&](BytesView key, BytesView) {
          found = group_of(key);
          return false;
        });
    if (!scanned) return scanned.error();
    if (found && !is_erased(engine, *found)) groups.push_back(*found);
  } while (found && found->value + 1 != 0);
  return groups;
}

bool is_erased(const KvEngine& engine, GroupId group) {
  const Result<HardState> hard_state = read_hard_state(engine, group);
  if (!hard_state || !hard_state->erased) return false;
  const Result<bool> has_more = has_keys(engine, {base_key(group), key_behind_all(group)});
  return has_more && !*has_more;
}

bool is_deleted(const KvEngine& engine, GroupId group) {
  const Result<HardState> hard_state = read_hard_state(engine, group);
  return hard_state && hard_state->erased.is_final();
}

Result<bool> has_log(const KvEngine& engine, GroupId group) {
  if (is_erased(engine, group)) return false;
  return has_keys(engine, {hard_state_key(group), key_behind_all(group)});
}

Result<RecoveredLog> LogStore::recover(const util::ProgressLog& progress) {
  std::optional<Error> wrong;
  records_.clear();
  RecoveredLog log = examine(
      [&](const Error& error) {
        wrong = error;
        return false;
      },
      records_, progress);
  if (wrong) return *std::move(wrong);

  first_ = log.base.last.index.next();
  last_ = log.last;
  return log;
}

RecoveredLog LogStore::examine(const Finding& finding) const {
  Records records;
  return examine(finding, records, {});
}

RecoveredLog LogStore::examine(const Finding& finding, Records& records,
                               const util::ProgressLog& progress) const {
  RecoveredLog log;
  log.base.membership.membership = std::make_shared<const Membership>();
  const auto read = [&](const Bytes& key, auto decode, auto& into) {
    const Result<std::optional<Bytes>> value = engine_.get(key);
    if (!value) return finding(value.error());
    if (!*value) return true;
    auto decoded = decode(key, **value);
    if (!decoded) return finding(decoded.error());
    into = *std::move(decoded);
    return true;
  };
  if (!read(hard_state_key(group_), decode_hard_state, log.hard_state)) return log;
  if (!read(base_key(group_), decode_base, log.base)) return log;

  log.last = log.base.last.index;
  log.last_time = log.base.time;
  bool goes_on = true;
  EntryScan entries(log.base.last, [&](const Result<EntryPtr>& entry) {
    if (entry) add_entry(log, **entry);
    goes_on = entry || finding(entry.error());
    return goes_on;
  });
  // The log's end is not known yet, but the commit index is close to it.
  const Index base = log.base.last.index;
  const util::ProgressLog::Step step{
      "checking the log", distance(base, std::max(base, log.hard_state.commit)), "entries"};
  const Result<void> scanned =
      scan_records(log.last.next(), Index{~std::uint64_t{0}}, [&](BytesView key, BytesView value) {
        progress.report(step, distance(base, log.last));
        records.push_back(*entry_index(key));
        return entries.add(key, value);
      });
  if (!scanned) goes_on = finding(scanned.error());
  if (goes_on) entries.finish();
  const auto wrong = find_contradiction(log, entries.last().term, group_);
  if (goes_on && wrong && !entries.ends_damaged()) finding(*wrong);
  // The base was applied, so it is committed, whatever the lagging record says.
  log.hard_state.commit = std::max(log.hard_state.commit, log.base.last.index);
  return log;
}

Result<void> LogStore::scan_records(Index first, Index last, const KvEngine::Visit& visit) const {
  // From the record with the first entry on. From the group's beginning an iterator would walk over
  // all tombstones of the compacted prefix.
  return engine_.scan(
      {entry_key(group_, Index{}), key_behind(group_, last), entry_key(group_, first)}, visit);
}

void LogStore::stage(const PersistWork& work, KvBatch& batch) {
  if (work.base) stage_base(*work.base, batch);
  if (work.hard_state) {
    const Bytes key = hard_state_key(group_);
    batch.put(key, encode_record(key, *work.hard_state));
  }
  if (!work.entries.empty()) stage_entries(work.entries, batch);
}

void LogStore::stage_base(const SnapshotMeta& base, KvBatch& batch) {
  erase_records(records_.begin(), records_.end(), batch);
  first_ = base.last.index.next();
  last_ = base.last.index;
  const Bytes key = base_key(group_);
  batch.put(key, encode_record(key, base));
}

void LogStore::stage_entries(std::span<const EntryPtr> entries, KvBatch& batch) {
  const Index begin = entries.front()->index;
  RAFT_ASSERT(begin >= first_, "first " + to_string(first_) + ", entry " + to_string(begin));
  RAFT_ASSERT(begin <= last_.next(), "last " + to_string(last_) + ", entry " + to_string(begin));

  // One that began earlier is kept only if it still has entries: a start must not find it instead.
  const auto first_replaced =
      begin == first_ ? records_.begin() : std::ranges::lower_bound(records_, begin);
  erase_records(first_replaced, records_.end(), batch);
  last_ = begin.prev();
  while (!entries.empty()) {
    const std::span<const EntryPtr> shared = entries.first(count_of_next_record(entries));
    const Index first = last_.next();
    for (const EntryPtr& entry : shared) {
      RAFT_ASSERT(entry->index == last_.next(), "entry " + to_string(entry->index));
      last_ = entry->index;
    }
    const Bytes key = entry_key(group_, first);
    batch.put(key, encode_record(key, shared));
    records_.push_back(first);
    entries = entries.subspan(shared.size());
  }
}

void LogStore::stage_compaction(const SnapshotMeta& base, KvBatch& batch) {
  // A snapshot installed meanwhile may have a newer base.
  if (base.last.index < first_) return;
  RAFT_ASSERT(base.last.index <= last_,
              "last " + to_string(last_) + ", base " + to_string(base.last.index));
  first_ = base.last.index.next();
  // The record with the new first entry stays whole.
  const auto behind = std::ranges::upper_bound(records_, first_);
  erase_records(records_.begin(), first_ <= last_ ? std::prev(behind) : behind, batch);
  const Bytes key = base_key(group_);
  batch.put(key, encode_record(key, base));
}

Result<void> LogStore::stage_erasure(KvBatch& batch) const {
  Result<HardState> kept = read_hard_state(engine_, group_);
  if (!kept) return kept.error();
  std::optional<Error> wrong;
  const RecoveredLog log = examine([&](const Error& error) {
    wrong = error;
    return false;
  });
  const bool is_damaged = wrong && is_damage(wrong->code);
  // Without a term, a damaged log has lost its hard state, and with it its vote.
  if (wrong && (!is_damaged || kept->term == Term{})) return *std::move(wrong);
  if (kept->term == Term{}) return {};
  // Where a damaged log ends is not known, but none of its entries is of a later term.
  const EntryId last = wrong ? EntryId{kept->term, Index{term_limit - 1}}
                             : EntryId{*log.term_at(log.last), log.last};
  stage_tombstone(*kept, last, batch);
  batch.erase_range(base_key(group_), key_behind_all(group_));
  return {};
}

Result<void> LogStore::stage_deletion(KvBatch& batch) const {
  const Result<HardState> stored = read_hard_state(engine_, group_);
  if (!stored && !is_damage(stored.code())) return stored.error();
  HardState kept = stored ? *stored : HardState{};
  kept.term = std::max(kept.term, Term{1});  // Term 0 would mean that there is no tombstone.
  // A program may repeat all its deletions at each start, and each erased range slows later reads.
  const Result<bool> has_more = has_keys(engine_, {base_key(group_), key_behind_all(group_)});
  const bool is_bare = has_more && !*has_more;
  if (is_bare && kept.erased.is_final()) return {};
  stage_tombstone(kept, Erasure::final_entry, batch);
  if (!is_bare) batch.erase_range(base_key(group_), key_behind_all(group_));
  return {};
}

void LogStore::stage_tombstone(HardState kept, EntryId last, KvBatch& batch) const {
  kept.commit = Index{};
  kept.dated = {};
  kept.erased.term = kept.term;
  kept.erased.last = std::max(kept.erased.last, last);
  const Bytes key = hard_state_key(group_);
  batch.put(key, encode_record(key, kept));
}

void LogStore::erase_records(Records::iterator first, Records::iterator last, KvBatch& batch) {
  if (last - first < point_erases_max) {
    for (auto record = first; record != last; ++record) batch.erase(entry_key(group_, *record));
  } else {
    batch.erase_range(entry_key(group_, *first), key_behind(group_, *std::prev(last)));
  }
  records_.erase(first, last);
}

Result<std::vector<EntryPtr>> LogStore::read(Index first, Index last, std::size_t bytes_max) const {
  std::vector<EntryPtr> entries;
  if (last < first || first == Index{}) return entries;

  std::size_t bytes = 0;
  std::optional<Error> wrong;
  EntryScan scan({Term{}, first.prev()}, [&](const Result<EntryPtr>& entry) {
    if (!entry) wrong = entry.error();
    if (!entry || (*entry)->index > last) return false;
    bytes += size_of(**entry);
    if (bytes > bytes_max && !entries.empty()) return false;
    entries.push_back(*entry);
    return bytes < bytes_max;
  });
  bool goes_on = true;
  bool begins = false;
  const Result<void> scanned = scan_records(first, last, [&](BytesView key, BytesView value) {
    // Compacted meanwhile: what remains does not begin where it was asked to.
    begins = begins || entry_index(key) <= first;
    goes_on = begins && scan.add(key, value);
    return goes_on;
  });
  if (!scanned) return scanned.error();
  if (goes_on) scan.finish();
  if (wrong) return *std::move(wrong);
  return entries;
}

}  // namespace raft::storage
