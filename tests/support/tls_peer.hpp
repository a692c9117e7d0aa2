// A TLS client without a socket. It can also send records that no TLS library would.
#pragma once

#include <openssl/ssl.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace test {

using TlsTicket = std::shared_ptr<SSL_SESSION>;

/// Accepts any certificate with a key of the type P-256.
class TlsPeer {
 public:
  /// `version` is TLS1_2_VERSION or TLS1_3_VERSION. `options` are OpenSSL's. `prepare` may change
  /// the session before its handshake.
  explicit TlsPeer(int version, const TlsTicket& resumed = {}, std::uint64_t options = 0,
                   void (*prepare)(SSL*) = nullptr);
  TlsPeer(const TlsPeer&) = delete;
  TlsPeer& operator=(const TlsPeer&) = delete;

  /// Takes the server's bytes, and appends their plaintext to `plain`.
  void take(std::string_view bytes);
  /// Each of these returns all bytes that are due to the server.
  std::string output();
  std::string encrypt(std::string_view text);
  std::string update_keys(bool asks_server_too);
  std::string closing_alert();
  /// A validly encrypted record with any content. A peer that forges must send nothing else after
  /// its handshake.
  std::string forge(int type, std::string_view content);

  bool is_ready() const { return SSL_is_init_finished(session_.get()) == 1; }
  bool is_resumed() const { return SSL_session_reused(session_.get()) == 1; }
  TlsTicket ticket() const;

  std::string plain;
  bool has_closing_alert = false;
  int error = 0;  ///< OpenSSL's reason, such as SSL_R_SSLV3_ALERT_BAD_RECORD_MAC.

 private:
  std::string key_and_iv() const;

  std::unique_ptr<SSL, decltype(&SSL_free)> session_;
  std::string secret_;  // Of the client's first keys in TLS 1.3.
  std::uint64_t forged_ = 0;
};

/// A ClientHello as the content of a record. After a handshake, it asks for a renegotiation.
std::string client_hello();

}  // namespace test
