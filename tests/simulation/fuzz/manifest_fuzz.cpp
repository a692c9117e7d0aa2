// The check of RocksDB's manifest before a start, and its summary. The check accepts what a power
// cut leaves, and refuses a manifest that has lost a synced record. A summary consists of whole
// records, and a summary of it says the same. Neither changes the file.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <libraft/bytes.hpp>
#include "storage/rocks/manifest_check.hpp"
#include "storage/rocks/manifest_summary.hpp"
#include "storage/rocks/wal_framing.hpp"
#include "storage/rocks/wal_tail.hpp"
#include "tests/simulation/fuzz/rocks_file.hpp"
#include "util/assert.hpp"

namespace raft::fuzz {
namespace {

Bytes with_length(BytesView text) {
  Bytes length;
  std::size_t rest = text.size();
  for (; rest >= 0x80; rest >>= 7) length += static_cast<char>(rest | 0x80);
  return (length + static_cast<char>(rest)).append(text);
}

// The filler is a field with the tag 8193, which a reader may skip. Bytes that look like a record
// become a table's first key, because a user chooses nothing else in a manifest.
Bytes make_edit(BytesView fields, std::size_t filler) {
  Bytes edit(fields);
  if (filler != 0) edit += "\x81\x40" + with_length(Bytes(filler, 'x'));
  if (!RocksFile::contains_record(edit)) return edit;
  return "\x67\x01\x7f\x01" + with_length(edit) + with_length("z") + "\x01\x01\x01";
}

std::optional<Bytes> summary_of(const std::string& path) {
  const auto file = storage::summarize_manifest(path);
  if (!file) return std::nullopt;
  Bytes summary;
  Bytes scratch(4096, '\0');
  for (rocksdb::Slice piece;; summary.append(piece.data(), piece.size())) {
    RAFT_ASSERT(file->Read(scratch.size(), {}, &piece, scratch.data(), nullptr).ok());
    if (piece.empty()) return summary;
  }
}

// A summary that omits flushed logs also omits log 0, so adding that log must change nothing.
void check_rewritten(const Bytes& summary) {
  static const RocksFolder folder;
  RAFT_ASSERT(!summary_of(folder.write("summary", summary)));
  Bytes longer = summary;
  storage::append_record(longer, BytesView("\x87\x40\x02\x00\x01", 5));
  RAFT_ASSERT(summary_of(folder.write("summary", longer)) == summary);
}

void check_manifest(BytesView input) {
  static const RocksFolder folder;
  const RocksFile file(input, make_edit);
  const std::string path = folder.write_synced(current_manifest, file);

  const auto torn = storage::check_manifests(folder.path());
  const bool is_accepted = torn && storage::find_torn_batch(folder.path());
  const std::optional<Bytes> summary = summary_of(path);
  const std::vector<Bytes> records = records_of(file.content);
  RAFT_ASSERT(folder.read(current_manifest) == file.content);
  RAFT_ASSERT(torn || torn.code() == Errc::corrupt);
  // Rot in a synced record of a map leaves the same bytes, and a map records no synced ends.
  RAFT_ASSERT(is_accepted || !file.is_power_cut || file.has_record_after_lost_sector());
  RAFT_ASSERT(!is_accepted || file.is_forged || file.is_kept_by(records));
  RAFT_ASSERT(summary || !torn || !torn->has_value());
  if (!summary) return;
  if (!file.content.starts_with(*summary)) return check_rewritten(*summary);
  RAFT_ASSERT(!summary_of(folder.write("summary", *summary)));
}

}  // namespace
}  // namespace raft::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  raft::fuzz::check_manifest({reinterpret_cast<const char*>(data), size});
  return 0;
}
