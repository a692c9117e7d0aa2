// The bytes of one client connection: its socket, TLS, and the buffers in both directions.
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

/// Used on the socket's executor only.
class ClientSocket {
 public:
  /// Holds the socket, and is kept alive by its operations.
  class Owner {
   public:
    virtual ~Owner() = default;
    /// An operation has ended. Never called from within a function of the socket.
    virtual void advance() = 0;
  };

  /// `shared` outlives it.
  ClientSocket(boost::asio::ip::tcp::socket socket, HttpShared& shared);
  ~ClientSocket();
  ClientSocket(const ClientSocket&) = delete;
  ClientSocket& operator=(const ClientSocket&) = delete;

  /// Begins the handshake of TLS, if the server has that.
  void start(std::weak_ptr<Owner> owner);
  /// The client's IP address.
  std::string peer() const;
  bool is_greeting() const { return state_ == State::greeting; }
  bool is_encrypted() const { return tls_ != nullptr; }
  /// The client has spoken plain text in place of a handshake, and can be answered in it.
  bool lacks_tls() const { return lacks_tls_; }

  /// What has arrived and is not consumed yet.
  std::string_view input() const { return {in_.get() + taken_, held_ - taken_}; }
  void consume(std::size_t bytes) { taken_ += bytes; }
  /// When the byte that was consumed last arrived. Call it right after consume().
  HttpShared::Clock::time_point received_at() const;
  /// No request ends in the present input, so its times are not needed.
  void forget_arrivals() { arrivals_.clear(); }
  /// Asks for more input. `is_body`: much is expected.
  void receive(bool is_body);
  /// Whether the bodies of all connections take an eighth of their limit.
  bool are_uploads_many() const {
    return setup_.counters.body_bytes_inflight > setup_.limits.inflight_body_bytes_max / 8;
  }
  /// Set once nothing more arrives.
  const boost::system::error_code& input_error() const { return input_error_; }
  /// Whether that is because the client has closed its sending side.
  bool is_at_end() const;

  /// Returns the buffer to append to. flush() sends it.
  std::string& output();
  /// As appending to output(), but a large body is not copied unless other bytes are unsent.
  /// `charge` is held until all is sent, or until the next call.
  void append_body(std::string body, std::shared_ptr<const void> charge);
  void flush();
  bool is_sending() const { return is_sending_; }
  std::size_t unsent() const { return out_.size() + sending_.size() - sent_; }
  /// When the client last took the end of what the kernel had refused.
  HttpShared::Clock::time_point drained_at() const { return drained_at_; }
  /// See Pace::is_slow().
  bool is_reader_slow(int periods);

  /// Tells the client that nothing more comes. Input still arrives.
  void shut_down();
  /// Logs why, and closes.
  void lose(const boost::system::error_code& error);
  void close();
  bool is_closed() const { return state_ == State::closed; }

 private:
  enum class State : std::uint8_t { greeting, open, parting, parted, closed };
  struct Tls;
  struct Arrival {
    std::uint64_t end;  ///< The value of `received_` after this read.
    HttpShared::Clock::time_point at;
  };

  void make_room(std::size_t bytes);
  void received(const boost::system::error_code& error, std::size_t bytes);
  void note_arrival(std::size_t bytes);
  void send_rest();
  void sent(const boost::system::error_code& error, std::size_t bytes);
  void all_sent();

  boost::asio::ip::tcp::socket socket_;
  HttpShared& shared_;
  const HttpSetup& setup_ = *shared_.setup;
  std::weak_ptr<Owner> owner_;
  std::unique_ptr<Tls> tls_;  // Null: plain HTTP.
  State state_ = State::open;
  bool lacks_tls_ = false;

  // The input is in_[taken_, held_). A read that is under way fills the rest, so `in_` stays put.
  std::unique_ptr<char[]> in_;
  std::size_t capacity_ = 0;
  std::size_t taken_ = 0;
  std::size_t held_ = 0;
  std::uint64_t received_ = 0;     // All bytes so far.
  std::vector<Arrival> arrivals_;  // The reads that brought the input, oldest first.
  bool is_receiving_ = false;
  boost::system::error_code input_error_;

  // Replies that wait for their turn, and those that are being written. These stay where they are
  // while a write is under way; their first `sent_` bytes are gone.
  std::string out_;
  std::string sending_;
  std::size_t sent_ = 0;
  bool is_sending_ = false;
  Charge unsent_{setup_.counters.reply_bytes_unsent};
  std::shared_ptr<const void> body_charge_;
  HttpShared::Clock::time_point drained_at_;
  // Watches the speed of output that the kernel did not take at once.
  Pace pace_{setup_.limits.bytes_per_second_min, setup_.limits.write_grace};
};

}  // namespace kv
