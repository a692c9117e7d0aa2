#include "kvserver/store/store.hpp"

#include <algorithm>
#include <mutex>
#include <span>
#include <utility>
#include <vector>

#include "kvserver/store/features.hpp"
#include "kvserver/store/heap.hpp"
#include "kvserver/store/old/upgrade.hpp"

namespace kv {
namespace {

// A restarted node counts on from its last entry's time, so it overstates a ttl by no more than
// this.
constexpr raft::Duration tick_interval = std::chrono::minutes(1);

// One step of repacking takes less than a millisecond. Gaps beside larger values are whole pages,
// which the allocator can return as they are, even if it is built for pages of 64 KiB.
constexpr std::size_t repacked_records_max = 256;
constexpr std::size_t repacked_bytes_max = std::size_t{512} << 10;
constexpr std::size_t repacked_value_bytes_max = std::size_t{224} << 10;

ItemView wanted_part(ItemView item, Glance* glance) {
  if (glance == nullptr) return item;
  glance->seen += item.value.size();
  const auto names_it = [&](Index index) { return index == Index{} || index == item.change_index; };
  if (std::ranges::any_of(glance->known, names_it)) item.value = {};
  return item;
}

bool may_copy(std::size_t bytes, Glance* glance) {
  if (glance == nullptr) return true;
  if (bytes > glance->bytes_max) {
    glance->needed = bytes;
    return false;
  }
  glance->copied = bytes;
  return true;
}

// A snapshot that lacks records must neither leave this node nor be installed.
Result<std::uint64_t> count_records(BytesView key, BytesView value) {
  if (key != state_key) return std::uint64_t{0};
  const Result<State> state = decode_state(value);
  if (!state) return state.error();
  return state->records();
}

// The records, without what differs between equal states: a store on disk also notes entries that
// are no commands, and the next command replaces both numbers anyway.
class ComparableView final : public raft::OrderedMap::View {
 public:
  explicit ComparableView(raft::OrderedMap& map) : view_(map.verifying_view()) {}

  Result<bool> next(const raft::OrderedMap::Visitor& visit) override {
    return view_->next([&visit](BytesView key, BytesView value) {
      if (key != state_key) return visit(key, value);
      Result<State> state = decode_state(value);
      if (!state) return visit(key, value);  // count_records() reports it.
      state->applied = {};
      state->time = 0;
      return visit(key, encode(*state));
    });
  }
  void report_damage(const raft::Error& error) override { view_->report_damage(error); }

 private:
  const std::unique_ptr<View> view_;
};

std::unique_ptr<raft::SnapshotReader> comparable_bytes(raft::OrderedMap& map) {
  return raft::OrderedMap::capture(std::make_unique<ComparableView>(map), count_records);
}

Bytes remembered_part(const raft::AppliedEntry& entry, BytesView replies) {
  return has(entry.version.machine, Feature::short_replies) ? abridge(entry.command, replies)
                                                            : Bytes(replies);
}

// All records are freed before the first is allocated again: then the allocator joins their gaps,
// and fills the smallest ones first. An exception in between would lose records.
std::size_t repack_slice(raft::OrderedMap& map, Bytes& cursor) noexcept {
  Bytes held;
  held.reserve(repacked_bytes_max + 2 * repacked_value_bytes_max);  // So the views stay valid.
  const auto hold = [&held](BytesView bytes) {
    held.append(bytes);
    return BytesView(held).substr(held.size() - bytes.size());
  };
  std::vector<std::pair<BytesView, BytesView>> records;
  records.reserve(repacked_records_max);
  std::size_t seen = 0;
  const Bytes after = std::exchange(cursor, {});
  map.walk({{}, after}, [&](BytesView key, BytesView value) {
    if (key.size() + value.size() <= repacked_value_bytes_max) {
      records.emplace_back(hold(key), hold(value));
    }
    if (++seen < repacked_records_max && held.size() < repacked_bytes_max) return true;
    cursor = key;
    return false;
  });
  for (const auto& [key, value] : records) map.erase(key);
  flush_thread_cache();
  // These records were in the map, so none is too large.
  for (const auto& [key, value] : records) static_cast<void>(map.put(key, value));
  return held.size();
}

// A capture that its machine knows of, by the owners of `token`.
class CountedCapture final : public raft::SnapshotReader {
 public:
  CountedCapture(std::unique_ptr<SnapshotReader> reader, std::shared_ptr<const void> token)
      : token_(std::move(token)), reader_(std::move(reader)) {}

  Result<Bytes> read(std::size_t max) override { return reader_->read(max); }

 private:
  const std::shared_ptr<const void> token_;
  const std::unique_ptr<SnapshotReader> reader_;
};

// The machine's two faces to libraft. They differ only in who keeps the state over a restart.

class VolatileMachine final : public raft::StateMachine {
 public:
  VolatileMachine(Machine& machine, raft::OrderedMap& map) : machine_(machine), map_(map) {}

