// Counts the bytes of this node's writes that its store has not applied yet.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <utility>

#include <libraft/types.hpp>

namespace kv {

/// Counts the bytes of writes that this node has proposed but not yet applied, so that they count
/// towards the data size limit. A follower replies to a write before applying it, so a lagging
/// follower's store may not look full. This matters below cluster version 4, where the state
/// machine does not enforce the limit.
class Unapplied {
 public:
  /// Counts one write as in flight for the lifetime of this object.
  class Write {
   public:
    /// `earliest` is the lowest log index at which the write can be appended. It serves as the
    /// write's index until answered() supplies the actual index.
    Write(std::shared_ptr<Unapplied> owner, std::uint64_t bytes, raft::Index earliest)
        : owner_(std::move(owner)), bytes_(bytes), entry_(earliest) {
      owner_->bytes_ += bytes_;
    }
    Write(const Write&) = delete;
    Write& operator=(const Write&) = delete;
    ~Write() { owner_->end(entry_, bytes_); }

    void answered(raft::Index entry) { entry_ = entry; }

   private:
    // Shared, because a write can outlive the cache during shutdown.
    const std::shared_ptr<Unapplied> owner_;
    const std::uint64_t bytes_;
    raft::Index entry_;
  };

  /// Returns the total size of the writes that are in flight or have a log index greater than
  /// `applied`.
  std::uint64_t bytes_after(raft::Index applied) {
    for (; !ended_.empty() && ended_.front().entry <= applied; ended_.pop_front()) {
      bytes_ -= ended_.front().bytes;
    }
    return bytes_;
  }

 private:
  struct Ended {
    raft::Index entry{};
    std::uint64_t bytes = 0;
  };
  // The maximum length of `ended_`. Further writes are merged into its last element.
  static constexpr std::size_t ended_max = 4096;

  void end(raft::Index entry, std::uint64_t bytes) {
    if (ended_.size() < ended_max) ended_.push_back({});
    ended_.back() = {std::max(ended_.back().entry, entry), ended_.back().bytes + bytes};
  }

  std::uint64_t bytes_ = 0;
  std::deque<Ended> ended_;
};

}  // namespace kv
