// Records which evictable keys clients have read on this node. A key stays recorded until the node
// reports the read in a Raft log entry.
#pragma once

#include <cstddef>
#include <unordered_map>
#include <vector>

#include "kvserver/kv/records.hpp"

namespace kv {

/// The keys that clients have read on this node and that are not yet reported in the Raft log.
/// Memory is bounded: with too many keys, it keeps a sample that favours frequently read ones.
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
