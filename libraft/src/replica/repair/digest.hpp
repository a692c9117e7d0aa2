// Hashes a capture on a worker, in slices and at a bounded rate.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "replica/machine/machine.hpp"
#include "replica/ports.hpp"

namespace raft::replica {

/// The digest covers the sessions and the machine's bytes. Used on the replica's thread.
class Digest {
 public:
  Digest(Capture capture, std::size_t bytes_per_second, Worker& worker, Driver& driver);
  /// Lets a worker free the capture, which may take long.
  void cancel();

  /// Goes on if the rate allows it. To be called at every tick.
  void resume();
  /// Absent: not finished.
  const std::optional<Result<std::uint64_t>>& result() const;
  std::uint64_t bytes() const;

 private:
  struct Work;
  static void resume(const std::shared_ptr<Work>& work);

  std::shared_ptr<Work> work_;
};

}  // namespace raft::replica
