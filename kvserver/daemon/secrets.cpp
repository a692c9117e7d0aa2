#include "kvserver/process/secrets.hpp"

#include <boost/algorithm/string/replace.hpp>
#include <utility>

#include <libraft/detail/pem.hpp>
#include <libraft/detail/secrets.hpp>
#include <libraft/detail/tls_verdict.hpp>
#include "kvserver/input/paths.hpp"
#include "kvserver/process/exit_code.hpp"

namespace kv {
namespace {

struct FileSetting {
  const char* name;
  const std::string& path;
};

// read_server_tls(), whose error does not quote a key that was given in place of a path.
raft::Result<HttpTls> read_tls(FileSetting certificate, FileSetting key, FileSetting authority) {
  auto tls = read_server_tls(certificate.path, key.path, authority.path);
  if (tls) return tls;
  raft::Error error = tls.error();
  // The files are read in this order. If two settings have one value, the first has failed.
  for (const auto& [name, path] : {certificate, key, authority}) {
    boost::replace_all(error.detail, "'" + path + "'", "'" + input::shown_path(path, name) + "'");
  }
  return error;
}

raft::Result<ClientTls> read_join_tls(const Options& options) {
  if (!options.tls) return ClientTls{};
  if (options.http_certificate.empty() && options.join_authority.empty()) {
    return read_client_tls(options.tls->authority);
  }
  auto tls = read_client_tls(options.join_authority);
  if (!tls)
    return raft::Error{tls.code(),
                       "--join-ca: " + raft::detail::without_secrets(tls.error().detail)};
  // Verify the host name too. The CAs trusted here (--join-ca, or else the system's) may also issue
  // certificates to hosts outside the cluster.
  tls->checks_names = true;
  return tls;
}

}  // namespace

std::vector<std::string> secret_files(const Options& options) {
  const raft::TlsFiles tls = options.tls.value_or(raft::TlsFiles{});
  std::vector<std::string> files{tls.certificate,          tls.key,          tls.authority,
                                 options.http_certificate, options.http_key, options.token_file};
  std::erase(files, "");
  return files;
}

Failure read_certificates(const Options& options, Secrets& secrets) {
  if (!options.tls) return {};
  const auto& [certificate, key, authority] = *options.tls;
  auto tls = read_tls({"--tls-cert", certificate}, {"--tls-key", key}, {"--tls-ca", authority});
  if (!tls) return {exit_code::usage, tls.error().detail};
  secrets.expiry = first_expiry(*tls);
  if (!options.http_certificate.empty()) {
    tls = read_tls({"--http-cert", options.http_certificate}, {"--http-key", options.http_key},
                   {"--join-ca", options.join_authority});
    if (!tls) return {exit_code::usage, tls.error().detail};
    const CertificateExpiry expiry = first_expiry(*tls);
    if (expiry.time < secrets.expiry.time) {
      secrets.expiry = {expiry.time, expiry.name + " for clients"};
    }
  }
  if (!authority.empty()) {
    const auto [accepted, is_not_yet_valid] = raft::detail::verdict_on(*options.tls);
    if (!accepted) {
      return {is_not_yet_valid ? exit_code::failure : exit_code::usage, accepted.error().detail};
    }
  }
  secrets.tls = *std::move(tls);
  for (const std::string& file :
       {certificate, authority, options.http_certificate, options.join_authority}) {
    const std::string warning = raft::detail::skipped_certificate(file);
    if (!warning.empty()) secrets.warnings.push_back(warning);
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
