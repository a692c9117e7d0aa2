// Reads certificates and keys, for a node and for the program's own TLS ports and clients.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <libraft/abi.hpp>
#include <libraft/error.hpp>
#include <libraft/options.hpp>
#include <libraft/status.hpp>

struct ssl_ctx_st;  // OpenSSL's SSL_CTX.

namespace raft {

struct LIBRAFT_STD_ABI TlsContext {
  /// For servers and clients, with TLS 1.2 or later. It verifies no peer until you set a mode.
  /// Call SSL_CTX_up_ref() before you give it to an asio::ssl::context.
  std::shared_ptr<ssl_ctx_st> native{};
  /// The first certificate to expire in the chain from the own certificate to its CA.
  TransportStatus::Certificate first_to_expire{};
  std::int64_t valid_from = 0;  ///< When that whole chain becomes valid, in Unix time.
  /// Each names a file with a certificate that OpenSSL has skipped.
  std::vector<std::string> warnings{};
};

/// Loads those of the files whose names are not empty; a key without a certificate is only checked.
/// Blocks. Errors: invalid_argument, naming the first unusable file and the cause, such as a
/// password or the key of another certificate.
Result<TlsContext> read_tls(const TlsFiles& files);

}  // namespace raft
