// One attempt to open a connection.
#pragma once

#include <utility>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "sim/network/stream.hpp"
#include "transport/links/link_environment.hpp"
#include "util/unique_function.hpp"

namespace raft::sim {

struct DialTimes {
  Duration pause{0};    ///< Before the attempt begins.
  Duration timeout{0};  ///< For the answer.
};

/// Called back once, never from within the call that began it, and not after cancel().
class Dial final : public wire::Dial {
 public:
  using Done = util::UniqueFunction<void(Result<Socket>)>;

  explicit Dial(Done done) : done_(std::move(done)) {}

  void cancel() override { done_ = {}; }
  bool is_over() const { return !done_; }
  /// After cancel() the result is dropped, and its socket closed.
  void finish(Result<Socket> result) {
    if (Done done = std::exchange(done_, {})) done(std::move(result));
  }

 private:
  Done done_;
};

}  // namespace raft::sim
