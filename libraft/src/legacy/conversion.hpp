// Converts a data directory of release aa8bf2e into the formats of c412ef1, cluster version 1.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include <libraft/legacy.hpp>
#include "storage/rocks_engine.hpp"

namespace raft::legacy {

/// Opens the log of a locked directory that has its snapshots folder and on which settle_switch()
/// has run, and converts the directory first if it is old. `converter` may be null. `boot`: of the
/// node that starts; a directory on which it could not is not converted. Errors: those of the
/// engine, of recovery and of the converter.
Result<std::unique_ptr<storage::RocksEngine>> open_converted(const std::string& directory,
                                                             const storage::RocksOptions& options,
                                                             const Converter* converter,
                                                             std::optional<BootNumber> boot);

}  // namespace raft::legacy
