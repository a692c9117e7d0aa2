// Completes a read whose function may still be running on a worker.
#pragma once

#include <atomic>
#include <functional>
#include <utility>

#include <libraft/error.hpp>
#include <libraft/types.hpp>
#include "node/call.hpp"

namespace raft::node {

/// The function uses objects of its caller, who may destroy them once the read is completed. So a
/// read that is cancelled or stopped completes only when the function cannot run any more: at once,
/// or when it returns.
class ReadCall {
 public:
  ReadCall(std::function<void(Index)> function, Call<> call)
      : function_(std::move(function)), call_(std::move(call)) {
    call_.keep_busy();  // The function may return after the node has stopped.
  }

  /// On the machine's thread.
  void run(Index applied) {
    State expected = State::waiting;
    if (!state_.compare_exchange_strong(expected, State::running)) return;
    const Running running{*this};  // It may throw.
    function_(applied);
  }

  /// On the strand, once.
  void complete(const Result<void>& result) {
    outcome_ = result;
    if (state_.exchange(State::told) != State::running) call_.complete(outcome_);
  }

 private:
  enum class State { waiting, running, has_run, told };

  /// Marks the end of the function, also if it throws.
  struct Running {
    ~Running() {
      State expected = State::running;
      if (!call.state_.compare_exchange_strong(expected, State::has_run)) {
        call.call_.complete(call.outcome_);
      }
    }
    ReadCall& call;
  };

  std::function<void(Index)> function_;
  Call<> call_;
  Result<void> outcome_;  ///< Set before the state is `told`.
  std::atomic<State> state_{State::waiting};
};

}  // namespace raft::node
