#include "kvserver/http/session.hpp"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <string_view>
#include <utility>

#include "kvserver/http/client_socket.hpp"
#include "kvserver/http/exchange.hpp"
#include "kvserver/http/pace.hpp"
#include "kvserver/http/pipeline.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;

// While replies are under way a client may ask for so much in advance, and the rest stays unread.
constexpr std::size_t advance_bytes_max = std::size_t{8} << 10;
// A body that is incomplete after so many bytes counts as an upload.
constexpr std::size_t upload_bytes_min = std::size_t{4} << 10;

// A state machine without a timer of its own: its loop looks at all deadlines now and then. One run
// of requests is served at a time; further ones wait unread in the buffer or in the kernel.
class Session final : public HttpSession,
                      public ClientSocket::Owner,
                      public Pipeline::Receiver,
                      public std::enable_shared_from_this<Session> {
 public:
  using Clock = HttpShared::Clock;

  Session(tcp::socket socket, std::shared_ptr<HttpShared> shared, bool is_spare)
      : shared_(std::move(shared)),
        is_spare_(is_spare),
        executor_(socket.get_executor()),
        socket_(std::move(socket), *shared_),
        since_(opened_) {}

  void start() {
    pipeline_ = std::make_shared<Pipeline>(*shared_, run_, weak_from_this(), socket_.peer());
    tell(&Pipeline::start);
    socket_.start(weak_from_this());
    advance();
  }

  void advance() override {
    if (socket_.is_closed()) return close();
    if (phase_ == Phase::greeting && !socket_.is_greeting()) {
      phase_ = Phase::reading;
      if (socket_.lacks_tls()) fail(bad_request("this port takes TLS only: use https://"));
    }
    socket_.flush();
    if (phase_ == Phase::reading && has_room()) read_run();
    if (phase_ == Phase::waiting || phase_ == Phase::streaming) attend_to_pipeline();
    settle();
  }

  void take_replies(std::size_t count, bool is_paused) override {
    while (phase_ == Phase::waiting && replied_ < count) reply(*(*run_)[replied_++]);
    must_resume_ = is_paused;
    if (phase_ == Phase::streaming) return advance();
    proceed();
  }

  void take_part(const std::string& part, BodyStream::More more) override {
    if (phase_ != Phase::streaming) return;
    const Exchange& exchange = *(*run_)[replied_ - 1];
    if (!part.empty()) append_part(socket_.output(), part, exchange.is_http_1_0);
    if (!part.empty() || more == BodyStream::More::never) since_ = Clock::now();
    if (more == BodyStream::More::broken) return close();
    must_resume_ = true;
    if (more == BodyStream::More::later) return advance();
    if (more == BodyStream::More::never) {
      append_end(socket_.output(), exchange.is_http_1_0);
      phase_ = exchange.keeps_alive && !shared_->is_draining ? Phase::waiting : Phase::ending;
    }
    proceed();
  }

  void check_deadline() override {
    if (socket_.is_reader_slow(is_crowded(limits_, counters_) ? 1 : limits_.write_periods)) {
      ++counters_.connections_slow;
      return close();
    }
    const auto age = shared_->now - since();
    switch (phase_) {
      case Phase::greeting:
        if (age <= limits_.head_deadline && !is_drained()) return;
        ++counters_.connections_slow;
        return close();
      case Phase::reading:
        return check_request(age);
      case Phase::streaming:
        if (!socket_.is_sending() && age > limits_.heartbeat) tell(&Pipeline::beat);
        return;
      case Phase::lingering:
        if (age > limits_.linger_pause || shared_->now - ended_ > limits_.linger) close();
        return;
      case Phase::waiting:  // The service answers every request by its own deadline.
      case Phase::ending:
      case Phase::closed:
        return;
    }
  }

  void close() override {
    if (is_closed()) return;
    phase_ = Phase::closed;
    socket_.close();
    close_pipeline();
    unended_.set(0);
    unauthorized_.set(0);
    regular_.set(0);
    open_.set(0);
  }

  bool is_closed() const override { return phase_ == Phase::closed; }
  std::optional<Clock::time_point> idle_since() const override {
    return is_idle() && !is_spare_ ? std::optional(since()) : std::nullopt;
  }
  std::optional<Clock::time_point> unauthorized_since() const override {
    return unauthorized_.amount() != 0 ? std::optional(opened_) : std::nullopt;
  }

 private:
  enum class Phase : std::uint8_t {
    greeting,   // TLS is being agreed on.
    reading,    // A request, or waiting for its first byte.
    waiting,    // The pipeline has the run.
    streaming,  // A reply's body is sent as it comes to be.
    ending,     // The last reply is being written.
    lingering,  // All is said; what still comes is thrown away.
    closed,
  };

  // Starts the operations that the phase needs, each of which ends in advance().
  void settle() {
    socket_.flush();
    if (phase_ == Phase::ending) {
      close_pipeline();
      if (!socket_.is_sending()) linger();
    }
    if (phase_ == Phase::lingering) {
      if (!socket_.input().empty()) since_ = Clock::now();
      socket_.consume(socket_.input().size());
      if (socket_.input_error() && !socket_.is_sending()) socket_.close();
    }
    if (socket_.is_closed()) return close();
    if (phase_ != Phase::ending && socket_.input().size() < advance_bytes_max) receive();
    is_resting_ = is_idle();
  }

  // Without I/O threads, many large uploads are long work for the service's thread. So are those
  // that were rejected, or whose bodies are dropped.
  void receive() {
    const bool is_body = phase_ == Phase::reading && has_head();
    const bool is_upload =
        is_body && (dropped_bytes() >= upload_bytes_min ||
                    (body_bytes() >= upload_bytes_min && socket_.are_uploads_many()));
    const bool is_bulk = is_upload || phase_ == Phase::lingering;
    if (!is_bulk || executor_ != shared_->setup->executor) return socket_.receive(is_body);
    if (std::exchange(is_receive_scheduled_, true)) return;
    shared_->setup->service.schedule([weak = weak_from_this(), is_body] {
      const auto self = weak.lock();
      if (!self) return;
      self->is_receive_scheduled_ = false;
      self->socket_.receive(is_body);
    });
  }

  // --- requests ---

  // Submits the requests that have arrived completely, or asks for more input.
  void read_run() {
    if (is_resting_ && ends_rest(socket_.input())) since_ = Clock::now();
    const std::size_t held = socket_.input().size();
    while (read_request()) {
      if (!run_->empty()) next_->pipelined.set(1);
      const Pipelining pipelining = pipelining_of(*next_);
      next_->is_write = pipelining == Pipelining::write;
      run_->push_back(std::move(next_));
      if (!run_->back()->keeps_alive || pipelining == Pipelining::waits ||
          run_->size() >= limits_.run_requests_max ||
          held - socket_.input().size() >= limits_.run_bytes_max ||
          counters_.requests_pipelined >= limits_.all_pipelined_max) {
        break;
      }
    }
    if (!run_->empty()) return submit();
    // Part of a request is no request. What was answered before is still sent, and so is the
    // closing alert of TLS.
    if (socket_.is_at_end() && (socket_.is_sending() || socket_.is_encrypted())) {
      phase_ = Phase::ending;
    } else if (socket_.input_error()) {
      socket_.lose(socket_.input_error().message());
    } else {
      if (has_head() && !std::exchange(awaits_body_, true)) await_body();
      socket_.forget_arrivals();
      receive();
    }
  }

  // Blank lines keep a connection open, but must not hold up a server that stops.
  bool ends_rest(std::string_view input) const {
    return shared_->is_draining ? input.find_first_not_of("\r\n") != input.npos : !input.empty();
  }

  // Most requests come alone, and then it does not matter.
  Pipelining pipelining_of(Exchange& exchange) const {
    if (exchange.problem || (run_->empty() && socket_.input().empty())) return Pipelining::in_order;
    return service_.pipelining_of(exchange.reader.request());
  }

  // Takes what has come into `next_`. False: more is needed.
  bool read_request() {
    if (socket_.input().empty()) return false;
    RequestReader& reader = next().reader;
    const bool had_head = reader.has_head();
    socket_.consume(reader.read(socket_.input()));
    next_->is_head = reader.has_head() && reader.request().method == Method::head;
    next_->is_http_1_0 = reader.has_head() && reader.is_http_1_0();
    if (reader.problem()) return reject(*reader.problem());
    if (!reader.has_head()) return false;
    if (is_spare_ && !service_.is_health_check(reader.request().target)) return reject(refusal());
    if (!had_head) screen(reader);
    next_->body_bytes.set(body_bytes());
    if (!has_room_for_body(limits_, counters_, body_bytes())) {
      return reject({ProblemCode::overloaded, "too many request bodies are in flight"});
    }
    if (!reader.is_complete()) return false;
    reader.request().is_encrypted = socket_.is_encrypted();
    reader.request().arrived = socket_.received_at();
    next_->keeps_alive = reader.keeps_alive() && !is_spare_;
    return true;
  }

  // Keeps a client without a token from holding what others need. Most reads skip the question.
  void screen(RequestReader& reader) {
    if (unauthorized_.amount() == 0 && reader.is_complete() && body_bytes() == 0) return;
    const Screening screening = service_.screen(reader.request());
    if (screening.is_authorized) unauthorized_.set(0);
    if (!screening.needs_body) reader.drop_body();
  }

  // All earlier requests are answered by now, so an interim reply stands in its place.
  void await_body() {
    body_pace_.begin(Clock::now(), 0);
    if (next_->reader.expects_continue() && !next_->is_http_1_0) {
      socket_.output() += "HTTP/1.1 100 Continue\r\n\r\n";
    }
  }

  void submit() {
    phase_ = Phase::waiting;
    replied_ = 0;
    awaits_body_ = false;
    tell(&Pipeline::submit);
  }

  void check_request(raft::Duration age) {
    if (is_spare_) {
      if (age <= limits_.spare_deadline) return;
      fail(refusal());
    } else if (is_idle()) {
      if (age <= limits_.idle && !is_drained()) return;
      ++counters_.connections_idle;
      phase_ = Phase::ending;
    } else if (awaits_body_ ? body_pace_.is_slow(shared_->now, body_bytes() + dropped_bytes())
                            : !socket_.is_sending() && age > limits_.head_deadline) {
      ++counters_.connections_slow;
      fail({ProblemCode::request_timeout, "the request arrives too slowly"});
    } else {
      return;
    }
    settle();
  }

  // Completes `next_` as an error after which the connection ends: where the next request begins is
  // not known.
  bool reject(Problem problem) {
    next().problem = std::move(problem);
    next_->reader.next();  // Frees the body.
    next_->body_bytes.set(0);
    return true;
  }

  void fail(Problem problem) {
    reject(std::move(problem));
    run_->push_back(std::move(next_));
    submit();
  }

  Problem refusal() {
    ++counters_.connections_refused;
    return {ProblemCode::overloaded, "too many connections"};
  }

  Exchange& next() {
    if (!next_) next_ = std::make_unique<Exchange>(limits_.read, counters_);
    return *next_;
  }
  bool has_head() const { return next_ && next_->reader.has_head(); }
  std::size_t body_bytes() const { return next_->reader.request().body.size(); }
  std::size_t dropped_bytes() const { return next_->reader.request().dropped_bytes; }

  // --- replies ---

  void reply(Exchange& exchange) {
    using Outcome = Exchange::Outcome;
    since_ = Clock::now();
    if (exchange.outcome == Outcome::abandoned) {
      phase_ = Phase::ending;
      return;
    }
    Response response = std::exchange(exchange.response, {});
    const bool is_large = !exchange.is_head && response.body.size() > small_bytes_max;
    Envelope envelope;
    envelope.position = exchange.position;
    envelope.request_id = shared_->next_request_id++;
    envelope.common_fields = shared_->common_fields;
    envelope.head_only = exchange.is_head || is_large;
    envelope.http_1_0 = exchange.is_http_1_0;
    envelope.has_stream = exchange.outcome != Outcome::reply;
    if (exchange.keeps_alive) {
      envelope.keep_alive = std::chrono::floor<std::chrono::seconds>(limits_.idle);
    }
    append_response(socket_.output(), response, envelope);
    if (is_large) socket_.append_body(std::move(response.body), std::move(response.charge));
    exchange.release();
    if (envelope.has_stream) {
      phase_ = Phase::streaming;
    } else if (!exchange.keeps_alive) {
      phase_ = Phase::ending;
    }
  }

  // Further work waits for the next turn: one client must not keep the thread from all others.
  void proceed() {
    if (phase_ == Phase::waiting && replied_ == run_->size()) end_run();
    settle();
    const bool has_input = !socket_.input().empty() || socket_.input_error() || has_head();
    if (!must_resume_ && !(phase_ == Phase::reading && has_input)) return;
    asio::post(executor_, [self = shared_from_this()] { self->advance(); });
  }

  void end_run() {
    if (!next_) {
      next_ = std::move(run_->front());
      next_->clear();
    }
    run_->clear();
    must_resume_ = false;
    phase_ = Phase::reading;
  }

  // A client that closes its sending side still gets its replies, but counts as disconnected if it
  // watches or polls.
  void attend_to_pipeline() {
    if (socket_.input_error() && phase_ == Phase::streaming) {
      if (!socket_.is_at_end()) return socket_.lose(socket_.input_error().message());
      if ((*run_)[replied_ - 1]->outcome == Exchange::Outcome::endless_stream) {
        phase_ = Phase::ending;
        return;
      }
    }
    if (socket_.input_error() && !std::exchange(has_left_, true)) tell(&Pipeline::leave);
    const bool is_ready = phase_ == Phase::streaming ? !socket_.is_sending() : has_room();
    if (is_ready && std::exchange(must_resume_, false)) tell(&Pipeline::resume);
  }

  bool has_room() const {
    return !socket_.is_closed() && socket_.unsent() <= unsent_bytes_max(limits_, counters_);
  }

  // Without I/O threads the pipeline may deliver within this call.
  void tell(void (Pipeline::*event)()) {
    if (!pipeline_) return;
    shared_->to_service->send([pipeline = pipeline_, event] { ((*pipeline).*event)(); });
  }

  // --- the end ---

  void close_pipeline() {
    if (!pipeline_) return;
    run_.reset();
    next_.reset();
    shared_->to_service->send([pipeline = std::move(pipeline_)] { pipeline->close(); });
  }

  // Closing with unread bytes in the kernel resets the connection, and the client may lose the
  // reply that it was just sent. So: say that nothing more comes, and wait for the other side.
  void linger() {
    if (socket_.is_closed()) return;
    phase_ = Phase::lingering;
    since_ = ended_ = Clock::now();
    unended_.set(0);
    socket_.shut_down();
  }

  // Nothing asked, nothing owed.
  bool is_idle() const {
    const bool is_open = phase_ == Phase::greeting || phase_ == Phase::reading;
    return is_open && !has_head() && socket_.input().empty() && socket_.unsent() == 0;
  }

  // A server that stops waits a whole interval between two sweeps, so that a client that is about
  // to ask again still gets that reply, and then the end.
  bool is_drained() const { return shared_->is_draining && since() < shared_->previous_now; }

  // The time that the client took to read is not held against its next request.
  Clock::time_point since() const { return std::max(since_, socket_.drained_at()); }

  const std::shared_ptr<HttpShared> shared_;
  const Responder& service_ = shared_->setup->service;
  const HttpLimits& limits_ = shared_->setup->limits;
  HttpCounters& counters_ = shared_->setup->counters;
  const bool is_spare_;
  const Clock::time_point opened_ = Clock::now();
  Charge open_{counters_.connections_open, 1};
  Charge regular_{counters_.connections_regular, is_spare_ ? 0U : 1U};
  Charge unauthorized_{counters_.connections_unauthorized,
                       !is_spare_ && service_.has_tokens() ? 1U : 0U};
  Charge unended_{counters_.connections_unended, 1};
  const asio::any_io_executor executor_;
  ClientSocket socket_;
  Phase phase_ = Phase::greeting;

  // The request that is being read; null or cleared before its first byte.
  std::unique_ptr<Exchange> next_;
  bool awaits_body_ = false;
  bool is_receive_scheduled_ = false;
  Pace body_pace_{limits_.bytes_per_second_min, limits_.body_grace};

  // Both are null once the connection ends. The pipeline is only ever named in messages to it.
  std::shared_ptr<Run> run_ = std::make_shared<Run>();
  std::shared_ptr<Pipeline> pipeline_;
  std::size_t replied_ = 0;   // So many exchanges of the run are back.
  bool must_resume_ = false;  // The pipeline waits until the client has room.
  bool has_left_ = false;     // The pipeline has heard that no more input comes.

  // When the present head, rest or pause began, or a stream last had something.
  Clock::time_point since_;
  bool is_resting_ = true;   // As of the last event.
  Clock::time_point ended_;  // When lingering began.
};

}  // namespace

std::shared_ptr<HttpSession> serve_client(tcp::socket socket, std::shared_ptr<HttpShared> shared,
                                          bool is_spare) {
  const auto session = std::make_shared<Session>(std::move(socket), std::move(shared), is_spare);
  session->start();
  return session;
}

}  // namespace kv
