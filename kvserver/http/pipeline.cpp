#include "kvserver/http/pipeline.hpp"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/post.hpp>
#include <utility>

namespace kv {
namespace {

namespace asio = boost::asio;

// A streamed reply buffers one chunk of this size until the client reads it. The chunk is small
// enough to need no memory reservation: at the default limit of 1,024 watchers, the chunks total 32
// MiB, half of the memory allowed for unread replies.
constexpr std::size_t stream_part_bytes = std::size_t{32} << 10;
constexpr std::size_t usual_head_bytes = 512;
// The number of replies passed to the socket at a time. The client can then read one group while
// the server produces the next.
constexpr std::size_t replies_at_once = 24;

// Suspends the coroutine, and stores the handler that resumes it in `sleeper`.
auto sleep_in(asio::any_completion_handler<void()>& sleeper) {
  return asio::async_initiate<const asio::deferred_t&, void()>(
      [&sleeper](auto handler) {
        // Use swap(), because assigning to an any_completion_handler hangs with Boost 1.81.
        asio::any_completion_handler<void()>(std::move(handler)).swap(sleeper);
      },
      asio::deferred);
}

}  // namespace

Pipeline::Pipeline(const HttpShared& shared, std::shared_ptr<const Run> run,
                   std::weak_ptr<Receiver> receiver, std::string address)
    : setup_(shared.setup),
      mailbox_(shared.from_service),
      run_(std::move(run)),
      receiver_(std::move(receiver)),
      address_(std::move(address)) {}

void Pipeline::start() {
  dialog_ = setup_->service.connect(*this);
  asio::co_spawn(
      setup_->executor, [self = shared_from_this()] { return self->work(); }, asio::detached);
}

void Pipeline::submit() {
  size_ = run_->size();
  begun_ = delivered_ = reply_bytes_ = 0;
  resumed_at_ = Clock::now();
  wake();
}

// Serves the connection's requests in one long-lived coroutine, which is cheaper than one per
// request. Only writes that run concurrently have their own coroutines.
asio::awaitable<void> Pipeline::work() {
  while (!is_closed_) {
    if (!may_begin()) {
      co_await sleep_in(sleeper_);
      continue;
    }
    const std::size_t place = begun_++;
    ++unanswered_;
    lets_write_begin_ = false;
    Exchange& exchange = at(place);
    if (exchange.problem) {
      Dialog::Receipt receipt;
      receipt.position = setup_->service.position();
      finish(place, to_response(*exchange.problem, Style::json), receipt);
      continue;
    }
    if (exchange.is_write && begun_ < size_ && at(begun_).is_write) {
      asio::co_spawn(setup_->executor, serve_overlapped(place, shared_from_this()), asio::detached);
      continue;
    }
    Response response;
    try {
      response = co_await dialog_->serve(place, exchange.reader.request());
    } catch (...) {
      response = explain(place, std::current_exception());
    }
    answer(place, std::move(response));
  }
}

bool Pipeline::may_begin() const {
  if (begun_ == size_ || is_paused_ || stream_) return false;
  return unanswered_ == 0 || (lets_write_begin_ && at(begun_).is_write);
}

asio::awaitable<void> Pipeline::serve_overlapped(std::size_t place,
                                                 std::shared_ptr<Pipeline> self) {
  Response response;
  try {
    response = co_await dialog_->serve(place, at(place).reader.request());
  } catch (...) {
    response = explain(place, std::current_exception());
  }
  self->answer(place, std::move(response));
}

// Allows the next pipelined write to start. wake() is posted rather than called, so that the
// current write is proposed first.
void Pipeline::let_next_write_begin() {
  lets_write_begin_ = true;
  if (sleeper_) asio::post(setup_->executor, [self = shared_from_this()] { self->wake(); });
}

Response Pipeline::explain(std::size_t place, const std::exception_ptr& thrown) const {
  const Style style = dialog_->receipt(place).style;
  try {
    std::rethrow_exception(thrown);
  } catch (const Problem& problem) {
    return to_response(problem, style);
  } catch (const std::exception& error) {
    if (const auto problem = dialog_->explain(error)) return to_response(*problem, style);
    setup_->log(raft::LogLevel::error, std::string("a request failed: ") + error.what());
  }
  return to_response({ProblemCode::internal, "unexpected error", Effect::unknown}, style);
}

// --- replies ---

void Pipeline::answer(std::size_t place, Response response) {
  const Dialog::Receipt receipt = dialog_->receipt(place);
  // Do not offer Basic authentication to a browser. It would prompt for a password, and then attach
  // it to cross-site requests too.
  if (response.status == 401 && !is_browser(at(place).reader.request().headers)) {
    response.add("WWW-Authenticate", "Basic realm=\"kvserver\"");
  }
  dialog_->answered(place, response.status);
  finish(place, std::move(response), receipt);
}

void Pipeline::finish(std::size_t place, Response response, const Dialog::Receipt& receipt) {
  --unanswered_;
  if (is_closed_) return;
  Exchange& exchange = at(place);
  const bool is_newest = place + 1 == begun_;
  // Only the most recently started request may close the connection. If an earlier request closed
  // it, the requests started after that one would get no reply.
  if (is_newest && (response.close || is_abandoned_ || setup_->service.draining() ||
                    (response.stream && exchange.is_http_1_0))) {
    exchange.keeps_alive = false;
  }
  if (!exchange.keeps_alive) size_ = begun_;
  if (is_newest) lets_write_begin_ = true;

  exchange.outcome = is_abandoned_ ? Exchange::Outcome::abandoned : Exchange::Outcome::reply;
  if (!is_abandoned_) setup_->counters.count(receipt.group, response.status);
  if (response.stream) {
    stream_ = std::move(response.stream);
    exchange.outcome =
        stream_->is_endless() ? Exchange::Outcome::endless_stream : Exchange::Outcome::stream;
    is_paused_ = may_have_part_ = true;
    stream_->start([weak = weak_from_this()] {
      const auto self = weak.lock();
      if (!self) return;
      self->may_have_part_ = true;
      self->schedule_part();
    });
  }
  if (response.body.size() > small_bytes_max) exchange.reply_bytes.set(response.body.size());
  reply_bytes_ += usual_head_bytes + response.body.size();
  if (begun_ < size_ && reply_bytes_ > unsent_bytes_max(setup_->limits, setup_->counters)) {
    is_paused_ = true;
  }
  exchange.position = receipt.position;
  exchange.response = std::move(response);

  if (unanswered_ == 0 && (begun_ == size_ || is_paused_)) return deliver();
  if (unanswered_ == 0 && !exchange.is_write && begun_ - delivered_ >= replies_at_once) deliver();
  deliver_soon();
  if (is_newest || unanswered_ == 0) wake();
}

void Pipeline::deliver() {
  const std::size_t before = delivered_;
  while (delivered_ < begun_ && at(delivered_).outcome != Exchange::Outcome::open) ++delivered_;
  if (delivered_ == before || is_closed_) return;
  if (delivered_ == size_) dialog_->end_run();
  const bool is_paused = is_paused_ && unanswered_ == 0;
  mailbox_->send([receiver = receiver_, count = delivered_, is_paused] {
    if (const auto session = receiver.lock()) session->take_replies(count, is_paused);
  });
}

// Posts the delivery, so that replies which are ready soon after each other are sent together.
void Pipeline::deliver_soon() {
  if (std::exchange(will_deliver_, true)) return;
  asio::post(setup_->executor, [self = shared_from_this()] {
    self->will_deliver_ = false;
    self->deliver();
  });
}

void Pipeline::resume() {
  is_paused_ = false;
  reply_bytes_ = 0;
  resumed_at_ = Clock::now();
  if (stream_) return schedule_part();
  wake();
}

// --- streams ---

void Pipeline::schedule_part() {
  if (is_paused_ || !may_have_part_ || std::exchange(is_part_scheduled_, true)) return;
  setup_->service.schedule([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->read_stream();
  });
}

void Pipeline::read_stream() {
  is_part_scheduled_ = false;
  if (!stream_ || is_paused_ || !may_have_part_) return;
  std::string part;
  const BodyStream::More more = stream_->read(part, stream_part_bytes);
  may_have_part_ = more == BodyStream::More::now;
  if (more == BodyStream::More::later && part.empty()) return;
  if (more == BodyStream::More::never || more == BodyStream::More::broken) stream_.reset();
  deliver_part(std::move(part), more);
}

void Pipeline::beat() {
  if (!stream_ || is_paused_) return;
  std::string part;
  stream_->beat(part);
  if (!part.empty()) deliver_part(std::move(part), BodyStream::More::later);
}

// Passes a part of a streamed reply to the socket's thread. If more parts or more requests remain,
// the pipeline pauses until resume().
void Pipeline::deliver_part(std::string part, BodyStream::More more) {
  is_paused_ = stream_ || begun_ < size_;
  mailbox_->send([receiver = receiver_, part = std::move(part), more] {
    if (const auto session = receiver.lock()) session->take_part(part, more);
  });
}

// --- disconnection ---

bool Pipeline::on_leaving(std::function<void()> leave) {
  is_abandoned_ = has_left_ && (is_abandoned_ || leave != nullptr);
  leave_ = has_left_ ? nullptr : std::move(leave);
  return !has_left_;
}

void Pipeline::leave() {
  has_left_ = true;
  if (!leave_) return;
  is_abandoned_ = true;
  std::exchange(leave_, nullptr)();
}

void Pipeline::close() {
  is_closed_ = true;
  stream_.reset();
  leave();
  wake();
}

void Pipeline::wake() {
  if (!sleeper_) return;
  asio::any_completion_handler<void()> sleeper;
  sleeper.swap(sleeper_);
  std::move(sleeper)();
}

}  // namespace kv
