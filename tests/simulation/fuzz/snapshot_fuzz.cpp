// Snapshots as files and as streams. A file that is taken for one is the encoding of what it gives,
// and arrives whole at another node, also when the stream is broken off. Of any other nothing
// stays.
#include <cstdint>
#include <memory>
#include <utility>

#include "storage/snapshot_files.hpp"
#include "tests/simulation/fuzz/memory_disk.hpp"
#include "util/assert.hpp"
#include "util/crc32c.hpp"

namespace raft::fuzz {
namespace {

constexpr GroupId group{1};
const std::string some_name = "some.snap";

void check_encoding(const MemoryFiles& disk) {
  const auto head = storage::read_snapshot_head(disk, some_name);
  RAFT_ASSERT(head.has_value());
  const Bytes& file = disk.files.at(some_name);
  RAFT_ASSERT(file.starts_with(storage::encode_snapshot_head(head->meta, head->records)));
}

/// As a follower does: in portions, and once from where an earlier attempt has ended.
Result<SnapshotInfo> receive(storage::SnapshotFiles& files, const SnapshotInfo& offer,
                             BytesView content) {
  const std::size_t portion = 1 + content.size() / 3;
  for (bool is_first = true;; is_first = false) {
    const auto writer = files.receive(offer);
    RAFT_ASSERT(writer.has_value());
    while ((*writer)->bytes_written() < content.size()) {
      const auto next = content.substr((*writer)->bytes_written(), portion);
      RAFT_ASSERT((*writer)->append(next).has_value());
      if (is_first) break;
    }
    if (!is_first) return (*writer)->finish();
  }
}

}  // namespace
}  // namespace raft::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace raft;
  using namespace raft::fuzz;
  const Bytes file = mend_checksum(Bytes(reinterpret_cast<const char*>(data), size),
                                   storage::encode_snapshot_trailer);
  MemoryFiles source;
  source.files[some_name] = file;
  const Result<SnapshotInfo> verified = storage::verify_snapshot(source, some_name);
  if (verified) check_encoding(source);

  SnapshotInfo offer;
  if (verified) offer = *verified;
  offer.bytes = file.size();
  offer.crc = util::crc32c(file);
  MemoryFiles disk;
  storage::SnapshotFiles files(disk, group);
  const Result<SnapshotInfo> received = receive(files, offer, file);
  RAFT_ASSERT(received.has_value() == verified.has_value());
  if (!received) {
    RAFT_ASSERT(disk.files.empty());
    return 0;
  }
  RAFT_ASSERT(disk.files.size() == 1 && disk.files.begin()->second == file);
  const auto recovered = files.recover([](EntryId) { return true; });
  RAFT_ASSERT(recovered && *recovered && storage::is_same_file(**recovered, *verified));
  return 0;
}
