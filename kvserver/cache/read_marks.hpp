// Records which evictable keys clients have read on this node. The node later reports these reads
// in the Raft log, so that every replica's eviction order counts the keys as recently used.
#pragma once

#include <cstddef>
#include <unordered_map>
#include <vector>

#include "kvserver/store/records.hpp"

namespace kv {

/// The keys that clients have read on this node and that are not yet reported in the Raft log.
/// Once the memory limit is reached, add() ignores all keys until take() is called.
class ReadMarks {
 public:
  void add(const Bytes& key, LogTime expires);
  bool is_full() const;
  /// Returns commands that mark the recorded keys as read, and removes the keys from this object.
  std::vector<Bytes> take();

 private:
  std::unordered_map<Bytes, LogTime> deadlines_;
  std::size_t bytes_ = 0;
};

}  // namespace kv
