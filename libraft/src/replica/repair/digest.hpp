// Hashes a captured state on a worker thread, in slices between which it rests.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "replica/machine/machine.hpp"
#include "replica/ports.hpp"

namespace raft::replica {

/// Computes a hash of the client sessions and the state machine's data. Used on the replica's
/// thread.
class Digest {
 public:
  /// For `bytes_per_second`, see Integrity::compare_bytes_per_second.
  Digest(Capture capture, std::size_t bytes_per_second, Worker& worker, Driver& driver);
  /// Stops hashing. A worker frees the captured state, because that may take long.
  void cancel();

  /// Continues hashing if it has rested long enough. Call this at every tick.
  void resume();
  /// Returns the digest or an error, or nullopt while hashing is not finished.
  const std::optional<Result<std::uint64_t>>& result() const;
  std::uint64_t bytes() const;

 private:
  struct Work;
  static void resume(const std::shared_ptr<Work>& work);

  std::shared_ptr<Work> work_;
};

}  // namespace raft::replica
