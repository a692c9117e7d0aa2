// Tracks how much disk space and network capacity all groups of a node use together.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include <libraft/types.hpp>
#include "replica/snapshots/peer_window.hpp"

namespace raft::replica {

/// The total number of bytes that the groups have claimed of one resource. Used on the host's
/// thread only.
class Budget {
  struct Sum {
    std::uint64_t bytes = 0;
    std::uint64_t claims = 0;
  };

 public:
  /// One group's share of a budget, released by the destructor. A claim may outlive its budget.
  class Claim {
   public:
    Claim() = default;
    Claim(const Claim&) = delete;
    Claim& operator=(const Claim&) = delete;
    ~Claim() { release(); }

    /// Releases the previous amount, even from a different budget, and claims `bytes` of `budget`.
    void set(Budget& budget, std::uint64_t bytes) {
      release();
      if (bytes == 0) return;
      sum_ = budget.sum_;
      bytes_ = bytes;
      sum_->bytes += bytes;
      ++sum_->claims;
    }
    void release() {
      if (!sum_) return;
      sum_->bytes -= std::exchange(bytes_, 0);
      --sum_->claims;
      sum_.reset();
    }
    std::uint64_t bytes() const { return bytes_; }

   private:
    std::shared_ptr<Sum> sum_;  ///< Null while nothing is claimed.
    std::uint64_t bytes_ = 0;
  };

  std::uint64_t bytes() const { return sum_->bytes; }
  /// Returns the number of groups that claim at least one byte.
  std::uint64_t claims() const { return sum_->claims; }

 private:
  std::shared_ptr<Sum> sum_ = std::make_shared<Sum>();
};

struct Budgets {
  Budget logs;          ///< The disk space of log entries that are already applied.
  Budget early_writes;  ///< Snapshots and flushes that are written early to free disk space.
  /// For each peer, the snapshot bytes that were requested from it and are not yet written to disk.
  std::map<NodeId, Budget> chunks;
  std::map<NodeId, PeerWindow> windows;  ///< The limit of `chunks` for each peer.
};

}  // namespace raft::replica
