// Counts what a node's own writes may add to the data before its store shows them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <utility>

#include <libraft/types.hpp>

namespace kv {

/// Below cluster version 4 the machine executes every write, and a follower answers a write without
/// having applied it. A node that lags would thus admit writes by a store that never fills.
class Unapplied {
 public:
  /// A write that is counted. It is under way while this exists.
  class Write {
   public:
    /// `earliest`: the first entry that it can become. It stands for one whose outcome is unknown.
    Write(std::shared_ptr<Unapplied> owner, std::uint64_t bytes, raft::Index earliest)
        : owner_(std::move(owner)), bytes_(bytes), entry_(earliest) {
      owner_->bytes_ += bytes_;
    }
    Write(const Write&) = delete;
    Write& operator=(const Write&) = delete;
    ~Write() { owner_->end(entry_, bytes_); }

    void answered(raft::Index entry) { entry_ = entry; }

   private:
    const std::shared_ptr<Unapplied> owner_;  // At a shutdown, a write outlives the cache.
    const std::uint64_t bytes_;
    raft::Index entry_;
  };

  /// Returns the bytes of the writes that are under way, or in an entry after `applied`.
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
  static constexpr std::size_t ended_max = 4096;  // Further writes share the last place.

  void end(raft::Index entry, std::uint64_t bytes) {
    if (ended_.size() < ended_max) ended_.push_back({});
    ended_.back() = {std::max(ended_.back().entry, entry), ended_.back().bytes + bytes};
  }

  std::uint64_t bytes_ = 0;
  std::deque<Ended> ended_;
};

}  // namespace kv
