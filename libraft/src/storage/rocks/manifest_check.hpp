// Tells the end of a manifest that a power cut has torn from damaged records.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "storage/file_system.hpp"

namespace raft::storage {

/// A database's manifest has the format of a write-ahead log. RocksDB takes a damaged length there
/// for a torn end too, forgets the tables that later records name, and deletes them. This function
/// reports it and other damage, as corrupt, and changes nothing. Returns the name of the manifest
/// in force if its end looks torn.
Result<std::optional<std::string>> check_manifests(const std::string& folder);

/// Visits the whole records of a manifest, and returns where its torn end begins, if it has one: a
/// record that was cut short or has a sector of zeros, and that no valid record follows, except in
/// its own keys. Errors: corrupt for all other damage; storage_failed.
Result<std::optional<std::uint64_t>> visit_records(
    const FileSystem& files, const std::string& name,
    const std::function<void(BytesView record)>& visit);

/// Empty: there is no file CURRENT, which RocksDB reports.
Result<std::string> current_manifest(const FileSystem& files,
                                     const std::vector<std::string>& names);

}  // namespace raft::storage
