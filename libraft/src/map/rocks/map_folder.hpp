// Helpers for a disk map's folder: checking whether it holds data, and quarantining its files.
#pragma once

#include <string>

#include <libraft/error.hpp>

namespace raft::storage {

bool has_tables(const std::string& folder);

/// Whether quarantine_disk_map() was interrupted while it moved files one by one. If so, the map
/// counts as empty, even if some of its files are still in `folder`.
bool is_quarantine_unfinished(const std::string& folder);
/// Completes an interrupted quarantine, if there is one. Errors: storage_full, storage_failed.
Result<void> finish_quarantine(const std::string& folder);

}  // namespace raft::storage
