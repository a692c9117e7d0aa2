#include "transport/tcp/connection.hpp"

#include <boost/asio/buffer.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/post.hpp>
#include <boost/system/error_code.hpp>
#include <chrono>
#include <utility>

#include <libraft/settings.hpp>
#include "transport/tcp/socket_options.hpp"

namespace raft::net {

using Tcp = boost::asio::ip::tcp;
using boost::system::error_code;
using wire::Closed;
using wire::Ending;

namespace {

// A connection without a hello gets no larger buffer, for there may be many of them.
constexpr std::size_t input_bytes_before_hello = 64;
constexpr std::size_t input_bytes_before_certificate = std::size_t{4} << 10;
constexpr std::size_t input_bytes = std::size_t{64} << 10;

std::string remote_address(const Tcp::socket& socket) {
  error_code error;
  const Tcp::endpoint endpoint = socket.remote_endpoint(error);
  return error ? "unknown" : to_string(Address{endpoint.address().to_string(), endpoint.port()});
}

}  // namespace

wire::Opened Connection::opened(Environment& environment, Tcp::socket socket, Side side) {
  return [&environment, socket = std::move(socket), side](const Hello& own, Owner& owner) mutable {
    const auto connection =
        std::make_shared<Connection>(environment, std::move(socket), side, own, owner);
    connection->begin();
    return connection;
  };
}

Connection::Connection(Environment& environment, Tcp::socket socket, Side side, const Hello& own,
                       Owner& owner)
    : wire::Connection(side, own, environment.rules().limits, remote_address(socket), owner),
      environment_(environment),
      socket_(std::move(socket)),
      tls_(environment.tls() ? environment.tls()->begin(side) : nullptr),
      input_(tls_ ? input_bytes_before_certificate : input_bytes_before_hello),
      limit_(environment.executor()),
      watch_(environment.executor()) {
  prepare_stream(socket_, environment.rules().idle_timeout);
}

void Connection::begin() {
  limit_life(environment_.rules().handshake_timeout, "no handshake in time");
  if (tls_) environment_.add_encrypted(shared());
  flush();
  read();
}

std::shared_ptr<Connection> Connection::shared() {
  return std::static_pointer_cast<Connection>(shared_from_this());
}

void Connection::read() {
  // Here, for a read that is under way when the handshake ends still uses the small buffer.
  if (was_established_) {
    input_.resize(input_bytes);
  }
  socket_.async_read_some(boost::asio::buffer(input_),
                          [self = shared()](const error_code& error, std::size_t count) {
                            if (self->owner_ == nullptr) {
                              return;
                            }
                            if (error) {
                              return self->end(Ending{{}, self->describe(error)});
                            }
                            self->handle_received(count);
                          });
}

void Connection::handle_received(std::size_t count) {
  environment_.traffic().bytes_received += count;
  was_active_ = true;
  // After a refusal, further input is ignored.
  if (!refusal_) {
    const BytesView bytes(input_.data(), count);
    if (tls_) {
      take_encrypted(bytes);
    } else {
      machine_.received(bytes);
      pass_events_on();
    }
  }
  if (owner_ != nullptr) {
    read();
  }
}

void Connection::take_encrypted(BytesView bytes) {
  plain_.clear();
  const Result<void> decrypted = tls_->decrypt(bytes, plain_);
  const bool had_hello = machine_.peer().has_value();
  machine_.received(plain_);
  if (!had_hello && machine_.peer()) {
    end_unless_trusted();  // The CAs may have changed during the handshake.
    if (owner_ != nullptr) check_name(*machine_.peer());
  }
  pass_events_on();
  if (owner_ == nullptr || refusal_) return;
  if (!decrypted) {
    const auto cause = was_established_ ? Closed::Cause::bad_frame : Closed::Cause::untrusted;
    return machine_closed({cause, {}, decrypted.error().detail});
  }
  // These bytes may have ended the handshake of TLS: then the hello can be sent.
  if (!was_established_ || tls_->has_output()) flush();
}

void Connection::end_unless_trusted() {
  if (owner_ == nullptr || environment_.tls()->still_trust(*tls_)) return;
  end(Ending{{}, "the CA of its certificate is no longer in this node's CA file"});
}

bool Connection::has_name_of(NodeId node) const {
  const std::string name = tls_->peer_name();
  return environment_.tls()->accept_name(name) || environment_.known_names().knows(node, name);
}

// The owner never hears of a hello that is refused here.
void Connection::check_name(const Hello& hello) {
  environment_.known_names().meet(hello, tls_->peer_name());
  if (machine_.is_closed()) return;
  if (has_name_of(hello.node)) return environment_.warn_unless_listed(tls_->peer_name());
  machine_.take_events();
  machine_.refuse({Refusal::wrong_node,
                   {},
                   {},
                   "the certificate of node " + to_string(hello.node) + " is for '" +
                       tls_->peer_name() +
                       "'; if that is a node of this cluster, list all nodes' names in the setting "
                       "tls-peer-names (TlsFiles::peer_names) on each node"});
}

void Connection::handshake_ended() {
  was_established_ = true;
  lift_limit();
  watch_frames();
}

template <class AnyMessage>
void Connection::queue(GroupId group, const AnyMessage& message) {
  if (owner_ == nullptr || !is_established()) {
    return;
  }
  was_active_ = true;
  if (!machine_.send(group, message)) {
    // The caller is in the middle of its turn, so the owner is told in a later one.
    boost::asio::post(environment_.executor(), [self = shared()] {
      if (self->owner_ != nullptr) {
        self->pass_events_on();
      }
    });
  }
}

template void Connection::queue(GroupId, const Message&);
template void Connection::queue(GroupId, const ServiceMessage&);

void Connection::flush() {
  if (owner_ != nullptr && !is_writing_) {
    write();
  }
}

void Connection::write() {
  // The machine's output waits until TLS has authenticated the peer.
  output_ = !tls_ || tls_->is_ready() ? machine_.take_output() : Bytes();
  if (tls_) output_ = tls_->encrypt(output_);
  sent_ = 0;
  if (output_.empty()) {
    return;
  }
  // An error is ignored here: the send in the background meets it again and reports it.
  error_code ignored;
  handle_sent(socket_.write_some(boost::asio::buffer(output_), ignored));
  if (sent_ < output_.size()) {
    write_rest();
  }
}

void Connection::write_rest() {
  is_writing_ = true;
  machine_.set_unsent(output_.size() - sent_);
  const auto rest = boost::asio::buffer(output_) + sent_;
  socket_.async_write_some(rest, [self = shared()](const error_code& error, std::size_t count) {
    if (self->owner_ == nullptr) {
      return;
    }
    if (error) {
      return self->end(Ending{{}, self->describe(error)});
    }
    self->handle_sent(count);
    if (self->sent_ < self->output_.size()) {
      return self->write_rest();
    }
    self->is_writing_ = false;
    self->machine_.set_unsent(0);
    self->write();
    if (self->refusal_) {
      self->shut_down_output();
    }
  });
}

void Connection::handle_sent(std::size_t count) {
  sent_ += count;
  environment_.traffic().bytes_sent += count;
  was_active_ = was_active_ || count > 0;
}

void Connection::machine_closed(Closed verdict) {
  // A refusal can stop a node, so only a peer's counts as one.
  if (verdict.cause == Closed::Cause::refused_by_peer && tls_ && !has_name_of(node())) {
    verdict.refused = Refused{Refusal::wrong_node, {}, {}, verdict.detail};
  }
  switch (verdict.cause) {
    case Closed::Cause::refused_by_peer:
    case Closed::Cause::refused_by_us:
    case Closed::Cause::untrusted:
      ++environment_.traffic().connections_refused;
      break;
    case Closed::Cause::bad_frame:
    case Closed::Cause::wrong_sender:
      ++environment_.traffic().frames_rejected;
      break;
    case Closed::Cause::overflow:
      break;
  }
  Ending ending = Ending::by(std::move(verdict));
  // The loss of an established connection is reported at once. A refusal is given time to arrive.
  const Closed::Cause cause = ending.verdict->cause;
  const bool is_refusal =
      cause == Closed::Cause::refused_by_us || cause == Closed::Cause::untrusted;
  if (was_established_ || !is_refusal) return end(ending);
  refusal_ = std::move(ending);
  limit_life(environment_.refusal_timeout(), "");
  flush();
  shut_down_output();
}

std::string Connection::describe(const error_code& error) const {
  const std::string text =
      error == boost::asio::error::eof ? "closed by the other side" : error.message();
  if (!tls_ || tls_->is_ready()) return text;
  return text + ", before TLS was agreed on: perhaps the other side has none";
}

void Connection::shut_down_output() {
  if (!is_writing_) {
    error_code ignored;
    socket_.shutdown(Tcp::socket::shutdown_send, ignored);
  }
}

void Connection::close() {
  owner_ = nullptr;
  limit_.cancel();
  watch_.cancel();
  error_code ignored;
  socket_.close(ignored);
}

void Connection::end(const Ending& ending) {
  const auto self = shared_from_this();
  Owner* const owner = owner_;
  close();
  // The first reason is reported, not that the other side then closed as well.
  owner->closed(*this, refusal_ ? *refusal_ : ending);
}

void Connection::limit_life(Duration limit, std::string why) {
  idleness_max_ = Duration{0};
  limit_reason_ = std::move(why);
  limit_.expires_after(limit);
  wait_for_limit();
}

void Connection::limit_idleness(Duration limit, std::string why) {
  limit_life(limit, std::move(why));
  idleness_max_ = limit;
  was_active_ = false;
}

void Connection::lift_limit() { limit_.expires_at(boost::asio::steady_timer::time_point::max()); }

void Connection::wait_for_limit() {
  limit_.async_wait([self = shared()](const error_code& error) {
    // A wait that ended just before another limit was set arrives here without an error.
    const bool is_current = self->limit_.expiry() <= boost::asio::steady_timer::clock_type::now();
    if (!error && is_current && self->owner_ != nullptr) {
      self->limit_reached();
    }
  });
}

// Idleness is checked once per period, so that messages need not reset the timer.
void Connection::limit_reached() {
  if (idleness_max_ > Duration{0} && was_active_) {
    return limit_idleness(idleness_max_, std::move(limit_reason_));
  }
  end(Ending{{}, limit_reason_});
}

// With a wrong length in its header, a frame may never end. Bytes still arrive, so TCP sees a live
// connection, but no message is ever delivered.
void Connection::watch_frames() {
  watched_ = machine_.reading();
  watch_.expires_after(environment_.rules().idle_timeout);
  watch_.async_wait([self = shared()](const error_code& error) {
    if (error || self->owner_ == nullptr) {
      return;
    }
    if (self->is_deaf()) {
      ++self->environment_.traffic().frames_rejected;
      return self->end(Ending{{}, "a frame was not completed in time"});
    }
    self->watch_frames();
  });
}

bool Connection::is_deaf() const {
  const wire::ConnectionMachine::Reading now = machine_.reading();
  return watched_.unfinished > 0 && now.frames == watched_.frames &&
         now.unfinished < watched_.unfinished + environment_.rules().frame_bytes_min;
}

}  // namespace raft::net
