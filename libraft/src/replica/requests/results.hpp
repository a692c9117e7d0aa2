// The results of a replica's requests, which their callers get at the end of a turn.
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
  /// Hands results to their callers until the replies exceed `bytes_max` in all. Returns whether
  /// some are left. A caller may make new requests meanwhile.
  bool deliver(std::size_t bytes_max);
  /// Returns the size of the replies that wait.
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
