// Loads a node's TLS certificates, keys and tokens.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include <libraft/error.hpp>
#include "kvserver/api/tokens.hpp"
#include "kvserver/config/options.hpp"
#include "kvserver/daemon/data_folder.hpp"
#include "kvserver/daemon/find_cluster.hpp"
#include "kvserver/http/tls.hpp"

namespace kv {

struct Secrets {
  HttpTls tls;                           ///< For the HTTP port.
  CertificateExpiry expiry;              ///< The earliest HTTP or Raft certificate expiry.
  std::shared_ptr<const Tokens> tokens;  ///< Null if clients need no token.
  std::vector<std::string> warnings;
};

/// The files that Secrets are read from.
std::vector<std::string> secret_files(const Options& options);

/// Loads the TLS and token files named in `options` into `secrets`. A failure names the first
/// unusable file. Its code is exit_code::usage, or exit_code::failure for a certificate that is not
/// yet valid: a later start may then succeed with the same files.
Failure read_secrets(const Options& options, Secrets& secrets);

/// The same for the TLS files alone.
Failure read_certificates(const Options& options, Secrets& secrets);

/// Loads the TLS settings and the token for calling the --join addresses. By default, the servers
/// at those addresses must have certificates from the cluster's CA. With --http-cert or --join-ca,
/// a certificate must instead match the host name and be issued by --join-ca or a system CA.
/// Returns invalid_argument if a file cannot be used.
raft::Result<Contacts> read_contacts(const Options& options);

/// Fails if read_contacts() withholds the token, which it does if Options::join_lacks_tls(). Only a
/// node that has yet to join needs the token.
Failure refuse_token_without_tls(const Options& options);

}  // namespace kv
