#include "kvserver/http/client_socket.hpp"

#include <netinet/tcp.h>

#include <algorithm>
#include <array>
#include <boost/asio/buffer.hpp>
#include <boost/asio/ssl/error.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <cstring>
#include <utility>

#include "kvserver/http/silence.hpp"

namespace kv {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

constexpr std::size_t read_bytes = std::size_t{8} << 10;
constexpr std::size_t tls_record_bytes = std::size_t{16} << 10;
constexpr std::size_t bulk_read_bytes = std::size_t{64} << 10;
// At most this many arrival times of input are recorded. Later input is treated as if it had
// arrived at the last recorded time, which can only make a request's deadline earlier.
constexpr std::size_t arrivals_max = 128;
// The limit on unsent bytes in the kernel's send buffer (TCP_NOTSENT_LOWAT).
constexpr int kernel_bytes_max = 128 << 10;

// Whether the TLS handshake failed because the client sent plain text. Depending on the text,
// OpenSSL reports either an HTTP request or a wrong version number.
bool is_plain_text(const error_code& error) {
  const int reason = ERR_GET_REASON(static_cast<unsigned long>(error.value()));
  return error.category() == asio::error::get_ssl_category() &&
         (reason == SSL_R_HTTP_REQUEST || reason == SSL_R_WRONG_VERSION_NUMBER);
}

bool would_block(const error_code& error) {
  return error == asio::error::would_block || error == asio::error::try_again;
}

}  // namespace

struct ClientSocket::Tls : asio::ssl::stream<tcp::socket&> {
  using stream::stream;
};

ClientSocket::ClientSocket(tcp::socket socket, HttpShared& shared)
    : socket_(std::move(socket)), shared_(shared) {
  error_code ignored;
  // Replies are small and written in one piece, so Nagle's algorithm would only add delay.
  socket_.set_option(tcp::no_delay(true), ignored);
  socket_.non_blocking(true, ignored);
  ::setsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kernel_bytes_max,
               sizeof(kernel_bytes_max));
  break_when_silent(socket_.native_handle(), std::chrono::seconds(30));
}

ClientSocket::~ClientSocket() = default;

void ClientSocket::start(std::weak_ptr<Owner> owner) {
  owner_ = std::move(owner);
  if (!shared_.tls) return;
  state_ = State::greeting;
  tls_ = std::make_unique<Tls>(socket_, *shared_.tls);
  tls_->async_handshake(asio::ssl::stream_base::server,
                        [this, held = owner_.lock()](const error_code& error) {
                          if (is_closed()) return;
                          state_ = State::open;
                          lacks_tls_ = error && is_plain_text(error);
                          if (lacks_tls_) tls_.reset();
                          if (error && !lacks_tls_) close();
                          held->advance();
                        });
}

// --- input ---

void ClientSocket::receive(bool is_body) {
  if (is_receiving_ || input_error_ || (state_ != State::open && state_ != State::parted)) return;
  is_receiving_ = true;
  make_room(is_body ? bulk_read_bytes : tls_ ? tls_record_bytes : read_bytes);
  const auto room = asio::buffer(in_.get() + held_, capacity_ - held_);
  auto done = [this, held = owner_.lock()](const error_code& error, std::size_t bytes) {
    is_receiving_ = false;
    if (is_closed()) return;
    received(error, bytes);
    held->advance();
  };
  // After the TLS shutdown, further input is read without decrypting it.
  if (tls_ && state_ == State::open) return tls_->async_read_some(room, std::move(done));
  socket_.async_read_some(room, std::move(done));
}

// Moves the unconsumed input to the front of the buffer, and leaves `bytes` free after it. Frees a
// large buffer that is no longer needed, since thousands of idle connections each keep a buffer.
void ClientSocket::make_room(std::size_t bytes) {
  const std::string_view kept = input();
  const std::size_t needed = kept.size() + bytes;
  if (needed > capacity_ || (needed <= small_bytes_max && capacity_ > small_bytes_max)) {
    // Round up to a multiple of `read_bytes`, so that headers arriving one byte at a time do not
    // cause a reallocation and a copy for each byte.
    capacity_ = (needed + read_bytes - 1) / read_bytes * read_bytes;
    auto fresh = std::make_unique_for_overwrite<char[]>(capacity_);
    std::ranges::copy(kept, fresh.get());
    in_ = std::move(fresh);
  } else if (taken_ != 0) {
    std::memmove(in_.get(), kept.data(), kept.size());
  }
  taken_ = 0;
  held_ = kept.size();
}

void ClientSocket::received(const error_code& error, std::size_t bytes) {
  input_error_ = error;
  held_ += bytes;
  // If the read filled a small buffer, enlarge the buffer and read again now. This keeps pipelined
  // requests in one batch.
  if (!error && !tls_ && held_ == capacity_ && capacity_ < bulk_read_bytes && !are_uploads_many()) {
    make_room(bulk_read_bytes);
    const auto room = asio::buffer(in_.get() + held_, capacity_ - held_);
    const std::size_t more = socket_.read_some(room, input_error_);
    if (would_block(input_error_)) input_error_.clear();
    held_ += more;
    bytes += more;
  }
  if (bytes != 0) note_arrival(bytes);
  setup_.counters.bytes_received += bytes;
}

