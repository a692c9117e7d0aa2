// The transport layer of one client connection: socket, TLS, and the receive and send buffers.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <boost/system/error_code.hpp>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "kvserver/http/charge.hpp"
#include "kvserver/http/http_shared.hpp"
#include "kvserver/http/pace.hpp"

namespace kv {

class TlsFilter;

/// A buffered connection to one client, with optional TLS. Use it only on the socket's executor.
/// All sizes, also those in the server's counters, are of plaintext.
class ClientSocket {
 public:
  /// The object that owns the socket. Pending socket operations keep it alive.
  class Owner {
   public:
    virtual ~Owner() = default;
    /// Called when an asynchronous operation completes, never from within a call to the socket.
    virtual void advance() = 0;
  };

  /// `shared` must outlive the socket.
  ClientSocket(boost::asio::ip::tcp::socket socket, HttpShared& shared);
  ~ClientSocket();
  ClientSocket(const ClientSocket&) = delete;
  ClientSocket& operator=(const ClientSocket&) = delete;

  /// Call it first. With TLS, receive() and flush() then carry out the handshake.
  void start(std::weak_ptr<Owner> owner);
  /// The client's IP address.
  std::string peer() const;
  bool is_greeting() const { return state_ == State::greeting; }
  bool is_encrypted() const { return tls_ != nullptr; }
  /// Whether the client sent plain text instead of a TLS handshake. Replies are then unencrypted.
  bool lacks_tls() const { return lacks_tls_; }

  /// Returns the received bytes that have not been consumed yet.
  std::string_view input() const { return {in_.get() + taken_, held_ - taken_}; }
  void consume(std::size_t bytes) { taken_ += bytes; }
  /// Returns the arrival time of the last consumed byte. Call it right after consume(). That is
  /// when the byte was read, less the time for which it waited in the kernel during a stall.
  HttpShared::Clock::time_point received_at() const;
  /// Discards the arrival times recorded for received_at(). Call it while waiting for the rest of a
  /// request: only the arrival time of the request's last byte will be needed.
  void forget_arrivals() { arrivals_.clear(); }
  /// Starts reading more input. With `is_body`, it uses a larger buffer.
  void receive(bool is_body);
  /// Whether the request bodies of all connections exceed an eighth of `inflight_body_bytes_max`.
  bool are_uploads_many() const {
    return setup_.counters.body_bytes_inflight > setup_.limits.inflight_body_bytes_max / 8;
  }
  /// The error or end of file that has ended the input, if any.
  const boost::system::error_code& input_error() const { return input_error_; }
  /// Whether the input has ended because the client closed its sending side.
  bool is_at_end() const;

  /// Returns the buffer to append to. flush() sends it.
  std::string& output();
  /// Appends `body` to the send buffer. A large body is not copied if no other bytes are waiting.
  /// `charge` is the memory reservation for the body. It is held until all output is sent or
  /// append_body() is called again.
  void append_body(std::string body, std::shared_ptr<const void> charge);
  void flush();
  bool is_sending() const { return is_sending_; }
  std::size_t unsent() const { return out_.size() + sending_.size() - sent_; }
  /// Returns the time at which the last asynchronous write completed. Writes are asynchronous if
  /// the kernel's send buffer is full, or if there is much to encrypt.
  HttpShared::Clock::time_point drained_at() const { return drained_at_; }
  /// Whether a write is pending and the client reads too slowly. With the default HttpLimits, the
  /// client must read 10 KiB every 10 seconds (`write_grace`). `periods` multiplies the time
  /// allowed.
  bool is_reader_slow(int periods);

  /// Closes the sending side, after the closing alert of TLS. The socket can still receive. No
  /// write may be pending.
  void shut_down();
  /// Logs the reason and closes the socket.
  void lose(const std::string& why);
  void close();
  bool is_closed() const { return state_ == State::closed; }

 private:
  enum class State : std::uint8_t { greeting, open, parting, closed };
  struct Arrival {
    std::uint64_t end;  ///< The value of `received_` after this read.
    HttpShared::Clock::time_point at;
  };

  void make_room(std::size_t bytes);
  void received(const boost::system::error_code& error, std::size_t bytes);
  std::size_t decrypt_last(std::size_t bytes);
  void note_arrival(std::size_t bytes);
  HttpShared::Clock::time_point date_input();
  bool has_records() const;
  void send(int writes_max);
  void send_later();
  void all_sent();
  void stop_sending();
  void break_off();

  boost::asio::ip::tcp::socket socket_;
  HttpShared& shared_;
  const HttpSetup& setup_ = *shared_.setup;
  std::weak_ptr<Owner> owner_;
  std::unique_ptr<TlsFilter> tls_;  // Null for plain HTTP.
  State state_ = State::open;
  bool lacks_tls_ = false;

  // The unconsumed input is in_[taken_, held_). A pending read writes after it, so `in_` must not
  // be reallocated meanwhile.
  std::unique_ptr<char[]> in_;
  std::size_t capacity_ = 0;
  std::size_t taken_ = 0;
  std::size_t held_ = 0;
  std::uint64_t received_ = 0;     // The total number of bytes received.
  std::vector<Arrival> arrivals_;  // When each part of the input arrived, oldest first.
  // The input that waits in the kernel has arrived after HttpShared::stalled had this value.
  HttpShared::Clock::duration stalled_before_input_{};
  // The same for the input that follows the next `backlog_bytes_` in the kernel.
  HttpShared::Clock::duration stalled_after_backlog_{};
  std::size_t backlog_bytes_ = 0;
  bool is_receiving_ = false;
  boost::system::error_code input_error_;

  // `out_` collects replies for the next write. `sending_` is being written; its first `sent_`
  // bytes have been sent.
  std::string out_;
  std::string sending_;
  std::size_t sent_ = 0;
  bool is_sending_ = false;
  Charge unsent_{setup_.counters.reply_bytes_unsent};
  std::shared_ptr<const void> body_charge_;
  HttpShared::Clock::time_point drained_at_;
  // Detects a client that reads too slowly while a write is pending.
  Pace pace_{setup_.limits.bytes_per_second_min, setup_.limits.write_grace};
};

}  // namespace kv