  raft::KnownCommands known_commands() const override { return version_of; }
  void expect(std::span<const BytesView> commands) override { machine_.expect(commands); }
  Bytes apply(const raft::AppliedEntry& entry) override {
    Bytes reply = machine_.apply(entry);
    machine_.publish();
    return reply;
  }
  std::optional<raft::Deadline> next_deadline() const override { return machine_.next_deadline(); }
  void on_time(const raft::AppliedEntry& entry) override {
    machine_.on_time(entry);
    machine_.publish();
  }
  std::unique_ptr<raft::SnapshotReader> capture() override {
    machine_.save(machine_.published().applied());
    return std::make_unique<CountedCapture>(map_.capture(count_records), captures_);
  }
  std::unique_ptr<raft::SnapshotReader> capture_for_digest() override {
    machine_.save(machine_.published().applied());
    return std::make_unique<CountedCapture>(comparable_bytes(map_), captures_);
  }
  Result<void> restore(raft::SnapshotReader& snapshot) override {
    const std::lock_guard lock(restoring_);
    // Free the old keys and return their pages first. glibc gives each thread its own heap, so the
    // load would not reuse them.
    map_.replace().reset();
    trim_heap();
    auto restored = map_.restore(snapshot, {}, {}, count_records);
    return restored ? machine_.load() : restored;
  }
  void on_restored(Index last) override { machine_.note_restored(last); }
  Bytes reply_to_remember(const raft::AppliedEntry& entry, BytesView reply) const override {
    return remembered_part(entry, reply);
  }
  bool applies_again(const raft::AppliedEntry& entry, BytesView remembered) const override {
    return is_new_attempt(entry.command, remembered);
  }
  bool may_block() const override { return false; }

  // An open capture would keep a copy of each record that moves.
  std::optional<std::size_t> repack(Bytes& cursor) {
    const std::unique_lock lock(restoring_, std::try_to_lock);
    if (!lock || captures_.use_count() > 1) return std::nullopt;
    return repack_slice(map_, cursor);
  }

 private:
  Machine& machine_;
  raft::OrderedMap& map_;
  const std::shared_ptr<const void> captures_ = std::make_shared<char>();
  std::mutex restoring_;  // A restore runs on another thread.
};

class DurableMachine final : public raft::DurableStateMachine {
 public:
  DurableMachine(Machine& machine, raft::DurableMap& map) : machine_(machine), map_(map) {}

  raft::KnownCommands known_commands() const override { return version_of; }
  Bytes apply(const raft::AppliedEntry& entry) override { return machine_.apply(entry); }
  std::optional<raft::Deadline> next_deadline() const override { return machine_.next_deadline(); }
  void on_time(const raft::AppliedEntry& entry) override { machine_.on_time(entry); }
  Bytes reply_to_remember(const raft::AppliedEntry& entry, BytesView reply) const override {
    return remembered_part(entry, reply);
  }
  bool applies_again(const raft::AppliedEntry& entry, BytesView remembered) const override {
    return is_new_attempt(entry.command, remembered);
  }

  // As of the last commit: what is only staged has no meta yet that would fit it.
  std::unique_ptr<raft::SnapshotReader> capture() override { return map_.capture(count_records); }
  std::unique_ptr<raft::SnapshotReader> capture_for_digest() override {
    return comparable_bytes(map_);
  }

  Result<void> commit(Index applied, std::span<const raft::MetaRecord> meta) override {
    machine_.save(applied);
    auto committed = map_.commit(applied, meta);
    if (committed) machine_.publish();
    return committed;
  }

  Result<void> restore(raft::SnapshotReader& snapshot, Index applied,
                       std::span<const raft::MetaRecord> meta) override {
    auto restored = map_.restore(snapshot, applied, meta, count_records);
    if (!restored) return restored;
    // The old state is gone, so a shortage cannot be a pause any more.
    auto loaded = machine_.load(applied);
    if (loaded || loaded.code() != raft::Errc::storage_full) return loaded;
    return raft::Error{raft::Errc::machine_failed, loaded.error().detail};
  }

  Result<std::vector<raft::MetaRecord>> load_meta() override { return map_.load_meta(); }
  bool has_prior_state() const override { return false; }
  Index durable_index() const override { return map_.durable_index(); }
  void request_durable(Index upto) override { map_.request_durable(upto); }
  std::optional<raft::Error> damage() const override { return map_.damage(); }
  Result<void> quarantine_state() override { return map_.quarantine(); }

