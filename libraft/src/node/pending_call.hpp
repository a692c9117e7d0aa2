// An asynchronous call of a Group, for a thread that blocks until it ends.
#pragma once

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/post.hpp>
#include <future>
#include <memory>
#include <utility>

#include <libraft/node.hpp>

namespace raft::node {

/// May be destroyed before the call has ended. The call's result is then dropped.
template <class Value>
class PendingCall {
 public:
  /// `start` gets the call's completion token.
  template <class Start>
  explicit PendingCall(Start start) {
    std::promise<Result<Value>> promise;
    result = promise.get_future();
    start(as_result(boost::asio::bind_cancellation_slot(signal_->slot(),
                                                        Handler{std::move(promise), signal_})));
  }

  /// Ends the waiting, but not the work. A signal is not thread-safe, so this posts to the
  /// executor, on which the call completes.
  void cancel(const Node& node) const {
    boost::asio::post(node.executor(), [signal = signal_] {
      signal->emit(boost::asio::cancellation_type::terminal);
    });
  }

  std::future<Result<Value>> result;

 private:
  using Signal = std::shared_ptr<boost::asio::cancellation_signal>;

  struct Handler {
    void operator()(Result<Value> outcome) { promise.set_value(std::move(outcome)); }

    std::promise<Result<Value>> promise;
    Signal signal;  ///< The call uses its slot until it has ended.
  };

  const Signal signal_ = std::make_shared<boost::asio::cancellation_signal>();
};

}  // namespace raft::node
