#include "storage/log_records.hpp"

#include "protocol/encoding.hpp"
#include "storage/keys.hpp"
#include "storage/record.hpp"

namespace raft::storage {
namespace {

template <class Value>
Bytes sealed(BytesView key, const Value& value) {
  Bytes record = blank_record();
  const std::uint32_t format = encode_oldest(value, record);
  seal(key, record, format);
  return record;
}

template <class Value>
Result<Value> opened(BytesView key, BytesView record) {
  const Result<BytesView> body = unseal(key, record);
  if (!body) return body.error();
  std::optional<Value> value = decode<Value>(*body, format_of(record));
  if (!value) return corrupt_record(key, "the value cannot be decoded");
  return *std::move(value);
}

}  // namespace

Bytes encode_record(BytesView key, const HardState& hard_state) { return sealed(key, hard_state); }

Bytes encode_record(BytesView key, const SnapshotMeta& base) { return sealed(key, base); }

Bytes encode_record(BytesView key, std::span<const EntryPtr> entries) {
  return sealed(key, entries);
}

Result<HardState> decode_hard_state(BytesView key, BytesView value) {
  return opened<HardState>(key, value);
}

Result<SnapshotMeta> decode_base(BytesView key, BytesView value) {
  return opened<SnapshotMeta>(key, value);
}

Result<std::vector<EntryPtr>> decode_entries_at(BytesView key, BytesView value) {
  Result<std::vector<EntryPtr>> entries = opened<std::vector<EntryPtr>>(key, value);
  if (!entries) return entries;
  if (entries->empty()) return corrupt_record(key, "the record has no entry");
  const Index first = entries->front()->index;
  if (first != entry_index(key)) {
    return corrupt_record(key, "the record is of index " + to_string(first));
  }
  return entries;
}

}  // namespace raft::storage
