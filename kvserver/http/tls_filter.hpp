// The TLS of one client connection, as a filter of bytes. It has no socket.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

struct ssl_st;      // OpenSSL's SSL.
struct ssl_ctx_st;  // Its SSL_CTX.

namespace kv {

/// The server's side of a TLS connection. Whatever the client sends, each call does a bounded
/// amount of work, and the buffers stay bounded. No call leaves an error in OpenSSL's queue. Not
/// thread-safe.
class TlsFilter {
 public:
  /// decrypt() takes at most so many records. A record of 30 bytes can demand new keys.
  static constexpr int records_max = 16;
  /// encrypt() takes at most so many bytes. Full records of them fit into one TCP packet of 64 KiB.
  static constexpr std::size_t piece_bytes = std::size_t{60} << 10;
  /// After the handshake, the connection breaks if more than this is unsent besides the piece.
  static constexpr std::size_t overhead_bytes_max = std::size_t{4} << 10;

  /// After any result but `open`, decrypt() must not be called again.
  enum class Input : std::uint8_t {
    open,
    ended,    ///< The client has sent its closing alert. It can still receive.
    not_tls,  ///< The client has sent plain text instead of a handshake.
    broken,   ///< See failure(). output() may end with an alert for the client.
  };

  explicit TlsFilter(ssl_ctx_st& context);
  TlsFilter(const TlsFilter&) = delete;
  TlsFilter& operator=(const TlsFilter&) = delete;

  /// Whether these are the client's first bytes, and begin a handshake. Call it before decrypt().
  bool begins_handshake(std::string_view received) const;
  /// Takes bytes from the socket, and appends their plaintext to `plain`. While has_input(),
  /// `received` must be empty.
  Input decrypt(std::string_view received, std::string& plain);
  /// Whether decrypt() has kept records for its next call.
  bool has_input() const { return !kept_.empty(); }
  /// Whether the last bytes from the socket have completed a record of plaintext.
  bool ends_with_plaintext() const { return ends_with_plaintext_ && !has_input(); }
  /// Whether the handshake has succeeded.
  bool is_ready() const { return is_ready_; }

  /// Adds the first piece of `unsent` to output(), unless a piece is still there. `unsent` is the
  /// plaintext that sent() has not reported yet. False: the connection is broken; see failure().
  [[nodiscard]] bool encrypt(std::string_view unsent);
  /// Adds the closing alert to output(). Nothing follows it, although OpenSSL would still answer a
  /// request for new keys: the socket is then shut for sending, and a write would reset it.
  void shut_down();
  /// The bytes for the socket.
  std::string_view output() const { return output_; }
  /// Removes `bytes` from the front of output(), and returns how much plaintext they stand for.
  std::size_t sent(std::size_t bytes);

  /// Why the connection is broken, without text that the client can choose.
  const char* failure() const { return failure_; }

 private:
  struct Bio;

  Input read_records(std::string& plain);
  Input fail();

  std::unique_ptr<ssl_st, void (*)(ssl_st*)> session_;
  bool is_ready_ = false;
  bool is_shut_down_ = false;
  bool ends_with_plaintext_ = false;
  const char* failure_ = "";

  std::string_view input_;  // What OpenSSL has yet to read. Empty outside decrypt().
  int reads_left_ = 0;      // How often OpenSSL may still read in this call of decrypt().
  std::string kept_;

  std::string output_;
  std::size_t plain_in_output_ = 0;  // The plaintext that sent() has yet to report.
  std::size_t piece_overhead_ = 0;   // What its records add, which the client can make large.
};

}  // namespace kv
