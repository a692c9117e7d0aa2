#include "kvserver/http/session.hpp"

#include <netinet/tcp.h>

#include <algorithm>
#include <array>
#include <boost/asio/any_completion_handler.hpp>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/buffer.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/ssl/error.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <cstring>
#include <optional>
#include <utility>

#include "kvserver/http/pace.hpp"
#include "kvserver/http/silence.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

constexpr std::size_t read_bytes = 8192;
constexpr std::size_t body_read_bytes = std::size_t{64} << 10;
constexpr std::size_t stream_part_bytes = std::size_t{64} << 10;
// What a connection at rest may keep: thousands of them do.
constexpr std::size_t rest_bytes_max = std::size_t{16} << 10;
// Of a reply, the kernel takes so much more than the client has room for.
constexpr int kernel_bytes_max = 128 << 10;
// How long a pipeline of requests is served before others on the executor have their turn.
constexpr auto pipeline_turn = std::chrono::milliseconds(1);

// Whether a handshake has failed on bytes that are no TLS, of which OpenSSL knows some as HTTP.
bool is_plain_text(error_code error) {
  const int reason = ERR_GET_REASON(static_cast<unsigned long>(error.value()));
  return error.category() == asio::error::get_ssl_category() &&
         (reason == SSL_R_HTTP_REQUEST || reason == SSL_R_WRONG_VERSION_NUMBER);
}

