// TLS as a filter of bytes between a connection and its socket. Only tls.cpp knows OpenSSL.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/options.hpp>
#include <libraft/status.hpp>
#include <libraft/tls.hpp>
#include <libraft/types.hpp>
#include "transport/connection_machine.hpp"
#include "util/log.hpp"

struct ssl_st;  // OpenSSL's SSL.

namespace raft::net {

struct TlsDeleter {
  void operator()(ssl_st* session) const;
  void operator()(ssl_ctx_st* context) const;
};

/// The encryption of one connection. Not thread-safe.
class TlsSession {
 public:
  using Side = wire::ConnectionMachine::Side;

  TlsSession(ssl_ctx_st& context, Side side);

  /// Takes bytes from the socket and appends the decrypted ones to `plain`. An error is final. Its
  /// detail says why one side does not accept the other, without text that the other side can
  /// choose. Then encrypt() returns the last bytes to send.
  Result<void> decrypt(BytesView received, Bytes& plain);

  /// Bytes for the socket: pending records of TLS itself, then `plain`, which is empty until
  /// is_ready().
  Bytes encrypt(BytesView plain);
  /// TLS itself has records to send.
  bool has_output() const;

  /// The other side's certificate is accepted. A dialler does not know yet whether its own is.
  bool is_ready() const;
  /// The common name in that certificate. Without one, its first alternative name, or its subject.
  std::string peer_name() const;
  /// Whether the CAs of another context accept that certificate too, even if it has expired.
  bool is_trusted_by(ssl_ctx_st& context) const;

 private:
  Error failure() const;
  void take_output(Bytes& out);

  std::unique_ptr<ssl_st, TlsDeleter> session_;
  bool has_received_ = false;
};

/// A node's certificate, and the authority that must have signed those of its peers. Copies share
/// both; they may be used by several threads.
class TlsCredentials {
 public:
  /// Errors: invalid_argument, naming the file and what is wrong with it.
  static Result<TlsCredentials> read(const TlsFiles& files);
  /// Also runs check(), and logs the warnings about the files.
  static Result<TlsCredentials> read_checked(const TlsFiles& files, const util::Log& log);

  /// Whether a node with the same authority would accept this node's certificate today. Errors:
  /// invalid_argument, saying why not.
  Result<void> check() const;

  /// The certificate that expires first in the chain from this node's own to the authority.
  const TransportStatus::Certificate& first_to_expire() const { return tls_.first_to_expire; }

  /// Whether these accept the certificate of a session that may have begun with former ones.
  bool still_trust(const TlsSession& session) const { return session.is_trusted_by(*tls_.native); }
  /// Of this node's certificate, as TlsSession::peer_name().
  std::string name() const;
  /// Whether a certificate with this name is a peer's: see TlsFiles::peer_names.
  bool accept_name(const std::string& other) const;

  std::unique_ptr<TlsSession> begin(TlsSession::Side side) const {
    return std::make_unique<TlsSession>(*tls_.native, side);
  }

 private:
  TlsCredentials(TlsContext tls, std::vector<std::string> peer_names)
      : tls_(std::move(tls)), peer_names_(std::move(peer_names)) {}

  TlsContext tls_;
  std::vector<std::string> peer_names_;
};

}  // namespace raft::net
