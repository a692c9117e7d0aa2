// Runs a node, which needs an io_context, on any executor.
#pragma once

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/io_context.hpp>
#include <functional>

namespace raft::node {

/// The io_context that an executor stands for, or a new one that it runs.
struct ContextOnExecutor {
  boost::asio::io_context* context = nullptr;
  /// Call it once, when the context has work.
  std::function<void()> start;
};

/// A new context lives as long as the context of `executor`.
ContextOnExecutor context_on(const boost::asio::any_io_executor& executor);

}  // namespace raft::node
