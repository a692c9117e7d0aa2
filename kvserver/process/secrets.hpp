// Loads a node's TLS certificates, keys and tokens.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include "kvserver/api/tokens.hpp"
#include "kvserver/http/tls.hpp"
#include "kvserver/process/find_cluster.hpp"
#include "kvserver/process/options.hpp"

namespace kv {

struct Secrets {
  HttpTls tls;                           ///< For the HTTP port.
  CertificateExpiry expiry;              ///< The earliest expiry, over the HTTP and Raft ports.
  std::shared_ptr<const Tokens> tokens;  ///< Null if clients need no token.
  std::vector<std::string> warnings;
};

/// The files that Secrets are read from.
std::vector<std::string> secret_files(const Options& options);

/// Errors: invalid_argument, naming the first file that cannot be used.
raft::Result<Secrets> read_secrets(const Options& options);

/// Loads the TLS settings and the token for calling the --join addresses. Their certificates must
/// come from the cluster's CA. With --http-cert or --join-ca, they must instead match the host name
/// and come from --join-ca or a system CA. Fails like read_secrets().
raft::Result<Contacts> read_contacts(const Options& options);

}  // namespace kv
