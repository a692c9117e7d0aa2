// Converts a data directory of release 0.1.0-preview (aa8bf2e) into the formats of release 0.1.0,
// which are those of cluster version 1.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include <libraft/legacy.hpp>
#include "storage/rocks/rocks_engine.hpp"

namespace raft::legacy {

/// Opens the log. If the directory has the old formats, converts it first. The caller must have
/// locked the directory, created its snapshots folder, and called settle_switch() to finish or undo
/// any interrupted conversion.
///
/// `converter` may be null. `boot` is the number of times that the node has started. Nothing is
/// converted if `boot` is inconsistent with the count stored in the log (see check_boot()). Errors
/// from the storage engine, from log recovery and from the converter are passed on.
Result<std::unique_ptr<storage::RocksEngine>> open_converted(const std::string& directory,
                                                             const storage::RocksOptions& options,
                                                             const Converter* converter,
                                                             std::optional<BootNumber> boot);

}  // namespace raft::legacy
