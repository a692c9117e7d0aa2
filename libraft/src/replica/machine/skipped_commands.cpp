#include "replica/machine/skipped_commands.hpp"

#include <utility>

#include <libraft/bytes.hpp>

namespace raft::replica {
namespace {

constexpr BytesView skipped_prefix = "skipped/";
constexpr BytesView skipped_after_key = "skipped-after";

MetaRecord record_of_index(Bytes key, Index index) {
  MetaRecord record{std::move(key), Bytes()};
  util::Writer(record.value.value()).u64(index.value);
  return record;
}

Bytes skipped_key(Index index) { return Bytes(skipped_prefix) + to_string(index); }

}  // namespace

void SkippedCommands::begin_after(Index index, std::vector<MetaRecord>& changes) {
  if (std::exchange(known_after_, index) == index) return;
  changes.push_back(record_of_index(Bytes(skipped_after_key), index));
}

void SkippedCommands::add(Index index, std::vector<MetaRecord>& changes) {
  indexes_.insert(index);
  changes.push_back(record_of_index(skipped_key(index), index));
  if (indexes_.size() <= skipped_commands_max) return;
  begin_after(indexes_.extract(indexes_.begin()).value(), changes);
  changes.push_back({skipped_key(known_after_), std::nullopt});
}

void SkippedCommands::save(std::vector<MetaRecord>& records) const {
  if (known_after_ != Index{}) {
    records.push_back(record_of_index(Bytes(skipped_after_key), known_after_));
  }
  for (const Index index : indexes_) records.push_back(record_of_index(skipped_key(index), index));
}

bool SkippedCommands::load(const MetaRecord& record) {
  const bool is_bound = record.key == skipped_after_key;
  if (!record.value || !(is_bound || record.key.starts_with(skipped_prefix))) return false;
  util::Reader in(*record.value);
  const Index index{in.u64()};
  if (is_bound) {
    known_after_ = index;
  } else {
    indexes_.insert(index);
  }
  return in.done();
}

}  // namespace raft::replica
