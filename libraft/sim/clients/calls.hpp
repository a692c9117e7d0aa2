// Checks that every call into a replica is answered exactly once, or its process ends first.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "sim/world/world.hpp"

namespace raft::sim {

class Calls {
 public:
  /// Takes World::life_ended.
  explicit Calls(World& world);

  /// Registers a call to a node's present process, to be answered before `deadline` on that node's
  /// clock. `given_up` runs if the process ends first.
  std::uint64_t begin(NodeId node, const char* what, std::function<void()> given_up = {},
                      Instant deadline = replica::never);
  /// To be called with every answer. False: there was one before, which is a violation.
  bool answered(std::uint64_t call);
  /// The same, and counts the kind of the call with its outcome as reached.
  template <class T>
  bool answered(std::uint64_t call, const Result<T>& result) {
    count(call, result ? std::nullopt : std::optional(result.code()));
    return answered(call);
  }

  /// V3: the calls without an answer, as text; empty: none.
  std::string unanswered() const;
  /// V3: the calls whose deadline has passed by more than a turn or two can take.
  std::string overdue() const;

 private:
  struct Call {
    NodeId node;
    const char* what;
    std::function<void()> given_up;
    Instant deadline;
  };

  void count(std::uint64_t call, std::optional<Errc> error);
  void life_ended(NodeId node);

  World& world_;
  std::map<std::uint64_t, Call> waiting_;
  std::uint64_t last_ = 0;
};

}  // namespace raft::sim
