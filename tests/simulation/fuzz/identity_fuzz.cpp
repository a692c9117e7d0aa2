// The identity of a data directory: what is read is what would be written.
#include <cstdint>
#include <string>

#include <libraft/bytes.hpp>
#include "storage/identity.hpp"
#include "tests/simulation/fuzz/memory_disk.hpp"
#include "util/assert.hpp"
#include "util/crc32c.hpp"

namespace raft::fuzz {
namespace {

Bytes encode_crc(std::uint32_t crc) {
  Bytes encoded;
  util::Writer(encoded).u32(crc);
  return encoded;
}

}  // namespace
}  // namespace raft::fuzz

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace raft;
  using namespace raft::fuzz;
  const Bytes file = mend_checksum(Bytes(reinterpret_cast<const char*>(data), size), encode_crc);
  MemoryFiles disk;
  disk.files["identity"] = file;
  const auto identity = storage::read_identity(disk);
  RAFT_ASSERT(disk.files.size() == 1);
  if (!identity) return 0;
  RAFT_ASSERT(identity->has_value());
  RAFT_ASSERT(storage::write_identity(disk, **identity).has_value());
  RAFT_ASSERT(disk.files.size() == 1 && disk.files.at("identity") == file);
  return 0;
}
