// Queues the results of requests, for delivery at the end of the event loop iteration.
#pragma once

#include <cstddef>
#include <vector>

#include "replica/requests/callers.hpp"

namespace raft::replica {

class Results {
 public:
  /// Reserves memory, so that the next add() does not allocate.
  void reserve_one();
  void add(AnyDone done, Result<Applied>&& result);
  /// Delivers queued results until the total size of the delivered replies exceeds `bytes_max`.
  /// Returns whether any results remain queued. The callbacks may start new requests.
  bool deliver(std::size_t bytes_max);
  /// Returns the total size of the undelivered replies.
  std::size_t bytes() const { return bytes_; }

 private:
  struct Completion {
    AnyDone done;
    Result<Applied> result;

    std::size_t bytes() const { return result ? result->reply.size() : 0; }
  };

  std::vector<Completion> completions_;
  std::size_t bytes_ = 0;
};

}  // namespace raft::replica
