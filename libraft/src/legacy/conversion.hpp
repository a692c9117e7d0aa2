// Converts a data directory of release aa8bf2e into the formats of c412ef1, cluster version 1.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include <libraft/legacy.hpp>
#include "storage/rocks_engine.hpp"

namespace raft::legacy {

/// Opens the log, and first converts the directory if it is old. The directory must be locked, have
/// its snapshots folder, and have passed settle_switch(). `converter` may be null. `boot` is the
/// boot number of the starting node; a directory on which that node could not start is not
/// converted. Errors: those of the engine, of recovery and of the converter.
Result<std::unique_ptr<storage::RocksEngine>> open_converted(const std::string& directory,
                                                             const storage::RocksOptions& options,
                                                             const Converter* converter,
                                                             std::optional<BootNumber> boot);

}  // namespace raft::legacy
