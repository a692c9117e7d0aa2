// TLS of the HTTP port, and of this node as a client of others.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include <libraft/tls.hpp>

namespace boost::asio::ssl {
class context;
}

namespace kv {

/// Null: plain HTTP.
using HttpTls = std::shared_ptr<boost::asio::ssl::context>;

/// The CA in `read`, if any, is not sent to clients.
HttpTls server_tls(const raft::TlsContext& read);

struct CertificateExpiry {
  std::uint64_t time = 0;  ///< In seconds since 1970. 0: there is no certificate.
  std::string name{};      ///< "this node's certificate" or "the CA certificate 'CN=ca'".
  bool is_of_authority = false;
};

/// The certificate that expires first in the chain from this node's own to its root.
CertificateExpiry first_expiry(const raft::TlsContext& read);

/// The DNS names in this node's certificate; some may begin with "*.".
std::vector<std::string> certified_names(const HttpTls& tls);

/// For asking servers. Without a context: plain HTTP.
struct ClientTls {
  HttpTls context;
  bool checks_names = true;             ///< A certificate must name the host that is asked.
  std::vector<std::string> warnings{};  ///< About the authority's file.
};

/// A server is trusted if the authority has signed its certificate, whatever name that has: such an
/// authority is the cluster's own. Without one, the system's authorities count, and the name.
/// Errors: those of raft::read_tls().
raft::Result<ClientTls> read_client_tls(const std::string& authority);

}  // namespace kv
