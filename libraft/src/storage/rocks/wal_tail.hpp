// Tells the end of a write-ahead log that a power cut has torn from damaged records.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "util/log.hpp"

namespace raft::storage {

/// How the names of RocksDB's write-ahead logs end.
inline constexpr std::string_view wal_ending = ".log";

/// Called before RocksDB opens the database, while no process uses it. RocksDB handles three cases
/// wrong:
///
/// After a power cut some pages of the last batch may be on disk and others not. RocksDB refuses to
/// open then, although the batch was never acknowledged. This function cuts it off.
///
/// A record with a damaged length may look like the torn end of the file. RocksDB then opens
/// without it and all later ones, silently. This function reports it.
///
/// If synced batches are gone, because the newest write-ahead log is missing or it or the manifest
/// was cut short, RocksDB opens without them. This function reports it, as data_missing.
///
/// Requires that every batch was synced before the next one was written, so that only the last
/// record can be torn, and that each begins with a wal_mark(). Errors: corrupt names the file and
/// the damaged place, and changes nothing; storage_failed.
Result<void> mend_wal(const std::string& folder, const util::Log& log);

/// The log data with which each batch of a database begins, the same in all of a file. No client
/// knows the number.
Bytes wal_mark(std::uint64_t random);

/// The last batch of a write-ahead log, torn before it was synced.
struct TornBatch {
  std::string path;
  std::size_t begin = 0;
  std::size_t end = 0;
};
/// What mend_wal() would cut off, if anything; changes nothing. Errors as there.
Result<std::optional<TornBatch>> find_torn_batch(const std::string& folder);

}  // namespace raft::storage
