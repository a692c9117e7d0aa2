// The evictable keys that clients have read on this node, until the node reports them in the log.
#pragma once

#include <cstddef>
#include <unordered_map>
#include <vector>

#include "kvserver/kv/records.hpp"

namespace kv {

/// Uses bounded memory. If more keys are read than can be reported, it keeps a sample that favours
/// frequently read keys.
class ReadMarks {
 public:
  void add(const Bytes& key, LogTime expires);
  bool is_full() const;
  /// Forgets all keys, and returns the commands that mark them as read.
  std::vector<Bytes> take();

 private:
  std::unordered_map<Bytes, LogTime> deadlines_;
  std::size_t bytes_ = 0;
};

}  // namespace kv
