// A pending completion handler: keeps its executor busy until it has run, exactly once.
#pragma once

#include <boost/asio/any_completion_executor.hpp>
#include <boost/asio/any_completion_handler.hpp>
#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/prefer.hpp>
#include <boost/system/error_code.hpp>
#include <exception>
#include <string>
#include <tuple>
#include <utility>

#include <libraft/detail/completion.hpp>
#include <libraft/error.hpp>
#include <libraft/error_code.hpp>
#include "node/strand.hpp"

namespace raft::node {

inline Error shutting_down() { return {Errc::stopped, "the group is shutting down"}; }
inline Error node_stopped() { return {Errc::stopped, "the node is shutting down"}; }

template <class... Args>
class Call {
 public:
  using Handler = boost::asio::any_completion_handler<void(boost::system::error_code, Args...)>;

  /// `strand` is where operations end, and runs handlers that name no executor of their own.
  Call(detail::Completion<Args...> completion, Strand strand)
      : handler_(std::move(completion.handler)),
        why_(completion.why),
        strand_(std::move(strand)),
        elsewhere_(boost::asio::get_associated_executor(handler_, Executor())) {
    if (why_ != nullptr) *why_ = {};
    if (strand_.is(elsewhere_)) elsewhere_ = {};
    if (elsewhere_) keep_busy();
  }

  auto cancellation_slot() { return boost::asio::get_associated_cancellation_slot(handler_); }

  /// Counts as work of the handler's executor until the handler has run. The strand has work anyway
  /// until the node has stopped: only calls that may end later need this.
  void keep_busy() {
    work_ = boost::asio::prefer(executor(), boost::asio::execution::outstanding_work.tracked);
  }

  /// For use outside of the initiating call: runs the handler directly if this is its executor.
  /// What the handler throws leaves through the thread that runs the context, a little later, so
  /// that whatever the node is doing comes to its end.
  void complete(const Result<void>& result, Args... args) {
    const boost::system::error_code error = report(result);
    try {
      if (!elsewhere_ && strand_.running_in_this_thread()) {
        return run(std::move(handler_), work_, error, std::move(args)...);
      }
      boost::asio::dispatch(executor(), bind(error, std::move(args)...));
    } catch (...) {
      strand_.post([thrown = std::current_exception()] { std::rethrow_exception(thrown); });
    }
  }
  /// For use within the initiating call, where the handler must not run.
  void complete_later(const Result<void>& result, Args... args) {
    const boost::system::error_code error = report(result);
    strand_.post([executor = executor(), call = bind(error, std::move(args)...)]() mutable {
      boost::asio::dispatch(executor, std::move(call));
    });
  }
  /// Runs the handler neither here nor by way of the strand, which may never run again.
  void complete_elsewhere(const Result<void>& result, Args... args) {
    const boost::system::error_code error = report(result);
    const auto executor =
        boost::asio::prefer(this->executor(), boost::asio::execution::blocking.never);
    executor.execute(bind(error, std::move(args)...));
  }

 private:
  using Executor = boost::asio::any_completion_executor;

  Executor executor() const { return elsewhere_ ? elsewhere_ : strand_.completion_executor(); }

  /// Gives the text of an error to a caller that wants it, and returns the code.
  boost::system::error_code report(const Result<void>& result) {
    if (result) return {};
    if (why_ != nullptr) *why_ = result.error();
    return make_error_code(result.code());
  }

  auto bind(boost::system::error_code error, Args... args) {
    return [handler = std::move(handler_), work = std::move(work_), error,
            arguments = std::make_tuple(std::move(args)...)]() mutable {
      std::apply(
          [&](Args&... values) { run(std::move(handler), work, error, std::move(values)...); },
          arguments);
    };
  }

  static void run(Handler handler, Executor& work, boost::system::error_code error,
                  Args&&... args) {
    // The slot may hold a function of ours, which must not outlive the operation.
    if (auto slot = boost::asio::get_associated_cancellation_slot(handler); slot.is_connected()) {
      slot.clear();
    }
    work = {};
    std::move(handler)(error, std::move(args)...);
  }

  Handler handler_;
  Error* why_;  ///< Null: the caller wants only the code.
  Strand strand_;
  Executor elsewhere_;  ///< The handler's, unless that is the strand.
  Executor work_;
};

}  // namespace raft::node
