// Converts a data directory of release 0.1.0-preview (aa8bf2e) into the formats of release 0.1.0,
// which are those of cluster version 1.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include <libraft/legacy.hpp>
#include "storage/rocks_engine.hpp"

namespace raft::legacy {

/// Opens the log, after converting the directory if it has the old formats. The caller must have
/// locked the directory, created its snapshots folder, and called settle_switch(). `converter` may
/// be null. `boot` is the node's count of its starts; if check_boot() rejects it, nothing is
/// converted. Errors: those of the engine, of recovery and of the converter.
Result<std::unique_ptr<storage::RocksEngine>> open_converted(const std::string& directory,
                                                             const storage::RocksOptions& options,
                                                             const Converter* converter,
                                                             std::optional<BootNumber> boot);

}  // namespace raft::legacy
