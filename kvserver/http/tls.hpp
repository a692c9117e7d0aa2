// TLS of the HTTP port, and of this node as a client of others.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <libraft/error.hpp>

namespace boost::asio::ssl {
class context;
}

namespace kv {

/// Null: plain HTTP.
using HttpTls = std::shared_ptr<boost::asio::ssl::context>;

/// Reads PEM files: the certificate with those between it and its authority, and its private key.
/// `authority`, if given, only completes the chain for first_expiry().
/// Errors: invalid_argument, naming the file and what is wrong with it.
raft::Result<HttpTls> read_server_tls(const std::string& certificate, const std::string& key,
                                      const std::string& authority = {});

struct CertificateExpiry {
  std::uint64_t time = 0;  ///< In seconds since 1970. 0: there is no certificate.
  std::string name{};      ///< "this node's certificate" or "the CA certificate 'CN=ca'".
  bool is_of_authority = false;
};

/// The certificate that expires first in the chain from this node's own to its root.
CertificateExpiry first_expiry(const HttpTls& tls);

/// The DNS names in this node's certificate; some may begin with "*.".
std::vector<std::string> certified_names(const HttpTls& tls);

/// For asking servers. Without a context: plain HTTP.
struct ClientTls {
  HttpTls context;
  bool checks_names = true;  ///< A certificate must name the host that is asked.
};

/// A server is trusted if the authority has signed its certificate, whatever name that has: such an
/// authority is the cluster's own. Without one, the system's authorities count, and the name.
/// Errors as above.
raft::Result<ClientTls> read_client_tls(const std::string& authority);

}  // namespace kv
