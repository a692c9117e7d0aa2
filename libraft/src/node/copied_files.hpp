// Notices that the files of a data directory were copied.
#pragma once

#include <string>
#include <vector>

#include <libraft/error.hpp>

namespace raft::node {

/// Whether the file `birth` in the log's folder records another birth time than it has. No copy can
/// keep a birth time, and nothing else changes it. False if either time is not known.
bool is_copied_log(const std::string& log_folder);

/// Replaces that file by a new one. So a copy that is written over the original is noticed too. If
/// this fails, the former file stays.
void record_birth(const std::string& log_folder);

/// Syncs the files if they may have been copied since the last call, because copying tools do not
/// sync. That covers the node's own files, the RocksDB databases beside them, and the stores.
/// `is_new`: this start has made all files. Error: storage_failed.
Result<void> sync_if_copied(const std::string& data_dir, const std::vector<std::string>& store_dirs,
                            bool is_new);

}  // namespace raft::node
