// The evictable keys that clients have read on this node, until the log knows of it.
#pragma once

#include <cstddef>
#include <unordered_map>
#include <vector>

#include "kvserver/kv/records.hpp"

namespace kv {

/// Its memory is bounded: when more keys are read than the log takes marks for, it
/// holds a sample, in which a key is the likelier the more often it is read.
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
