// What the groups of a node use together of its disk and its links.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include <libraft/types.hpp>
#include "replica/snapshots/peer_window.hpp"

namespace raft::replica {

/// The sum of the bytes that the groups claim of one resource. Used on the host's thread only.
class Budget {
  struct Sum {
    std::uint64_t bytes = 0;
    std::uint64_t claims = 0;
  };

 public:
  /// One group's part of a budget. It ends with its owner, which may outlive the budget.
  class Claim {
   public:
    Claim() = default;
    Claim(const Claim&) = delete;
    Claim& operator=(const Claim&) = delete;
    ~Claim() { release(); }

    /// Replaces the earlier claim, also one of another budget.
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
  /// How many groups claim more than nothing.
  std::uint64_t claims() const { return sum_->claims; }

 private:
  std::shared_ptr<Sum> sum_ = std::make_shared<Sum>();
};

struct Budgets {
  Budget logs;          ///< The applied entries on the disk.
  Budget early_writes;  ///< The snapshots and flushes that are written to free space.
  /// For each peer, the snapshot bytes that it was asked for and that are not written yet.
  std::map<NodeId, Budget> chunks;
  std::map<NodeId, PeerWindow> windows;  ///< The limit of `chunks` for each peer.
};

}  // namespace raft::replica
