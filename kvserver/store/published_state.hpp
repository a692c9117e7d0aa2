// The machine's state as other threads see it.
#pragma once

#include <cstdint>
#include <mutex>

#include "kvserver/store/records.hpp"

namespace kv {

/// Any thread may call it. All answers are as of the last publish().
class PublishedState {
 public:
  void publish(const State& state, std::uint64_t writes);

  Index applied() const;
  State state() const;
  /// The highest State::bytes that was published since the last call.
  std::uint64_t take_peak_bytes();
  /// How many commands that write or erase keys this process has applied.
  std::uint64_t writes() const;
  /// The log's time: that of the last entry, and what has passed since by this node's clock. A
  /// hint, on which nothing that is replicated may depend.
  LogTime now() const;

 private:
  mutable std::mutex mutex_;
  State state_;
  std::uint64_t writes_ = 0;
  std::uint64_t peak_bytes_ = 0;
  raft::Duration published_at_{0};  // When its time was new, since the computer was booted.
};

}  // namespace kv
