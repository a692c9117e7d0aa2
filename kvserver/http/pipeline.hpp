// The half of a connection that lives on the service's executor: it has requests served in order.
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

/// A request begins when all earlier ones are answered. Only a write may begin before, once the
/// write ahead of it has its place in the order of writes.
///
/// It is made on the socket's thread. All its functions are called on the service's executor, and
/// the last owner lets go of it there, after close().
class Pipeline final : public Client, public std::enable_shared_from_this<Pipeline> {
 public:
  /// The other half. Called on the socket's thread.
  class Receiver {
   public:
    virtual ~Receiver() = default;
    /// The first `count` exchanges of the run are answered. `is_paused`: resume() is awaited.
    virtual void take_replies(std::size_t count, bool is_paused) = 0;
    /// The next part of the stream, perhaps empty. resume() is awaited unless the run is over.
    virtual void take_part(const std::string& part, BodyStream::More more) = 0;
  };

  Pipeline(const HttpShared& shared, std::shared_ptr<const Run> run,
           std::weak_ptr<Receiver> receiver, std::string address);

  void start();
  /// The run has new requests.
  void submit();
  /// The client has room for more.
  void resume();
  /// Makes an idle stream send a heartbeat.
  void beat();
  /// The client sends nothing more, so a request that waits for a change ends.
  void leave();
  /// No further request begins, and nothing is delivered.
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
  boost::asio::any_completion_handler<void()> sleeper_;  // work(), while no request may begin.
  bool is_closed_ = false;

  // Places in the run: delivered_ <= begun_ <= size_.
  std::size_t size_ = 0;
  std::size_t begun_ = 0;
  std::size_t delivered_ = 0;
  std::size_t unanswered_ = 0;     // How many of the begun requests have no answer yet.
  bool lets_write_begin_ = false;  // The last begun request allows the next write to begin.
  bool will_deliver_ = false;

  // A client gets only so many bytes before it has to show that it reads them.
  std::size_t reply_bytes_ = 0;
  bool is_paused_ = false;
  Clock::time_point resumed_at_;

  std::shared_ptr<BodyStream> stream_;
  bool may_have_part_ = false;
  bool is_part_scheduled_ = false;

  std::function<void()> leave_;  // Ends a request that waits for a change.
  bool has_left_ = false;
  bool is_abandoned_ = false;  // The present request has been told that the client has left.
};

}  // namespace kv
