// Checks that a node answers each request of an older term (T5). Without that answer, a deposed
// leader or an outdated candidate may never learn the newer term.
#pragma once

#include <cstddef>
#include <vector>

#include "core/core.hpp"
#include "protocol/message.hpp"

namespace raft::sim {

class StaleRequests {
 public:
  /// Call it before `core` receives the message.
  void gets(const core::Core& core, const Message& message);
  void sends(const Message& message);
  /// The connection on which the peer has asked is gone, so its answers may be dropped.
  void forget(NodeId peer);
  /// Call it when the core has no work left. Returns the requests since the last call whose answer
  /// has not left, and does not wait for the disk either.
  std::vector<Message> take_unanswered(const core::Core& core);

 private:
  struct Open {
    Message request;
    Term term;         ///< The receiver's term.
    std::size_t kind;  ///< The answer's index in MessageBody.
  };

  std::vector<Open> open_;
};

}  // namespace raft::sim