// A coroutine without a timer of its own: the server looks at all deadlines now and then. One
// request is handled at a time; further ones wait unread in the buffer or in the kernel, which
// bounds how deep a pipeline gets and keeps replies in order.
class Session final : public HttpSession,
                      public Client,
                      public std::enable_shared_from_this<Session> {
 public:
  using Clock = HttpShared::Clock;

  Session(tcp::socket socket, std::shared_ptr<HttpShared> shared, bool is_spare)
      : socket_(std::move(socket)),
        shared_(std::move(shared)),
        is_spare_(is_spare),
        reader_(limits_.read),
        since_(shared_->now) {
    if (shared_->tls) tls_.emplace(socket_, *shared_->tls);
    ++counters_.connections_open;
    error_code ignored;
    // Replies are small and whole: waiting for more to send would only add delay.
    socket_.set_option(tcp::no_delay(true), ignored);
    socket_.non_blocking(true, ignored);
    ::setsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kernel_bytes_max,
                 sizeof(kernel_bytes_max));
    break_when_silent(socket_.native_handle(), std::chrono::seconds(30));
  }
  ~Session() override {
    leave_ = nullptr;  // Its handler has gone with the coroutine.
    close();
  }

  // Until wake(), which is called for every event: what is waited for is looked at again after it.
  auto woken() {
    return asio::async_initiate<const asio::deferred_t&, void()>(
        [this](auto handler) {
          // Nothing happens any more that could wake it.
          if (is_closed()) return asio::post(socket_.get_executor(), std::move(handler));
          // Assigning to a handler never returns with Boost 1.81.
          asio::any_completion_handler<void()>(std::move(handler)).swap(sleeper_);
        },
        asio::deferred);
  }

  void wake() {
    if (!sleeper_) return;
    asio::any_completion_handler<void()> sleeper;
    sleeper.swap(sleeper_);
    std::move(sleeper)();
  }

  asio::awaitable<void> run() {
    if (tls_) {
      const auto [error] = co_await tls_->async_handshake(asio::ssl::stream_base::server,
                                                          asio::as_tuple(asio::deferred));
      if (error && !is_plain_text(error)) co_return close();
      if (error) {
        tls_.reset();
        if (!is_closed()) fail(bad_request("this port takes TLS only: use https://"));
      }
    }
    if (phase_ == Phase::greeting) phase_ = Phase::reading;
    while (phase_ == Phase::reading) {
      if (!read_request()) {
        flush();  // One write for all that was asked together.
        receive();
        co_await woken();
        turn_began_ = Clock::now();
        continue;
      }
      if (phase_ == Phase::reading) {
        phase_ = Phase::waiting;
        flush_soon();
        const auto until = shared_->now + limits_.write_grace;
        while (phase_ == Phase::waiting) {
          Response response;
          std::optional<Problem> problem;
          try {
            response = co_await dialog_->serve(reader_.request());
          } catch (const Problem& thrown) {
            problem = thrown;
          } catch (const std::exception& error) {
            problem = explain(error);
          }
          const Dialog::Receipt receipt = dialog_->receipt();
          if (problem) response = to_response(*problem, receipt.style);
          // A browser would ask for a password itself, and send it with other sites' requests.
          if (response.status == 401 && !is_browser(reader_.request().headers)) {
            response.add("WWW-Authenticate", "Basic realm=\"kvserver\"");
          }
          // A large reply for which there is no room is thrown away, and made again once there is.
          if (const std::size_t bytes = response.body.size(); is_too_much(bytes)) {
            response = {};
            if (!receipt.has_written && shared_->now <= until) {
              co_await wait_for_room(bytes, until);
              continue;
            }
            const Effect effect = receipt.has_written ? Effect::yes : Effect::no;
            const Problem unread{ProblemCode::overloaded, "too many replies are not read", effect};
            response = to_response(unread, Style::json);
          }
          if (phase_ == Phase::waiting) reply(receipt, std::move(response));
        }
        reader_.next();
      }
      // A pipeline of requests that are answered at once must not keep the node from its peers.
      if (in_.size() != 0 && Clock::now() - turn_began_ > pipeline_turn) {
        co_await asio::post(socket_.get_executor(), asio::deferred);
        turn_began_ = Clock::now();
      }
      if (phase_ == Phase::streaming) co_await send_stream();
      while (!has_room()) {
        flush();
        if (!has_room()) co_await woken();
      }
    }
    for (flush(); sending_; flush()) co_await woken();
    if (phase_ != Phase::closed) co_await end();
  }

  bool is_closed() const override { return phase_ == Phase::closed; }
  std::optional<Clock::time_point> idle_since() const override {
    return is_idle() && !is_spare_ ? std::optional(since_) : std::nullopt;
  }
  bool has_ended() const override { return is_closed() || phase_ == Phase::lingering; }

  void close() override {
    if (is_closed()) return;
    phase_ = Phase::closed;
    sending_ = false;
    stream_.reset();
    count_unsent();
    release();
    --counters_.connections_open;
    error_code ignored;
    socket_.close(ignored);
    if (leave_) leave_();
    wake();
  }

  void check_deadline() override {
    const int periods = is_crowded() ? 1 : limits_.write_periods;
    if (sending_ && sending_pace_.is_slow(shared_->now, sent_, periods)) {
      ++counters_.connections_slow;
      return close();
    }
    const auto age = shared_->now - since_;
    const bool is_draining = shared_->service.draining();
    switch (phase_) {
      case Phase::greeting:
        if (age <= (is_draining ? limits_.sweep : limits_.head_deadline)) return;
        ++counters_.connections_slow;
        return close();
      case Phase::reading:
        return check_request(age, is_draining);
      case Phase::waiting:  // The service answers every request by its own deadline.
        if (is_starved_) wake();
        return;
      case Phase::streaming:
        if (is_starved_) return wake();
        if (!sending_ && age > limits_.heartbeat) beat();
        return;
      case Phase::lingering:
        if (age > limits_.linger_pause || shared_->now - ended_ > limits_.linger) close();
        return;
      case Phase::ending:
      case Phase::closed:
        return;
    }
  }

  bool on_leaving(std::function<void()> leave) override {
    const bool is_there = phase_ == Phase::waiting;
    leave_ = is_there ? std::move(leave) : nullptr;
    if (leave_) receive();
    return is_there;
  }

 private:
  enum class Phase : std::uint8_t {
    greeting,   // TLS is being agreed on.
    reading,    // A request, or waiting for its first byte.
    waiting,    // The service has the request.
    streaming,  // A reply's body is sent as it comes to be.
    ending,     // The last reply is being written.
    lingering,  // All is said; what still comes is thrown away.
    closed,
  };

  // --- the request ---

  // Takes what has come. False: more is needed.
  bool read_request() {
    if (in_.size() == 0) return false;
    const bool is_new = !reader_.has_head();
    const std::size_t before = is_new ? 0 : body_bytes();
    in_.consume(reader_.read({static_cast<const char*>(in_.data().data()), in_.size()}));
    is_head_ = reader_.has_head() && reader_.request().method == Method::head;
    is_http_1_0_ = reader_.has_head() && reader_.is_http_1_0();
    if (reader_.problem()) return fail(*reader_.problem());
    if (!reader_.has_head()) return false;
    if (is_spare_ && !shared_->service.is_health_check(reader_.request().target)) {
      return refuse();
    }
    reader_.request().is_encrypted = tls_.has_value();
    keeps_alive_ = reader_.keeps_alive() && !is_spare_;
    charged_ += body_bytes() - before;
    counters_.body_bytes_inflight += body_bytes() - before;
    // Small ones pass: a few clients with large ones must not keep all others from writing.
    if (charged_ > rest_bytes_max &&
        counters_.body_bytes_inflight > limits_.inflight_body_bytes_max) {
      return fail({ProblemCode::overloaded, "too many request bodies are in flight"});
    }
    if (reader_.is_complete()) return true;
    if (is_new) {
      body_pace_.begin(shared_->now, 0);
      if (reader_.expects_continue() && !is_http_1_0_) out_ += "HTTP/1.1 100 Continue\r\n\r\n";
    }
    return false;
  }

  std::size_t body_bytes() { return reader_.request().body.size(); }

  void check_request(raft::Duration age, bool is_draining) {
    if (is_spare_) {
      if (age <= limits_.spare_deadline) return;
      refuse();
    } else if (is_idle()) {
      // A client that is just about to ask again still gets that reply, and then the end.
      if (age <= (is_draining ? limits_.sweep : limits_.idle)) return;
      ++counters_.connections_idle;
      phase_ = Phase::ending;
    } else if (reader_.has_head() ? body_pace_.is_slow(shared_->now, body_bytes())
                                  : !sending_ && age > limits_.head_deadline) {
      ++counters_.connections_slow;
      fail({ProblemCode::request_timeout, "the request arrives too slowly"});
    }
    if (phase_ == Phase::ending) wake();
  }

  // The request cannot be answered by the service, and where the next one begins is not known.
  bool fail(const Problem& problem) {
    const Response response = to_response(problem, Style::json);
    counters_.count(RouteClass::other, response.status);
    append(response, false, shared_->service.position());
    release();
    reader_.next();  // Frees the body: it is counted no more.
    phase_ = Phase::ending;
    return true;
  }

  bool refuse() {
    ++counters_.connections_refused;
    return fail({ProblemCode::overloaded, "too many connections"});
  }

  // --- the reply ---

  asio::awaitable<void> wait_for_room(std::size_t bytes, Clock::time_point until) {
    is_starved_ = true;
    while (phase_ == Phase::waiting && is_too_much(bytes) && shared_->now <= until) {
      co_await woken();
    }
    is_starved_ = false;
  }

  bool is_too_much(std::size_t bytes) const {
    return bytes > rest_bytes_max &&
           counters_.reply_bytes_unsent + bytes > limits_.all_reply_bytes_max;
  }

  Problem explain(const std::exception& error) const {
    if (auto problem = dialog_->explain(error)) return *std::move(problem);
    shared_->log(raft::LogLevel::error, std::string("a request failed: ") + error.what());
    return {ProblemCode::internal, "unexpected error", Effect::unknown};
  }

  void reply(const Dialog::Receipt& receipt, Response response) {
    const bool ends_with_connection = response.stream != nullptr && is_http_1_0_;
    keeps_alive_ =
        keeps_alive_ && !response.close && !ends_with_connection && !shared_->service.draining();
    counters_.count(receipt.group, response.status);
    append(response, keeps_alive_, receipt.position);
    release();
    since_ = shared_->now;
    stream_ = std::move(response.stream);
    phase_ = stream_ ? Phase::streaming : keeps_alive_ ? Phase::reading : Phase::ending;
  }

  void append(const Response& response, bool keep_alive, const RaftFields& position) {
    Envelope envelope;
    envelope.position = position;
    envelope.request_id = shared_->next_request_id++;
    envelope.common_fields = shared_->common_fields;
    const bool is_sent_now =
        !is_head_ && !tls_ && !sending_ && response.body.size() > rest_bytes_max;
    envelope.head_only = is_head_ || is_sent_now;
    envelope.http_1_0 = is_http_1_0_;
    if (keep_alive) envelope.keep_alive = std::chrono::floor<std::chrono::seconds>(limits_.idle);
    if (out_.empty()) out_.swap(shared_->spare_bytes);
    append_response(out_, response, envelope);
    if (is_sent_now) send_with(response.body);
  }

  // Sends `out_` and a large body in one call, and copies only what the kernel does not take. After
  // an error that is all of it, and flush() meets the error again.
  void send_with(std::string_view body) {
    const std::array buffers{asio::buffer(std::as_const(out_)), asio::buffer(body)};
    error_code ignored;
    const std::size_t bytes = socket_.write_some(buffers, ignored);
    counters_.bytes_sent += bytes;
    const std::size_t of_out = std::min(bytes, out_.size());
    out_.erase(0, of_out).append(body.substr(bytes - of_out));
  }

  // One part a turn, and only what the client has room for: a client that catches up must not keep
  // the node from its peers.
  asio::awaitable<void> send_stream() {
    stream_->start([weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->wake();
    });
    while (phase_ == Phase::streaming) {
      const bool has_more = !sending_ && read_stream();
      flush();
      if (has_more && !sending_) {
        co_await asio::post(socket_.get_executor(), asio::deferred);
      } else if (phase_ == Phase::streaming) {
        receive();  // Only to notice that the client is gone.
        co_await woken();
      }
    }
    is_starved_ = false;
  }

  bool read_stream() {
    is_starved_ = counters_.reply_bytes_unsent >= limits_.all_reply_bytes_max;
    if (is_starved_) return false;
    std::string part;
    const BodyStream::More more = stream_->read(part, stream_part_bytes);
    if (!part.empty()) append_to_stream(part);
    if (more == BodyStream::More::never) end_stream();
    if (more == BodyStream::More::broken) close();
    return more == BodyStream::More::now;
  }

  void append_to_stream(std::string_view part) {
    append_part(out_, part, is_http_1_0_);
    since_ = shared_->now;
  }

  void beat() {
    std::string part;
    stream_->beat(part);
    if (part.empty()) return;
    append_to_stream(part);
    flush();
  }

  void end_stream() {
    append_end(out_, is_http_1_0_);
    stream_.reset();
    phase_ = keeps_alive_ && !shared_->service.draining() ? Phase::reading : Phase::ending;
    since_ = shared_->now;
  }

  // Closing with unread bytes in the kernel resets the connection, and the client may lose the
  // reply that it was just sent. So: say that nothing more comes, and wait for the other side.
  asio::awaitable<void> end() {
    phase_ = Phase::lingering;
    since_ = ended_ = shared_->now;
    if (tls_) co_await tls_->async_shutdown(asio::as_tuple(asio::deferred));
    error_code error;
    socket_.shutdown(tcp::socket::shutdown_send, error);
    if (error) close();
    while (phase_ == Phase::lingering) {
      in_.consume(in_.size());
      receive();
      co_await woken();
    }
  }

  void lose(error_code error) {
    shared_->log(raft::LogLevel::debug,
                 "a client has gone, perhaps before its last reply: " + error.message());
    close();
  }

  // --- bytes ---

  // While a reply is under way a client may ask for so much in advance, and the rest stays unread.
  void receive() {
    if (receiving_ || is_closed()) return;
    if (phase_ != Phase::reading && in_.size() >= read_bytes) return;
    receiving_ = true;
    if (input_error_) {  // The kernel tells it once.
      return asio::post(socket_.get_executor(),
                        [self = shared_from_this()] { self->received(self->input_error_, {}); });
    }
    const auto buffer = in_.prepare(reader_.has_head() ? body_read_bytes : read_bytes);
    auto done = [self = shared_from_this(), buffer](error_code error, std::size_t bytes) {
      self->received(error, {static_cast<const char*>(buffer.data()), bytes});
    };
    // Behind the farewell of TLS there is nothing left to understand.
    const bool is_encrypted = tls_ && phase_ != Phase::lingering;
    if (is_encrypted) return tls_->async_read_some(buffer, std::move(done));
    socket_.async_read_some(buffer, std::move(done));
  }

  void received(error_code error, std::string_view bytes) {
    receiving_ = false;
    if (is_closed()) return;
    if (error && phase_ == Phase::waiting && !leave_) {
      input_error_ = error;  // The request is still answered.
      return;
    }
    // A client that closes its sending side has asked for nothing more. Part of a request is no
    // request, and a client that does so while it watches or polls counts as disconnected. What was
    // answered before is still sent.
    const bool is_end = error == asio::error::eof || error == asio::ssl::error::stream_truncated;
    if (is_end && stream_ && !stream_->is_endless()) {
      input_error_ = error;
      return;
    }
    if (error && (!is_end || !sending_)) return lose(error);
    if (error) {
      if (stream_) end_stream();
      phase_ = Phase::ending;
      if (leave_) leave_();
    }
    if (is_idle() || phase_ == Phase::lingering) since_ = shared_->now;
    // All that came before may have been taken meanwhile: then the buffer begins anew, and these
    // bytes stand further behind.
    if (!bytes.empty()) {
      std::memmove(in_.prepare(bytes.size()).data(), bytes.data(), bytes.size());
    }
    in_.commit(bytes.size());
    counters_.bytes_received += bytes.size();
    if (leave_ && phase_ == Phase::waiting) receive();
    wake();
  }

  void flush() {
    if (sending_ || is_closed()) return;
    std::swap(sending_bytes_, out_);
    sent_ = 0;
    // Nearly always the kernel takes it all at once, without a turn through the event loop. TLS
    // must not meet a socket that takes only a part.
    while (!tls_ && sent_ < sending_bytes_.size()) {
      error_code error;
      const std::size_t bytes = socket_.write_some(asio::buffer(sending_bytes_) + sent_, error);
      if (error == asio::error::would_block || error == asio::error::try_again) break;
      if (error) return lose(error);
      counters_.bytes_sent += bytes;
      sent_ += bytes;
    }
    if (sent_ == sending_bytes_.size()) return all_sent();
    count_unsent();
    sending_ = true;
    sending_pace_.begin(shared_->now, sent_);
    send_rest();
  }

  // Replies to requests that came together leave together, unless the next one takes long.
  void flush_soon() {
    if (out_.empty() || std::exchange(will_flush_, true)) return;
    asio::post(socket_.get_executor(), [self = shared_from_this()] {
      self->will_flush_ = false;
      self->flush();
    });
  }

  void send_rest() {
    const auto rest = asio::buffer(sending_bytes_) + sent_;
    auto done = [self = shared_from_this()](error_code error, std::size_t bytes) {
      self->sent(error, bytes);
    };
    if (tls_) return tls_->async_write_some(rest, std::move(done));
    socket_.async_write_some(rest, std::move(done));
  }

  void sent(error_code error, std::size_t bytes) {
    if (is_closed()) return;
    if (error) return lose(error);
    counters_.bytes_sent += bytes;
    sent_ += bytes;
    count_unsent();
    if (sent_ < sending_bytes_.size()) return send_rest();
    sending_ = false;
    all_sent();
    // The time that the client took to read is not held against its next request.
    since_ = shared_->now;
    flush();
    wake();
  }

  void all_sent() {
    sending_bytes_.clear();
    sent_ = 0;
    count_unsent();
    // The next reply of any connection takes the same memory: it is in the processor's cache.
    if (sending_bytes_.capacity() <= rest_bytes_max) sending_bytes_.swap(shared_->spare_bytes);
    std::string().swap(sending_bytes_);
  }

  // Tells the others how much this client has not taken yet.
  void count_unsent() {
    const std::size_t unsent = is_closed() ? 0 : out_.size() + sending_bytes_.size() - sent_;
    counters_.reply_bytes_unsent += unsent - std::exchange(unsent_, unsent);
  }

  void release() {
    counters_.body_bytes_inflight -= std::exchange(charged_, 0);
    if (in_.size() == 0 && in_.capacity() > rest_bytes_max && !receiving_) in_.shrink_to_fit();
  }

  bool is_crowded() const { return counters_.reply_bytes_unsent > limits_.all_reply_bytes_max / 2; }

  bool has_room() const {
    // Where clients together leave too much unread, each may leave only a little.
    const std::size_t bytes_max = is_crowded() ? rest_bytes_max : limits_.reply_bytes_max;
    return is_closed() || out_.size() + sending_bytes_.size() - sent_ <= bytes_max;
  }

  // Nothing asked, nothing owed.
  bool is_idle() const {
    const bool is_open = phase_ == Phase::greeting || phase_ == Phase::reading;
    return is_open && !reader_.has_head() && in_.size() == 0 && out_.empty() && !sending_;
  }

  tcp::socket socket_;
  const std::shared_ptr<HttpShared> shared_;
  const HttpLimits& limits_ = shared_->limits;
  HttpCounters& counters_ = shared_->counters;
  const bool is_spare_;
  Phase phase_ = Phase::greeting;
  std::optional<asio::ssl::stream<tcp::socket&>> tls_;  // Absent: plain HTTP.
  asio::any_completion_handler<void()> sleeper_;        // The coroutine, while it waits.

  boost::beast::flat_buffer in_;  // Bytes that no request has taken yet.
  bool receiving_ = false;
  error_code input_error_;  // Nothing more comes. Told once the request under way is answered.

  // Replies that wait for their turn, and those that are being written. These stay where they are
  // while a write is under way; their first `sent_` bytes are gone.
  std::string out_;
  std::string sending_bytes_;
  std::size_t sent_ = 0;
  std::size_t unsent_ = 0;  // Its part of HttpCounters::reply_bytes_unsent.
  bool sending_ = false;
  bool will_flush_ = false;

  // The request under way.
  RequestReader reader_;
  const std::unique_ptr<Dialog> dialog_ = shared_->service.connect(*this);
  bool is_head_ = false;
  bool is_http_1_0_ = false;
  bool keeps_alive_ = true;      // After its reply.
  std::size_t charged_ = 0;      // Its part of HttpCounters::body_bytes_inflight.
  std::function<void()> leave_;  // Tells a handler that waits for long that the client has gone.
  std::shared_ptr<BodyStream> stream_;
  bool is_starved_ = false;  // Others have taken all that may be unsent.

  // When the present head, rest or pause began, or a stream last had something.
  Clock::time_point since_;
  Clock::time_point ended_;  // When lingering began.
  Clock::time_point turn_began_;
  Pace body_pace_{limits_.bytes_per_second_min, limits_.body_grace};
  // Of the writing that the kernel did not take at once.
  Pace sending_pace_{limits_.bytes_per_second_min, limits_.write_grace};
};

}  // namespace

std::shared_ptr<HttpSession> serve_client(tcp::socket socket, std::shared_ptr<HttpShared> shared,
                                          bool is_spare) {
  const auto executor = socket.get_executor();
  const auto session = std::make_shared<Session>(std::move(socket), std::move(shared), is_spare);
  asio::co_spawn(
      executor, [session] { return session->run(); }, asio::detached);
  return session;
}

}  // namespace kv
