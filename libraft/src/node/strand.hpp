// The strand of a node. It works on any executor that the user supplies.
#pragma once

#include <boost/asio/any_completion_executor.hpp>
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/strand.hpp>
#include <memory>
#include <optional>
#include <utility>

#include "util/unique_function.hpp"

namespace raft::node {

/// Wraps an Asio strand. A strand over a type-erased executor allocates memory for each operation,
/// so the common case, an io_context, uses a strand over the concrete executor type.
class Strand {
 public:
  explicit Strand(const boost::asio::any_io_executor& executor);

  template <class Function>
  void post(Function function) const {
    if (direct_) return boost::asio::post(*direct_, std::move(function));
    post_erased(std::move(function));
  }
  template <class Function>
  void dispatch(Function function) const {
    if (direct_) return boost::asio::dispatch(*direct_, std::move(function));
    dispatch_erased(std::move(function));
  }
  bool running_in_this_thread() const {
    return direct_ ? direct_->running_in_this_thread() : erased_->running_in_this_thread();
  }

  boost::asio::any_io_executor executor() const;
  boost::asio::any_completion_executor completion_executor() const;
  /// Whether `executor` is this strand. Always false if the strand is type-erased (`erased_`).
  bool is(const boost::asio::any_completion_executor& executor) const {
    const Direct* const other = executor.target<Direct>();
    return other != nullptr && direct_ && *other == *direct_;
  }

  /// Returns a work guard that keeps the node's thread pool running. Hold the guard while checking
  /// that the node is alive and then posting to it, or the pool could stop between the two steps.
  /// The guard is empty if the node runs directly on an io_context.
  boost::asio::any_io_executor work() const;
  /// Returns the strand on which to fail calls that arrive after the node has stopped.
  ///
  /// The first matching case decides:
  /// - The node runs directly on an io_context, or the caller is on this strand: returns this
  ///   strand.
  /// - The node runs on a thread pool: returns a strand on a helper thread, because the pool may
  ///   have been joined. The helper thread lives as long as the execution context.
  /// - The call's handler has its own executor: uses the helper thread too, so that the handler
  ///   does not wait for the node's executor.
  /// - Otherwise: returns this strand.
  Strand for_late_calls(bool has_own_executor) const;

 private:
  using Direct = boost::asio::strand<boost::asio::io_context::executor_type>;
  using Erased = boost::asio::strand<boost::asio::any_io_executor>;

  void post_erased(util::UniqueFunction<void()> function) const;
  void dispatch_erased(util::UniqueFunction<void()> function) const;

  // Exactly one is set.
  std::optional<Direct> direct_;
  std::shared_ptr<const Erased> erased_;
};

}  // namespace raft::node
