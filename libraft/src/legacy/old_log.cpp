// The formats of a log record in release 0.1.0-preview (old) and in release 0.1.0 (new):
//
// old record := entry
// new record := count:u32 entry*
// entry      := term:u64 index:u64 ...
//
// The record header says format 1 in both cases, so it cannot distinguish them. All other values in
// the log database have the same format in both releases.
#include "legacy/old_log.hpp"

#include <cstdint>
#include <utility>
#include <vector>

#include <libraft/bytes.hpp>
#include "storage/keys.hpp"
#include "storage/log_records.hpp"
#include "storage/log_store.hpp"
#include "storage/record.hpp"

namespace raft::legacy {
namespace {

// Whether a log record has the old format. In that format, the bytes after the envelope and term
// hold the same log index as `key`. A new-format record can have those bytes by accident, but only
// if its term and index exceed 2^32.
bool is_old_record(BytesView key, BytesView value) {
  constexpr std::size_t envelope_and_term_bytes = 5 + 8;
  util::Reader in(value);
  in.take(envelope_and_term_bytes);
  return Index{in.u64()} == storage::entry_index(key) && !storage::decode_entries_at(key, value);
}

}  // namespace

OldLog::OldLog(const storage::KvEngine& engine) : engine_(engine) {
  const Result<std::vector<GroupId>> groups = storage::find_groups(engine);
  if (!groups) return;
  constexpr Index highest{~std::uint64_t{0}};
  for (const GroupId group : *groups) {
    const Result<void> scanned =
        engine.scan({storage::entry_key(group, {}), storage::key_behind(group, highest),
                     storage::entry_key(group, highest)},
                    [&](BytesView key, BytesView value) {
                      has_entries_ = true;
                      if (is_old_record(key, value)) old_groups_.insert(group);
                      return false;
                    });
    has_entries_ = has_entries_ || !scanned;
  }
}

std::optional<bool> OldLog::is_old() const {
  if (!has_entries_) return std::nullopt;
  return !old_groups_.empty();
}

Result<std::optional<Bytes>> OldLog::get(BytesView key) const {
  Result<std::optional<Bytes>> found = engine_.get(key);
  if (!found) return found;
  const std::optional<Bytes>& value = *found;
  if (auto record = value ? converted(key, *value) : std::nullopt) return record;
  return found;
}

Result<void> OldLog::scan(const storage::KeyRange& range, const Visit& visit) const {
  return engine_.scan(range, [&](BytesView key, BytesView value) {
    const std::optional<Bytes> record = converted(key, value);
    return visit(key, record ? *record : value);
  });
}

/// Returns the record in the new format, or nullopt if the value is to stay unchanged. A corrupt
/// record stays unchanged, so that it does not get a valid checksum.
std::optional<Bytes> OldLog::converted(BytesView key, BytesView value) const {
  const std::optional<GroupId> group = storage::group_of(key);
  if (!group || !old_groups_.contains(*group) || !storage::entry_index(key)) return std::nullopt;
  const Result<BytesView> entry = storage::unseal(key, value);
  if (!entry) return std::nullopt;
  Bytes record = storage::blank_record();
  util::Writer(record).u32(1);
  record.append(*entry);
  storage::seal(key, record);
  return record;
}

}  // namespace raft::legacy