void ClientSocket::note_arrival(std::size_t bytes) {
  received_ += bytes;
  const std::uint64_t consumed = received_ - input().size();
  std::erase_if(arrivals_, [consumed](const Arrival& each) { return each.end <= consumed; });
  if (arrivals_.size() < arrivals_max) arrivals_.push_back({0, HttpShared::Clock::now()});
  arrivals_.back().end = received_;
}

HttpShared::Clock::time_point ClientSocket::received_at() const {
  const std::uint64_t consumed = received_ - input().size();
  const auto found = std::ranges::lower_bound(arrivals_, consumed, {}, &Arrival::end);
  return found != arrivals_.end() ? found->at : HttpShared::Clock::now();
}

bool ClientSocket::is_at_end() const {
  return input_error_ == asio::error::eof || input_error_ == asio::ssl::error::stream_truncated;
}

// --- output ---

std::string& ClientSocket::output() {
  if (out_.empty()) out_.swap(shared_.spare_bytes);
  return out_;
}

// Tries to write a large body directly to the socket, and buffers the rest. An error from that
// write is ignored, because nothing was sent and flush() will report the same error.
void ClientSocket::append_body(std::string body, std::shared_ptr<const void> charge) {
  if (!tls_ && !is_sending_ && body.size() > small_bytes_max) {
    const std::array buffers{asio::buffer(std::as_const(out_)), asio::buffer(std::as_const(body))};
    error_code ignored;
    const std::size_t bytes = socket_.write_some(buffers, ignored);
    setup_.counters.bytes_sent += bytes;
    const std::size_t of_out = std::min(bytes, out_.size());
    out_.erase(0, of_out);
    body.erase(0, bytes - of_out);
  }
  const bool is_large = body.size() > small_bytes_max;
  if (is_large && out_.empty()) {
    out_ = std::move(body);
  } else {
    out_.append(body);
  }
  // Add a large body to the reply_bytes_unsent counter now. The caller is about to stop accounting
  // for this response, so the body would otherwise go uncounted until flush().
  if (is_large) unsent_.set(unsent());
  if (unsent() != 0) body_charge_ = std::move(charge);
}

void ClientSocket::flush() {
  if (is_closed()) return;
  if (is_sending_ || out_.empty()) return unsent_.set(unsent());
  std::swap(sending_, out_);
  // Try a non-blocking write first, since the kernel's send buffer nearly always has room. A TLS
  // connection always writes asynchronously, because the TLS stream cannot handle a partial write
  // here.
  while (!tls_ && sent_ < sending_.size()) {
    error_code error;
    const std::size_t bytes = socket_.write_some(asio::buffer(sending_) + sent_, error);
    if (would_block(error)) break;
    if (error) return lose(error);
    setup_.counters.bytes_sent += bytes;
    sent_ += bytes;
  }
  if (sent_ == sending_.size()) return all_sent();
  is_sending_ = true;
  pace_.begin(shared_.now, sent_);
  send_rest();
}

void ClientSocket::send_rest() {
  unsent_.set(unsent());
  const auto rest = asio::buffer(sending_) + sent_;
  auto done = [this, held = owner_.lock()](const error_code& error, std::size_t bytes) {
    if (is_closed()) return;
    sent(error, bytes);
    if (!is_sending_) held->advance();
  };
  if (tls_) return tls_->async_write_some(rest, std::move(done));
  socket_.async_write_some(rest, std::move(done));
}

void ClientSocket::sent(const error_code& error, std::size_t bytes) {
  if (error) return lose(error);
  setup_.counters.bytes_sent += bytes;
  sent_ += bytes;
  if (sent_ < sending_.size()) return send_rest();
  is_sending_ = false;
  drained_at_ = shared_.now;
  all_sent();
}

void ClientSocket::all_sent() {
  sending_.clear();
  sent_ = 0;
  unsent_.set(unsent());
  if (out_.empty()) body_charge_.reset();
  // Keep the buffer for the next reply on any connection, since it is still in the CPU cache.
  if (sending_.capacity() <= small_bytes_max) sending_.swap(shared_.spare_bytes);
  std::string().swap(sending_);
}

bool ClientSocket::is_reader_slow(int periods) {
  return is_sending_ && pace_.is_slow(shared_.now, sent_, periods);
}

// --- closing ---

void ClientSocket::shut_down() {
  const auto stop_sending = [this] {
    state_ = State::parted;
    error_code error;
    socket_.shutdown(tcp::socket::shutdown_send, error);
    if (error) close();
  };
  if (!tls_) return stop_sending();
  state_ = State::parting;
  tls_->async_shutdown([this, stop_sending, held = owner_.lock()](const error_code&) {
    if (is_closed()) return;
    stop_sending();
    held->advance();
  });
}

std::string ClientSocket::peer() const {
  error_code error;
  const tcp::endpoint remote = socket_.remote_endpoint(error);
  return error ? "a client that has left" : remote.address().to_string();
}

void ClientSocket::lose(const error_code& error) {
  setup_.log(raft::LogLevel::debug,
             "a client has gone, perhaps before its last reply: " + error.message());
  close();
}

void ClientSocket::close() {
  state_ = State::closed;
  is_sending_ = false;
  unsent_.set(0);
  body_charge_.reset();
  error_code ignored;
  socket_.close(ignored);
}

}  // namespace kv
