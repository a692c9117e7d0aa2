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

/// Below cluster version 4 the state machine executes every write, and a follower answers a write
/// before it applies it. Without this count, a lagging node would keep admitting writes, because
/// its store would not look full.
class Unapplied {
 public:
  /// Counts one write as in flight for the lifetime of this object.
  class Write {
   public:
    /// `earliest` is the lowest log index that the write can get. It is used if no answer arrives.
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
  // Beyond this size, writes are merged into the last element of `ended_`.
  static constexpr std::size_t ended_max = 4096;

  void end(raft::Index entry, std::uint64_t bytes) {
    if (ended_.size() < ended_max) ended_.push_back({});
    ended_.back() = {std::max(ended_.back().entry, entry), ended_.back().bytes + bytes};
  }

  std::uint64_t bytes_ = 0;
  std::deque<Ended> ended_;
};

}  // namespace kv
