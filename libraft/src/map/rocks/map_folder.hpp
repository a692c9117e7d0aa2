// Helpers for a disk map's folder: checking whether it holds data, and quarantining its files.
#pragma once

#include <string>

#include <libraft/error.hpp>
#include "storage/rocks/open_folder.hpp"

namespace raft::storage {

bool has_tables(const std::string& folder);

/// Whether quarantine_disk_map() was interrupted while it moved files one by one. If so, the map
/// counts as empty, even if some of its files are still in `folder`.
bool is_quarantine_unfinished(const std::string& folder);
/// Completes an interrupted quarantine, if there is one. Errors: storage_full, storage_failed.
Result<void> finish_quarantine(const std::string& folder);

/// Opens the folder that holds the name of a map's folder.
Result<OpenFolder> open_parent_of(const std::string& folder);
/// As quarantine_disk_map(), but touches no disk that was mounted after `parent` and `folder` were
/// opened. Returns the folder for the new map.
Result<OpenFolder> quarantine(const OpenFolder& parent, const OpenFolder& folder);

}  // namespace raft::storage
