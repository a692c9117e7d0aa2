// The check of RocksDB's write-ahead log before a start. It accepts what a power cut leaves, and
// refuses a log that has lost a synced batch. A refusal changes nothing, and a repair only shortens
// the file, once.
#include <cstddef>
#include <cstdint>
#include <string>

#include <libraft/bytes.hpp>
#include "storage/rocks/wal_tail.hpp"
#include "tests/simulation/fuzz/rocks_file.hpp"
#include "util/assert.hpp"

namespace raft::fuzz {
namespace {

Bytes make_batch(BytesView operations, std::size_t filler) {
  constexpr std::size_t sequence_and_count_bytes = 12;
  Bytes batch(sequence_and_count_bytes, '\1');
  batch += "\x03\x08" + storage::wal_mark(0x1234'5678'9abc'def0);
  return batch.append(operations).append(filler, 'x');
}

void check_wal(BytesView input) {
  static const RocksFolder folder;
  const std::string name = "000004.log";
  const RocksFile file(input, make_batch);
  folder.write_synced(name, file);

  const Result<void> mended = storage::mend_wal(folder.path(), {});
  const Bytes after = folder.read(name);
  if (!mended) {
    RAFT_ASSERT(mended.code() == Errc::corrupt || mended.code() == Errc::data_missing);
    RAFT_ASSERT(!file.is_power_cut);
    RAFT_ASSERT(after == file.content);
    return;
  }
  RAFT_ASSERT(file.content.starts_with(after));
  RAFT_ASSERT(file.is_forged || file.is_kept_by(records_of(after)));
  const auto torn = storage::find_torn_batch(folder.path());
  RAFT_ASSERT(file.is_forged || (torn.has_value() && !torn->has_value()));
}

}  // namespace
}  // namespace raft::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  raft::fuzz::check_wal({reinterpret_cast<const char*>(data), size});
  return 0;
}
