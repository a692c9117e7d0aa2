// The files of TLS and tokens that a node serves with.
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
  CertificateExpiry expiry;              ///< The first, of both ports.
  std::shared_ptr<const Tokens> tokens;  ///< Null: clients need none.
  std::vector<std::string> warnings;
};

/// The files that Secrets are read from.
std::vector<std::string> secret_files(const Options& options);

/// Errors: invalid_argument, naming the first file that cannot be used.
raft::Result<Secrets> read_secrets(const Options& options);

/// For the HTTP ports of --join. They have certificates of the cluster's CA, unless --http-cert or
/// --join-ca is given: then that CA or one of the system's must have certified the host's name.
/// Errors as above.
raft::Result<Contacts> read_contacts(const Options& options);

}  // namespace kv
