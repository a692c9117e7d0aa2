// Replaces the CRC32C of a shared RocksDB that computes it in software, as Debian's does. RocksDB
// checksums each byte of the log whenever it writes or reads it. It calls this function through its
// symbol table, so the executable's definition takes the place of its own.
#include <cstddef>
#include <cstdint>

#include <libraft/crc32c.hpp>

namespace rocksdb::crc32c {

// NOLINTNEXTLINE(readability-identifier-naming): the name is RocksDB's.
[[gnu::used, gnu::visibility("default")]] std::uint32_t Extend(std::uint32_t crc, const char* bytes,
                                                               std::size_t size) {
  return raft::crc32c({bytes, size}, crc);
}

}  // namespace rocksdb::crc32c
