// Passes tasks to another thread, in one batch for each iteration of the sender's event loop.
#pragma once

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/post.hpp>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

namespace kv {

/// Passes tasks from one executor to another. Call it only on the sender's executor. Tasks are run
/// and destroyed on the receiver's executor, in the order in which they were sent.
class Mailbox : public std::enable_shared_from_this<Mailbox> {
 public:
  Mailbox(boost::asio::any_io_executor sender, boost::asio::any_io_executor receiver)
      : is_local_(sender == receiver), sender_(std::move(sender)), receiver_(std::move(receiver)) {}

  /// Runs `task` on the receiver's executor. If that is also the sender's executor, `task` runs
  /// before send() returns.
  template <class Task>
  void send(Task task) {
    if (is_local_) return task();
    if (!receiver_) return;
    if (tasks_.empty()) boost::asio::post(sender_, [self = shared_from_this()] { self->flush(); });
    tasks_.emplace_back(std::move(task));
  }

  /// Flushes the queued tasks and drops later ones, so that the receiver's executor can be
  /// destroyed. Has no effect if sender and receiver are the same.
  void close() {
    flush();
    receiver_ = nullptr;
  }

 private:
  void flush() {
    if (tasks_.empty()) return;
    boost::asio::post(receiver_, [tasks = std::exchange(tasks_, {})] {
      for (const auto& task : tasks) task();
    });
  }

  const bool is_local_;
  const boost::asio::any_io_executor sender_;
  boost::asio::any_io_executor receiver_;
  std::vector<std::function<void()>> tasks_;
};

}  // namespace kv