 private:
  Machine& machine_;
  raft::DurableMap& map_;
};

}  // namespace

Store::Store(std::unique_ptr<raft::OrderedMap> map, std::size_t history_bytes)
    : map_(std::move(map)), history_(history_bytes), machine_(*map_, history_) {}

Result<std::optional<Item>> Store::get(BytesView key, Glance* glance) const {
  Bytes record;
  set_data_key(key, record);
  std::optional<Item> item;
  const auto read = get_records({&record, 1}, glance, [&item, glance](BytesView, BytesView bytes) {
    const ItemView found = wanted_part(read_item(bytes), glance);
    if (may_copy(found.value.size(), glance)) item = copy(found);
    return true;
  });
  if (!read) return read.error();
  // Most keys never expire: no lock is taken for them.
  const bool may_be_over = item && item->expires != LogTime{} && state().is_over(item->expires);
  if (!may_be_over) return item;
  if (!machine().may_block()) return std::optional<Item>();
  // Entries are applied beside this: it may have been renewed before its time was over.
  auto again = get(std::vector<Bytes>{Bytes(key)}, glance);
  if (!again) return again.error();
  return std::move(again->front());
}

Result<std::vector<std::optional<Item>>> Store::get(const std::vector<Bytes>& keys,
                                                    Glance* glance) const {
  std::vector<std::optional<Item>> items(keys.size());
  std::size_t total = 0;
  const auto take = [&](std::size_t at, const ItemView& stored) {
    const ItemView item = wanted_part(stored, glance);
    total += item.value.size();
    if (total > values_read_max) return false;
    if (may_copy(total, glance)) {
      items[at] = copy(item);
    } else if (total > glance->measured_max && at + 1 < keys.size() && machine().may_block()) {
      glance->needed = total * keys.size() / (at + 1);
      glance->is_estimate = true;
      return false;
    }
    return true;
  };
  const auto read = inspect(keys, std::cref(take), glance);
  if (total > values_read_max) return raft::Error{raft::Errc::too_large, too_much_read};
  if (!read) return read.error();
  return items;
}

Result<void> Store::inspect(const std::vector<Bytes>& keys,
                            const std::function<bool(std::size_t, const ItemView&)>& visit,
                            Glance* glance) const {
  std::vector<Bytes> records(keys.size() + 1, Bytes(state_key));
  for (std::size_t at = 0; at < keys.size(); ++at) set_data_key(keys[at], records[at + 1]);
  Result<State> known = state();
  std::size_t at = 0;
  const auto read = get_records(records, glance, [&](BytesView key, BytesView bytes) {
    if (key == state_key) return take_state(bytes, known);
    while (records[++at] != key) continue;  // Those before are absent.
    const ItemView item = read_item(bytes);
    return known->is_over(item.expires) || visit(at - 1, item);
  });
  if (!read) return read.error();
  if (!known) return known.error();
  return {};
}

Result<void> Store::get_records(std::span<const Bytes> records, Glance* glance,
                                const raft::OrderedMap::Visitor& visit) const {
  if (glance == nullptr) return map_->get(records, visit);
  auto read = glance->may_block ? map_->get(records, visit) : map_->get_cached(records, visit);
  if (!read) glance->needed.reset();  // It is only the size of some values.
  if (glance->needed) return raft::Errc::busy;
  return read;
}

Result<std::optional<Bytes>> Store::scan(Range range, const ItemVisitor& visit,
                                         std::size_t expired_max, const Skip& skip) const {
  if (range.after && !range.after->starts_with(range.prefix)) {
    const bool is_behind_all = (*range.after < range.prefix) == range.descending;
    if (is_behind_all) return std::optional<Bytes>();
    range.after.reset();
  }
  Bytes prefix;
  Bytes after;
  set_data_key(range.prefix, prefix);
  if (range.after) set_data_key(*range.after, after);
  range.prefix = prefix;
  if (range.after) range.after = after;
  range.before = state_key;
  Result<State> known = state();
  std::size_t passed_over = 0;
  std::optional<Bytes> go_on_behind;
  const auto visit_record = [&](BytesView record, BytesView bytes) {
    if (record == state_key) return take_state(bytes, known);
    const ItemView item = read_item(bytes);
    const BytesView key = record.substr(data_prefix.size());
    if (!known->is_over(item.expires)) return visit(key, item);
    if (++passed_over == expired_max) go_on_behind = key;
    return !go_on_behind;
  };
  Bytes skipped_to;
  const auto skip_records = [&]() -> std::optional<BytesView> {
    const std::optional<BytesView> key = skip && !go_on_behind ? skip() : std::nullopt;
    if (!key) return std::nullopt;
    set_data_key(*key, skipped_to);
    return skipped_to;
  };
  const auto scanned = map_->skip_scan(range, visit_record, std::cref(skip_records));
  if (!scanned) return scanned.error();
  if (!known) return known.error();
  return go_on_behind;
}

// Keys whose time is over count too, since the entry removes them.
Result<std::size_t> Store::keys_to_erase(BytesView prefix) const {
  Bytes range;
  set_data_key(prefix, range);
  std::size_t keys = 0;
  std::size_t bytes = 0;
  const auto scanned = map_->scan({range}, [&](BytesView, BytesView item) {
    bytes += item.size();
    keys = bytes > values_read_max ? erased_at_once : keys + 1;
    return keys < erased_at_once;
  });
  if (!scanned) return scanned.error();
  return keys;
}

// From the latest deadline down, since most keys leave at the other end. Values are read only if
// the keys alone are not enough.
Result<bool> Store::can_evict(std::uint64_t bytes, const Command& command) const {
  const State known = state();
  if (known.first_deadline() <= known.time) return true;  // Keys that are due go first.
  const std::uint64_t protected_until = std::max(known.time, known.pins.protected_until) +
                                        nanoseconds({rules_of(known.version).protected_time});
  std::uint64_t found = known.segments.bytes;  // The state machine leaves out the command's own.
  std::vector<Bytes> records;
  auto read = map_->scan({deadline_prefix, {}, true}, [&](BytesView record, BytesView) {
    const Deadline deadline = read_deadline(record);
    if (nanoseconds(deadline.at) <= protected_until) return false;
    if (std::ranges::find(command, deadline.key, &Operation::key) != command.end()) return true;
    set_data_key(deadline.key, records.emplace_back());
    found += State::cost_min_of(deadline.key);
    return found < bytes;
  });
  if (read && found < bytes) {
    read = map_->get(records, [&](BytesView, BytesView item) {
      found += read_item(item).value.size();
      return found < bytes;
    });
  }
  if (!read) return read.error();
  return found >= bytes;
}

void Store::request_compaction() {
  if (auto* on_disk = dynamic_cast<raft::DurableMap*>(map_.get())) on_disk->request_compaction();
}

bool Store::is_compacting() const {
  const auto* on_disk = dynamic_cast<const raft::DurableMap*>(map_.get());
  return on_disk != nullptr && on_disk->is_compacting();
}

std::optional<std::size_t> Store::repack(Bytes& cursor) {
  auto* const in_memory = dynamic_cast<VolatileMachine*>(face_.get());
  return in_memory != nullptr ? in_memory->repack(cursor) : std::nullopt;
}

/// On disk the state is read with the keys, as of the same moment: entries are applied meanwhile.
/// In memory none are, and this record is written for snapshots only. False: it is damaged.
bool Store::take_state(BytesView bytes, Result<State>& known) const {
  if (machine().may_block()) known = decode_state(bytes);
  return known.has_value();
}

std::unique_ptr<Store> Store::in_memory(std::size_t history_bytes) {
  std::unique_ptr<Store> store(new Store(raft::make_single_copy_memory_map(), history_bytes));
  store->face_ = std::make_unique<VolatileMachine>(store->machine_, *store->map_);
  return store;
}

// Eight flushes start a compaction, which rewrites all 256 MiB of level 1. With memtables of this
// size, that compaction merges about as many new bytes as old ones.
raft::DiskMapOptions Store::disk_options() { return {.write_buffer_bytes = std::size_t{32} << 20}; }

Result<std::unique_ptr<Store>> Store::on_disk(const std::string& folder,
                                              const raft::DiskMapOptions& options,
                                              std::size_t history_bytes) {
  auto map = raft::open_disk_map(folder, options);
  if (!map) return map.error();
  raft::DurableMap& durable = **map;
  std::unique_ptr<Store> store(new Store(*std::move(map), history_bytes));
  const Index applied = durable.durable_index();
  const bool is_new = applied == Index{};
  if (auto loaded = is_new ? Result<void>() : store->machine_.load(applied); !loaded) {
    return raft::Error{loaded.code(), folder + ": " + loaded.error().detail, loaded.error().cause};
  }
  store->face_ = std::make_unique<DurableMachine>(store->machine_, durable);
  return store;
}

Result<Index> Store::verify(const std::string& folder) {
  return raft::verify_disk_map(folder, count_records);
}

std::optional<Bytes> next_tick(const State& state, LogTime now, std::uint64_t limit) {
  if (state.limit != limit) {
    const Bytes written = std::to_string(limit);
    return encode(Command{{Kind::set_limit, {}, written}});
  }
  const auto time = nanoseconds(now);
  const bool is_due = state.first_deadline() <= time;
  const bool is_above = state.limit != 0 && state.bytes > state.limit && state.full == 0;
  const bool is_late = state.expiring != 0 && time - state.time >= nanoseconds({tick_interval});
  if (!is_due && !is_above && !is_late && !old::is_upgrading(state)) return std::nullopt;
  return encode(Command{});
}

}  // namespace kv
