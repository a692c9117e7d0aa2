// The folder of a map on disk: whether it holds data, and how its files are set aside.
#pragma once

#include <string>

#include <libraft/error.hpp>

namespace raft::storage {

bool has_tables(const std::string& folder);

/// Whether quarantine_disk_map() was interrupted while it moved files one by one. The map counts as
/// empty then.
bool is_quarantine_unfinished(const std::string& folder);
/// Moves the remaining files, if there are any. Errors: storage_full, storage_failed.
Result<void> finish_quarantine(const std::string& folder);

}  // namespace raft::storage
