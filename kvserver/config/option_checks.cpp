#include "kvserver/config/option_checks.hpp"

#include <libraft/node_files.hpp>
#include "kvserver/input/addresses.hpp"
#include "kvserver/input/paths.hpp"

namespace kv {
namespace {

void reject_open_port(const Settings& settings, const std::string& name, const std::string& lack,
                      const std::string& flags) {
  if (settings.is_on("insecure")) return;
  settings.reject(name, "other machines can reach it, and it has no " + lack +
                            "; make the files with kvserver certificates, and add " + flags +
                            "; or add --insecure if only trusted machines can reach it");
}

// Without tokens any client can take a backup, and without TLS any listener can take a token.
void check_http_address(const Settings& settings, const Options& options) {
  if (is_loopback(options.http)) return;
  if (options.token_file.empty() && !options.tls) {
    reject_open_port(settings, "http", "tokens and no TLS",
                     "--token-file, --tls-cert and --tls-key");
  }
  if (options.token_file.empty()) reject_open_port(settings, "http", "tokens", "--token-file");
  if (!options.tls) reject_open_port(settings, "http", "TLS", "--tls-cert and --tls-key");
}

// Without TLS a client that can reach the Raft port can take over the cluster.
void check_raft_address(const Settings& settings, const Options& options) {
  const bool is_encrypted = options.tls && !options.tls->authority.empty();
  if (!is_loopback(options.raft) && !is_encrypted) {
    reject_open_port(settings, "raft", "mutual TLS", "--tls-cert, --tls-key and --tls-ca");
  }
  if (is_wildcard(options.raft) && options.advertise_raft.empty()) {
    settings.reject("raft", "say which address others dial with --advertise-raft=HOST:PORT");
  }
}

void check_tls(const Options& options) {
  if (options.tls && (options.tls->certificate.empty() || options.tls->key.empty())) {
    throw Usage{"TLS needs both --tls-cert and --tls-key"};
  }
  if (options.tls && !options.tls->peer_names.empty() && options.tls->authority.empty()) {
    throw Usage{"--tls-peer-names needs --tls-ca"};
  }
  if (options.http_tls.certificate.empty() != options.http_tls.key.empty()) {
    throw Usage{"a certificate for clients needs both --http-cert and --http-key"};
  }
  if (!options.http_tls.certificate.empty() && (!options.tls || options.tls->authority.empty())) {
    throw Usage{
        "--http-cert is for nodes that use TLS with each other (--tls-ca); without that, give the "
        "certificate for clients to --tls-cert"};
  }
  if (!options.http_tls.authority.empty() && !options.tls) {
    throw Usage{"--join-ca needs --tls-cert and --tls-key, since --join uses HTTPS only with them"};
  }
}

}  // namespace

void check(const Settings& settings, const Options& options) {
  if (!options.node) {
    throw Usage{"say which node this is: --node=1, another number for each node of a cluster"};
  }
  if (options.dev && !options.data.empty()) throw Usage{"--dev has temporary data: no --data"};
  if (options.bootstrap && (options.join_wait || !options.join.empty())) {
    throw Usage{"--bootstrap creates a cluster, and --join joins one; choose one of them"};
  }
  if (options.bootstrap && !options.members.empty()) {
    throw Usage{std::string(options.dev ? "--dev" : "--bootstrap") +
                " creates a cluster of this node alone, and --members one of several nodes; choose "
                "one of them"};
  }
  if (!options.restore.empty() && !options.bootstrap && options.members.empty()) {
    throw Usage{"--restore is for a new cluster: add --bootstrap or --members"};
  }
  if (options.keep_ttls && options.restore.empty()) throw Usage{"--keep-ttls needs --restore"};
  if (options.http == options.raft && options.http.port != 0) {
    throw Usage{"--http and --raft are both " + to_string(options.http) +
                "; clients and other nodes need a port each"};
  }
  check_tls(options);
  if (options.heartbeat * 3 > options.election_timeout) {
    settings.reject("heartbeat",
                    "expected at most a third of --election-timeout, or a lost "
                    "packet or two cause an election");
  }
  check_raft_address(settings, options);
  check_http_address(settings, options);
  if (const std::string slip = input::slip_in_new_path(options.data); !slip.empty()) {
    settings.reject("data", "no such directory exists, and " + slip +
                                "; correct the path, or create the directory if you mean it");
  }
}

void check_dialled_addresses(const Settings& settings, const Options& options,
                             std::vector<std::string>& warnings) {
  const auto check_one = [&](const std::string& name, const std::string& address) {
    if (address.empty() || input::is_dialable(address)) return;
    const std::string why =
        "no other host can dial " + address + "; name one host, and a port from 1";
    if (options.dev || !raft::NodeFiles(options.data).has_data()) settings.reject(name, why);
    warnings.push_back("--" + name + ": " + why);
  };
  check_one("advertise-http", options.advertise_http);
  check_one("advertise-raft", options.advertise_raft);
  for (const raft::Address& address : options.join) check_one("join", to_string(address));
}

}  // namespace kv
