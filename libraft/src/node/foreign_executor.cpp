// The node's handlers run inside handlers of the user's executor, not on a thread of their own: a
// program that passes a strand, or a pool of one thread, relies on them not running beside its own.
#include "node/foreign_executor.hpp"

#include <boost/asio/execution/context.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/query.hpp>
#include <chrono>
#include <list>
#include <thread>

#include "util/mutex.hpp"

namespace raft::node {
namespace {

namespace asio = boost::asio;

class GuestContext final : public asio::io_context {
 public:
  /// Runs this context in slices, between the other handlers of `host`.
  void run_on(const asio::any_io_executor& host) {
    asio::post(host, [this, host] {
      try {
        run_for(std::chrono::milliseconds(1));
      } catch (...) {
        run_on(host);
        throw;
      }
      stopped() ? leave_host() : run_on(host);
    });
  }

  /// Destroys the pending handlers, as Asio does before it destroys any service.
  void close() {
    stop();
    afterwards_ = {};
    shutdown();
  }

 private:
  /// The node has stopped, so the host must be able to run out of work. A thread completes the
  /// calls that still come, with `stopped`.
  void leave_host() {
    restart();
    afterwards_ = std::jthread([this, work = asio::make_work_guard(get_executor())] { run(); });
  }

  std::jthread afterwards_;
};

/// Owns the guests of one context. Copies of a node's executor may outlive the node.
class GuestContexts final : public asio::execution_context::service {
 public:
  static inline asio::execution_context::id id;

  explicit GuestContexts(asio::execution_context& host) : service(host) {}

  GuestContext& add() {
    const util::MutexLock lock(mutex_);
    return guests_.emplace_back();
  }

 private:
  void shutdown() override {
    const util::MutexLock lock(mutex_);
    for (GuestContext& guest : guests_) guest.close();
  }

  util::Mutex mutex_;
  std::list<GuestContext> guests_ RAFT_GUARDED_BY(mutex_);
};

}  // namespace

ContextOnExecutor context_on(const asio::any_io_executor& executor) {
  if (const auto* own = executor.target<asio::io_context::executor_type>()) {
    return {&own->context(), [] {}};
  }
  asio::execution_context& host = asio::query(executor, asio::execution::context);
  GuestContext& guest = asio::use_service<GuestContexts>(host).add();
  return {&guest, [&guest, executor] { guest.run_on(executor); }};
}

}  // namespace raft::node
