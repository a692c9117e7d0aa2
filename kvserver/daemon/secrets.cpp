#include "kvserver/daemon/secrets.hpp"

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <ctime>
#include <filesystem>
#include <iterator>
#include <utility>

#include <libraft/node.hpp>
#include <libraft/settings.hpp>
#include <libraft/tls.hpp>
#include "kvserver/config/exit_code.hpp"
#include "kvserver/input/paths.hpp"

namespace kv {
namespace {

struct FileSetting {
  const char* name;
  const std::string& path;
};

// raft::read_tls(), whose error names the setting if it hides a path.
raft::Result<raft::TlsContext> read_files(FileSetting certificate, FileSetting key,
                                          FileSetting authority) {
  auto tls = raft::read_tls({certificate.path, key.path, authority.path});
  if (tls) return tls;
  raft::Error error = tls.error();
  // The files are read in this order. If two settings have one value, the first has failed.
  for (const auto& [name, path] : {certificate, key, authority}) {
    boost::replace_all(error.detail, "'" + raft::without_secrets(path) + "'",
                       "'" + input::shown_path(path, name) + "'");
  }
  return error;
}

raft::Result<ClientTls> read_join_tls(const Options& options) {
  if (!options.tls) return ClientTls{};
  if (options.http_tls.certificate.empty() && options.http_tls.authority.empty()) {
    return read_client_tls(options.tls->authority);
  }
  auto tls = read_client_tls(options.http_tls.authority);
  if (!tls) return raft::Error{tls.code(), "--join-ca: " + tls.error().detail};
  // Verify the host name too. The CAs trusted here (--join-ca, or else the system's) may also issue
  // certificates to hosts outside the cluster.
  tls->checks_names = true;
  return tls;
}

}  // namespace

std::vector<std::string> secret_files(const Options& options) {
  const raft::TlsFiles tls = options.tls.value_or(raft::TlsFiles{});
  std::vector<std::string> files{tls.certificate,      tls.key,
                                 tls.authority,        options.http_tls.certificate,
                                 options.http_tls.key, options.token_file};
  std::erase(files, "");
  return files;
}

Failure read_certificates(const Options& options, Secrets& secrets) {
  if (!options.tls) return {};
  const auto& [certificate, key, authority, peer_names] = *options.tls;
  auto tls = read_files({"--tls-cert", certificate}, {"--tls-key", key}, {"--tls-ca", authority});
  if (!tls) return {exit_code::usage, tls.error().detail};
  if (const auto accepted = authority.empty() ? raft::Result<void>{} : raft::check(*options.tls);
      !accepted) {
    const bool is_early = tls->valid_from > std::time(nullptr);
    return {is_early ? exit_code::failure : exit_code::usage, accepted.error().detail};
  }
  secrets.expiry = first_expiry(*tls);
  std::ranges::copy(tls->warnings, std::back_inserter(secrets.warnings));
  secrets.tls = server_tls(*tls);

  const raft::TlsFiles& http = options.http_tls;
  // For --join-ca alone, read_contacts() reports an error, and must be the only reader of a pipe.
  std::error_code ignored;
  if (http.certificate.empty() && !std::filesystem::is_regular_file(http.authority, ignored)) {
    return {};
  }
  tls = read_files({"--http-cert", http.certificate}, {"--http-key", http.key},
                   {"--join-ca", http.authority});
  if (tls) std::ranges::copy(tls->warnings, std::back_inserter(secrets.warnings));
  if (http.certificate.empty()) return {};
  if (!tls) return {exit_code::usage, tls.error().detail};
  secrets.tls = server_tls(*tls);
  if (const CertificateExpiry expiry = first_expiry(*tls); expiry.time < secrets.expiry.time) {
    secrets.expiry = {expiry.time, expiry.name + " for clients"};
  }
  return {};
}

Failure read_secrets(const Options& options, Secrets& secrets) {
  if (!options.token_file.empty()) {
    auto tokens = Tokens::read(options.token_file);
    if (!tokens) return {exit_code::usage, tokens.error().detail};
    secrets.tokens = *std::move(tokens);
    secrets.warnings = secrets.tokens->warnings();
  }
  return read_certificates(options, secrets);
}

raft::Result<Contacts> read_contacts(const Options& options) {
  const auto tls = read_join_tls(options);
  if (!tls) return tls.error();
  if (options.join_token_file.empty()) return Contacts{options.join, *tls, ""};
  const auto token = read_token(options.join_token_file, Right::admin, "--join-token-file");
  if (!token) return token.error();
  return Contacts{options.join, *tls, options.join_lacks_tls() ? "" : *token};
}

Failure refuse_token_without_tls(const Options& options) {
  if (!options.join_lacks_tls() || options.join_token_file.empty()) return {};
  return {exit_code::usage,
          "--join needs HTTPS, but this node has no TLS and would send its token in "
          "clear text; add --tls-cert and --tls-key, or write http:// if the cluster has no TLS"};
}

}  // namespace kv
