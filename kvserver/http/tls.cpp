#include "kvserver/http/tls.hpp"

#include <openssl/x509v3.h>

#include <boost/asio/ssl/context.hpp>

namespace kv {
namespace {

using boost::asio::ssl::context;

HttpTls context_of(const raft::TlsContext& read) {
  ::SSL_CTX_up_ref(read.native.get());
  return std::make_shared<context>(read.native.get());
}

}  // namespace

HttpTls server_tls(const raft::TlsContext& read) {
  HttpTls tls = context_of(read);
  tls->set_options(context::default_workarounds);
  // Clients get the certificates of the first file only.
  ::SSL_CTX_set_mode(tls->native_handle(), SSL_MODE_NO_AUTO_CHAIN);
  return tls;
}

CertificateExpiry first_expiry(const raft::TlsContext& read) {
  const auto& [expires_at, subject] = read.first_to_expire;
  const auto time = static_cast<std::uint64_t>(expires_at);
  if (subject.empty()) return {time, "this node's certificate"};
  return {time, "the CA certificate '" + subject.substr(1) + "'", true};  // From "/CN=ca".
}

std::vector<std::string> certified_names(const HttpTls& tls) {
  const X509* const own = tls ? ::SSL_CTX_get0_certificate(tls->native_handle()) : nullptr;
  if (own == nullptr) return {};
  const std::unique_ptr<GENERAL_NAMES, decltype(&::GENERAL_NAMES_free)> all(
      static_cast<GENERAL_NAMES*>(::X509_get_ext_d2i(own, NID_subject_alt_name, nullptr, nullptr)),
      ::GENERAL_NAMES_free);
  std::vector<std::string> names;
  for (int at = 0; at < sk_GENERAL_NAME_num(all.get()); ++at) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(all.get(), at);
    if (name->type != GEN_DNS) continue;
    names.emplace_back(reinterpret_cast<const char*>(::ASN1_STRING_get0_data(name->d.dNSName)),
                       static_cast<std::size_t>(::ASN1_STRING_length(name->d.dNSName)));
  }
  return names;
}

raft::Result<ClientTls> read_client_tls(const std::string& authority) {
  const auto read = raft::read_tls({"", "", authority});
  if (!read) return read.error();
  const HttpTls tls = context_of(*read);
  tls->set_verify_mode(boost::asio::ssl::verify_peer);
  boost::system::error_code error;
  if (authority.empty()) {
    tls->set_default_verify_paths(error);
  } else {
    // The cluster's authority may be an intermediate one, whose issuer is not trusted.
    ::X509_STORE_set_flags(::SSL_CTX_get_cert_store(tls->native_handle()),
                           X509_V_FLAG_PARTIAL_CHAIN);
  }
  return ClientTls{tls, authority.empty(), read->warnings};
}

}  // namespace kv
