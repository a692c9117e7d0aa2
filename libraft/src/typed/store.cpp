// ""                       -> the schema's record
// 01 due:integer row_key   -> ""                      the queue of all timers
// name 00 key              -> version:integer value   a row; a timer's value is its time
#include "typed/store.hpp"

#include <algorithm>
#include <utility>

#include "util/printable.hpp"

namespace raft::typed {
namespace {

constexpr BytesView queue_prefix = "\x01";

// One entry runs timers up to these limits. They are rules of the format: replicas with other
// limits would differ.
constexpr int timers_per_entry = 1000;
constexpr std::uint64_t timer_bytes_per_entry = std::uint64_t{4} << 20;

/// While it exists, reads see staged changes.
class WriterScope {
 public:
  explicit WriterScope(Records& records)
      : records_(records), before_(std::exchange(records.reads_committed, false)) {}
  ~WriterScope() { records_.reads_committed = before_; }
  WriterScope(const WriterScope&) = delete;
  WriterScope& operator=(const WriterScope&) = delete;

 private:
  Records& records_;
  const bool before_;
};

Failure undecodable(BytesView key) {
  return Failure({Errc::corrupt, "the row " + util::printable(key, 100) + " cannot be decoded"});
}

}  // namespace

Store::Store(const detail::Schema& schema, void* state, OrderedMap& map, bool stages_changes)
    : records(map), schema_(schema), state_(state), map_(map) {
  records.reads_committed = stages_changes;
  for (const TableType& table : schema.tables) {
    table.of(state).store_ = this;
    table.of(state).type_ = &table;
  }
}

void Store::begin(const AppliedEntry& entry) {
  now_ = entry.time;
  if (entry.version.machine <= version_) return;
  if (entry.version.machine > schema_.version) {
    throw NewerFormat("version " + std::to_string(entry.version.machine));
  }
  version_ = entry.version.machine;
  records.write({}, schema_.record(version_));
}

Bytes Store::apply(const AppliedEntry& entry) {
  const WriterScope scope(records);
  const auto head = schema_.head_of(entry.command);
  if (!head) throw NewerFormat("this command");
  const detail::CommandType& type = *head->command;
  Bytes reply;
  type.type->with_new([&](void* command) {
    if (!Decoder{head->fields, Form::value, head->version}.whole(*type.type, command)) {
      throw NewerFormat("the fields of this command");
    }
    begin(entry);
    type.apply(state_, command, entry, [&](const void* value) {
      Encoder encoder{reply, Form::value, version_};
      encoder.integer(version_);
      encoder.object(*type.reply, value);
    });
  });
  return reply;
}

void Store::on_time(const AppliedEntry& entry) {
  const WriterScope scope(records);
  begin(entry);
  const std::uint64_t limit = records.written() + timer_bytes_per_entry;
  for (int count = 0; count < timers_per_entry && records.written() < limit; ++count) {
    const std::optional<Timer> timer = first_timer();
    if (!timer || timer->due > entry.time) return;
    const BytesView name = timer->row.c_str();
    const auto table = std::ranges::find(schema_.tables, name, &TableType::name);
    if (table == schema_.tables.end() || table->on_timer == nullptr) throw undecodable(timer->row);
    queue(timer->due, timer->row, false);
    records.write(timer->row, std::nullopt);
    table->key->with_new([&](void* key) {
      decode_row(*table, timer->row, key, {}, nullptr);
      table->on_timer(state_, key, entry);
    });
  }
}

std::optional<Deadline> Store::next_deadline() {
  const WriterScope scope(records);
  if (!knows_earliest_) first_timer();
  // Every release has on_time(), and no timer is stored before its table's version is in force.
  return earliest_ ? std::optional(Deadline(*earliest_, 1)) : std::nullopt;
}

std::optional<Store::Timer> Store::first_timer() {
  std::optional<Timer> first;
  records.scan(queue_prefix, queue_prefix, true, [&first](BytesView key, BytesView) {
    Decoder decoder{key.substr(queue_prefix.size()), Form::key, 1};
    std::uint64_t due = 0;
    if (!decoder.integer(due, true)) throw undecodable(key);
    first = {{Duration(static_cast<std::int64_t>(due))}, Bytes(decoder.in)};
    return false;
  });
  earliest_ = first ? std::optional(first->due) : std::nullopt;
  knows_earliest_ = true;
  return first;
}

void Store::queue(LogTime due, BytesView row, bool is_set) {
  value_ = queue_prefix;
  Encoder{value_, Form::key, 1}.integer(static_cast<std::uint64_t>(due.since_founding.count()),
                                        true);
  records.write(value_.append(row), is_set ? std::optional<BytesView>("") : std::nullopt);
  if (is_set) earliest_ = std::min(due, earliest_.value_or(due));
  if (!is_set && due == earliest_) knows_earliest_ = false;
}

bool Store::set_timer(const TableType& table, const void* key, std::optional<LogTime> due) {
  if (table.since > version_) return false;
  const BytesView row = key_of(table, key);
  const std::optional<BytesView> stored = records.find(row);
  if (stored) {
    LogTime former;
    decode_row(table, row, nullptr, *stored, &former);
    queue(former, row, false);
  }
  if (due) queue(*due, row, true);
  if (due || stored) write(table, key, due ? &*due : nullptr);
  return stored.has_value();
}

BytesView Store::key_of(const TableType& table, const void* key) {
  key_.clear();
  key_.append(table.name).push_back(0);
  Encoder{key_, Form::key, schema_.version}.object(*table.key, key);
  return key_;
}

void Store::decode_row(const TableType& table, BytesView key, void* key_object, BytesView value,
                       void* value_object) const {
  if (key_object != nullptr) {
    Decoder decoder{key.substr(std::min(table.name.size() + 1, key.size())), Form::key,
                    schema_.version};
    if (!decoder.whole(*table.key, key_object)) throw undecodable(key);
  }
  if (value_object != nullptr) {
    Decoder decoder{value, Form::value, schema_.version};
    if (!decoder.read_version() || !decoder.whole(*table.value, value_object)) {
      throw undecodable(key);
    }
  }
}

void Store::write(const TableType& table, const void* key, const void* value) {
  if (table.since > version_) return;
  if (value == nullptr) return records.write(key_of(table, key), std::nullopt);
  value_.clear();
  Encoder encoder{value_, Form::value, version_};
  // This throws if the key has an enumerator that is not in force yet.
  if (table.key->newest > version_) encoder.object(*table.key, key);
  value_.clear();
  encoder.integer(version_);
  encoder.object(*table.value, value);
  records.write(key_of(table, key), value_);
}

Result<void> Store::adopt(BytesView key, BytesView value) {
  const Result<std::uint32_t> version = schema_.check(key, value);
  if (!version) return version.error();
  reset(*version);
  return {};
}

Result<void> Store::restore(SnapshotReader& snapshot, Index applied,
                            std::span<const MetaRecord> meta) {
  std::uint32_t version = 0;
  // The map replaces its content only if the tally has accepted every record.
  const auto check_first = [&](BytesView key, BytesView value) -> Result<std::uint64_t> {
    const Result<std::uint32_t> checked = version == 0 ? schema_.check(key, value) : version;
    if (!checked) return checked.error();
    version = *checked;
    return std::uint64_t{1};
  };
  Result<void> restored = map_.restore(snapshot, applied, meta, check_first);
  if (restored) reset(version);
  return restored;
}

void Store::reset(std::uint32_t version) {
  version_ = version;
  knows_earliest_ = false;
  records.watches.touch_all();
  records.watches.notify();
}

}  // namespace raft::typed
