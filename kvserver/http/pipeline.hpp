// The half of a connection that runs on the service's executor and serves its requests in order.
#pragma once

#include <boost/asio/any_completion_handler.hpp>
#include <boost/asio/awaitable.hpp>
#include <chrono>
#include <cstddef>
#include <exception>
#include <functional>
#include <memory>
#include <string>

#include "kvserver/http/exchange.hpp"
#include "kvserver/http/http_shared.hpp"

namespace kv {

/// Serves the requests of one connection in order. A request starts once all earlier ones are
/// answered. Only a write may start sooner, once the previous write has been proposed.
///
/// A Pipeline is constructed on the socket's thread. All its functions are called on the service's
/// executor, and it is destroyed there, after close().
class Pipeline final : public Client, public std::enable_shared_from_this<Pipeline> {
 public:
  /// The part of a connection that owns the socket. Its methods run on the socket's thread.
  class Receiver {
   public:
    virtual ~Receiver() = default;
    /// Called when the replies to the first `count` requests of the current batch are ready. If
    /// `is_paused`, the pipeline waits for resume().
    virtual void take_replies(std::size_t count, bool is_paused) = 0;
    /// Receives the next part of a streamed reply. `part` may be empty. The pipeline then waits for
    /// resume(), unless all replies of the current batch are complete.
    virtual void take_part(const std::string& part, BodyStream::More more) = 0;
  };

  Pipeline(const HttpShared& shared, std::shared_ptr<const Run> run,
           std::weak_ptr<Receiver> receiver, std::string address);

  void start();
  /// Starts serving the batch of requests in `run_`.
  void submit();
  /// Continues after a pause, once the client has read enough of its replies.
  void resume();
  /// Makes an idle stream send a heartbeat.
  void beat();
  /// Called when the client has stopped sending. Ends the pending long poll, if any.
  void leave();
  /// Stops the pipeline: it starts no more requests and delivers no more replies.
  void close();

  bool on_leaving(std::function<void()> leave) override;
  void let_next_write_begin() override;
  std::chrono::steady_clock::time_point resumed_at() const override { return resumed_at_; }
  std::string_view address() const override { return address_; }

 private:
  using Clock = std::chrono::steady_clock;

  boost::asio::awaitable<void> work();
  bool may_begin() const;
  boost::asio::awaitable<void> serve_overlapped(std::size_t place, std::shared_ptr<Pipeline> self);
  Response explain(std::size_t place, const std::exception_ptr& thrown) const;
  void answer(std::size_t place, Response response);
  void finish(std::size_t place, Response response, const Dialog::Receipt& receipt);
  void deliver();
  void deliver_soon();
  void schedule_part();
  void read_stream();
  void deliver_part(std::string part, BodyStream::More more);
  void wake();

  Exchange& at(std::size_t place) const { return *(*run_)[place]; }

  const std::shared_ptr<const HttpSetup> setup_;
  const std::shared_ptr<Mailbox> mailbox_;
  const std::shared_ptr<const Run> run_;
  const std::weak_ptr<Receiver> receiver_;
  const std::string address_;
  std::unique_ptr<Dialog> dialog_;
  // The handler that resumes the work() coroutine, which is suspended while no request can start.
  boost::asio::any_completion_handler<void()> sleeper_;
  bool is_closed_ = false;

  // The current batch has `size_` requests. Of these, `begun_` have started, and `delivered_` have
  // had their replies delivered. Invariant: delivered_ <= begun_ <= size_.
  std::size_t size_ = 0;
  std::size_t begun_ = 0;
  std::size_t delivered_ = 0;
  std::size_t unanswered_ = 0;     // How many of the begun requests have no answer yet.
  bool lets_write_begin_ = false;  // A write may start before the latest request ends.
  bool will_deliver_ = false;

  // The size of the replies produced since the last submit() or resume(). If it exceeds
  // unsent_bytes_max(), the pipeline pauses until the client reads the replies.
  std::size_t reply_bytes_ = 0;
  bool is_paused_ = false;
  Clock::time_point resumed_at_;

  std::shared_ptr<BodyStream> stream_;
  bool may_have_part_ = false;
  bool is_part_scheduled_ = false;

  std::function<void()> leave_;  // Ends the pending long poll when the client disconnects.
  bool has_left_ = false;
  bool is_abandoned_ = false;  // The current request was notified of the client's disconnect.
};

}  // namespace kv
