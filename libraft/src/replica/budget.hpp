// Tracks how much disk space and network capacity all groups of a node use together.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include <libraft/types.hpp>
#include "replica/peer_window.hpp"

namespace raft::replica {

/// Counts how many bytes of one resource, such as disk space, all groups of a node use together.
/// Used on the host's thread only.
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

    /// Reserves `bytes` of `budget`. First releases this object's previous reservation, which may
    /// be in a different budget.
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
    /// The budget's shared counters. Null while this object reserves no bytes.
    std::shared_ptr<Sum> sum_;
    std::uint64_t bytes_ = 0;
  };

  std::uint64_t bytes() const { return sum_->bytes; }
  /// Returns the number of groups that claim at least one byte.
  std::uint64_t claims() const { return sum_->claims; }

 private:
  std::shared_ptr<Sum> sum_ = std::make_shared<Sum>();
};

struct Budgets {
  Budget logs;  ///< The disk space of log entries that are already applied.
  /// The disk space reserved for snapshots and state machine flushes that run ahead of their normal
  /// schedule, so that a log can be compacted sooner.
  Budget early_writes;
  /// For each peer, the snapshot bytes that were requested from it and are not yet written to disk.
  std::map<NodeId, Budget> chunks;
  /// For each peer, the maximum number of bytes allowed in `chunks`.
  std::map<NodeId, PeerWindow> windows;
};

}  // namespace raft::replica
