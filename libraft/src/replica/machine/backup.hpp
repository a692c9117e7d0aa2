// The whole state of a group as the bytes of a backup file.
#pragma once

#include <cstdint>

#include <libraft/error.hpp>
#include <libraft/state_machine.hpp>
#include "protocol/durable.hpp"
#include "replica/machine/machine.hpp"

namespace raft::replica {

/// Reads a capture in the format of a snapshot file, whose checksum shows whether a copy is
/// complete. If the capture has failed, the first read() returns its error.
class Backup final : public SnapshotReader {
 public:
  /// `dated` is the node's HardState::dated, from which a restore learns the backup's age.
  Backup(Result<Capture> capture, const DatedTime& dated);

  Result<Bytes> read(std::size_t max) override;

 private:
  Result<Capture> capture_;
  Bytes next_;
  std::size_t given_ = 0;  ///< Of `next_`.
  std::uint32_t crc_ = 0;  ///< Of everything up to the end of `next_`.
  bool is_at_end_ = false;
};

}  // namespace raft::replica
