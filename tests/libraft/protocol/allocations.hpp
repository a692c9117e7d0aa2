// Watches what is asked of operator new, to show that no claimed length is believed.
#pragma once

#include <cstddef>

namespace raft {

/// The largest single allocation of this process since this object was made.
class LargestAllocation {
 public:
  LargestAllocation();
  std::size_t bytes() const;
};

/// While it lives, allocations of more than so many bytes fail.
class AllocationLimit {
 public:
  explicit AllocationLimit(std::size_t bytes);
  ~AllocationLimit();
  AllocationLimit(const AllocationLimit&) = delete;
  AllocationLimit& operator=(const AllocationLimit&) = delete;
};

}  // namespace raft
