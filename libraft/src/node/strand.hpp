// The strand of a node, on any executor of the user.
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

/// A strand of a type-erased executor allocates memory for each operation. So the usual executor,
/// that of an io_context, gets a strand of its own type.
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
  /// Whether `executor` is known to be this strand.
  bool is(const boost::asio::any_completion_executor& executor) const {
    const Direct* const other = executor.target<Direct>();
    return other != nullptr && direct_ && *other == *direct_;
  }

  /// Keeps a thread pool from ending. A caller holds it from before it sees the node alive until
  /// it has posted, or the node could stop in between. Empty for an io_context.
  boost::asio::any_io_executor work() const;
  /// Where to refuse calls once the node has stopped. An io_context can be run again, but a thread
  /// pool that was joined cannot, so a thread that lives as long as its context does that. That
  /// thread also passes on handlers that name an executor, which then need not wait for this one.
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
