#include "kvserver/http/tls.hpp"

#include <openssl/x509v3.h>
#include <array>

#include <boost/asio/ssl/context.hpp>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <new>
#include <optional>
#include <string_view>

namespace kv {
namespace {

using boost::asio::ssl::context;

constexpr std::size_t pem_bytes_max = std::size_t{1} << 20;

// Absent: it cannot be read, or only once, as a pipe.
std::optional<std::string> text_of(const std::string& file) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(file, ignored)) return std::nullopt;
  std::ifstream stream(file, std::ios::binary);
  if (!stream) return std::nullopt;
  return std::string(std::istreambuf_iterator<char>(stream), {});
}

// OpenSSL names the step that has failed. This names the cause, where the file shows it.
std::string cause_in(const std::string& file, bool is_key, boost::system::error_code error) {
  const std::optional<std::string> text = text_of(file);
  if (!text) return error.message();
  const auto has = [&](const char* part) { return text->find(part) != std::string::npos; };
  if (!has("-----BEGIN ")) {
    return "it is no PEM text; convert DER with openssl, and save UTF-16 as UTF-8";
  }
  if (has("ENCRYPTED")) {
    return "the key in it has a password; remove that with: openssl pkey -in FILE -out NEW";
  }
  if (has(" -----BEGIN ") || has("\t-----BEGIN ")) {
    return "its lines are indented; remove the blanks before them";
  }
  const bool has_key = has("PRIVATE KEY-----");
  const bool has_certificate = has("CERTIFICATE-----");
  if (is_key && !has_key) {
    return has_certificate ? "it has a certificate, and no private key" : "it has no private key";
  }
  if (!is_key && !has_certificate) {
    return has_key ? "it has a private key, and no certificate" : "it has no certificate";
  }
  return error.message();
}

// Lets `load` read the file, unless that is too large.
template <class Load>
raft::Result<void> load_pem(std::string_view what, const std::string& file, Load load) {
  std::error_code no_size;
  const bool is_too_large = std::filesystem::file_size(file, no_size) > pem_bytes_max && !no_size;
  boost::system::error_code error;
  if (!is_too_large) {
    load(error);
    if (!error) return {};
  }
  std::string text = "cannot use the ";
  text.append(what).append(" '").append(file).append("': ");
  text.append(is_too_large ? "it is larger than 1MiB" : cause_in(file, what == "key", error));
  return raft::Error{raft::Errc::invalid_argument, std::move(text)};
}

raft::Result<void> load_authority(context& tls, const std::string& file) {
  return load_pem("CA", file, [&](auto& error) { tls.load_verify_file(file, error); });
}

// `tls` has loaded the file `certificate`.
raft::Result<void> load_key(context& tls, const std::string& certificate, const std::string& key) {
  X509* const own = ::SSL_CTX_get0_certificate(tls.native_handle());
  STACK_OF(X509)* later = nullptr;
  ::SSL_CTX_get0_chain_certs(tls.native_handle(), &later);
  // A context without a certificate takes any key.
  context holder(context::tls_server);
  holder.set_password_callback([](auto, auto) { return std::string(); });
  const auto loaded = load_pem(
      "key", key, [&](auto& error) { holder.use_private_key_file(key, context::pem, error); });
  if (!loaded) return loaded.error();
  EVP_PKEY* const secret = ::SSL_CTX_get0_privatekey(holder.native_handle());
  if (::X509_check_private_key(own, secret) == 1 &&
      ::SSL_CTX_use_PrivateKey(tls.native_handle(), secret) == 1) {
    return {};
  }
  std::string why =
      ::EVP_PKEY_get_base_id(::X509_get0_pubkey(own)) == ::EVP_PKEY_get_base_id(secret)
          ? "it does not belong to the certificate '" + certificate + "'"
          : "the certificate has another type of key";
  for (int i = 0; i < sk_X509_num(later); ++i) {
    if (::X509_check_private_key(sk_X509_value(later, i), secret) != 1) continue;
    why = "its certificate is not the first in '" + certificate + "'; put it before those of CAs";
  }
  ::ERR_clear_error();
  return raft::Error{raft::Errc::invalid_argument, "cannot use the key '" + key + "': " + why};
}

// With a client in memory that accepts any certificate. A key may load and have no signature
// scheme.
bool can_shake_hands(context& server) {
  context client(context::tls_client);
  using Tls = std::unique_ptr<SSL, decltype(&::SSL_free)>;
  const Tls connecting(::SSL_new(client.native_handle()), &::SSL_free);
  const Tls accepting(::SSL_new(server.native_handle()), &::SSL_free);
  BIO* one = nullptr;
  BIO* other = nullptr;
  if (!connecting || !accepting ||
      ::BIO_new_bio_pair(&one, pem_bytes_max, &other, pem_bytes_max) != 1) {
    throw std::bad_alloc();
  }
  ::SSL_set_bio(connecting.get(), one, one);
  ::SSL_set_bio(accepting.get(), other, other);
  bool is_done = false;
  for (int flights = 0; flights < 4 && !is_done; ++flights) {
    ::SSL_connect(connecting.get());
    is_done = ::SSL_accept(accepting.get()) == 1;
  }
  ::ERR_clear_error();
  return is_done;
}

std::uint64_t expiry_of(const X509* certificate) {
  std::tm time{};
  if (::ASN1_TIME_to_tm(::X509_get0_notAfter(certificate), &time) != 1) return 0;
  return static_cast<std::uint64_t>(::timegm(&time));
}

std::string subject_of(const X509* certificate) {
  std::array<char, 256> text{};
  ::X509_NAME_oneline(::X509_get_subject_name(certificate), text.data(), int{text.size()});
  return text.data() + 1;  // After the slash of "/CN=ca".
}

}  // namespace

raft::Result<HttpTls> read_server_tls(const std::string& certificate, const std::string& key,
                                      const std::string& authority) {
  const auto tls = std::make_shared<context>(context::tls_server);
  tls->set_options(context::default_workarounds | context::no_tlsv1 | context::no_tlsv1_1);
  // Else OpenSSL would ask at the terminal.
  tls->set_password_callback([](auto, auto) { return std::string(); });
  auto loaded = load_pem("certificate", certificate,
                         [&](auto& error) { tls->use_certificate_chain_file(certificate, error); });
  if (!loaded) return loaded.error();
  loaded = load_key(*tls, certificate, key);
  if (!loaded) return loaded.error();
  if (!authority.empty()) loaded = load_authority(*tls, authority);
  if (!loaded) return loaded.error();
  // Clients get the certificates of the first file only.
  ::SSL_CTX_set_mode(tls->native_handle(), SSL_MODE_NO_AUTO_CHAIN);
  if (!can_shake_hands(*tls)) {
    return raft::Error{raft::Errc::invalid_argument,
                       "no handshake works with the certificate '" + certificate +
                           "': use a key of a common type, such as P-256 or RSA 2048"};
  }
  return tls;
}

// The files may hold certificates of other chains too, such as a CA that has been replaced.
CertificateExpiry first_expiry(const HttpTls& tls) {
  if (!tls) return {};
  SSL_CTX* const server = tls->native_handle();
  X509* const own = ::SSL_CTX_get0_certificate(server);
  STACK_OF(X509)* intermediates = nullptr;
  ::SSL_CTX_get0_chain_certs(server, &intermediates);
  const std::unique_ptr<X509_STORE_CTX, decltype(&::X509_STORE_CTX_free)> search(
      ::X509_STORE_CTX_new(), &::X509_STORE_CTX_free);
  if (!search) throw std::bad_alloc();
  ::X509_STORE_CTX_init(search.get(), ::SSL_CTX_get_cert_store(server), own, intermediates);
  // A verification that fails still builds as much of the chain as there is.
  ::X509_verify_cert(search.get());
  ::ERR_clear_error();

  CertificateExpiry first{expiry_of(own), "this node's certificate"};
  const STACK_OF(X509)* const chain = ::X509_STORE_CTX_get0_chain(search.get());
  for (int i = 1; i < sk_X509_num(chain); ++i) {
    const X509* const issuer = sk_X509_value(chain, i);
    if (expiry_of(issuer) < first.time) {
      first = {expiry_of(issuer), "the CA certificate '" + subject_of(issuer) + "'", true};
    }
  }
  return first;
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
  const auto tls = std::make_shared<context>(context::tls_client);
  tls->set_verify_mode(boost::asio::ssl::verify_peer);
  boost::system::error_code error;
  if (authority.empty()) {
    tls->set_default_verify_paths(error);
  } else if (const auto loaded = load_authority(*tls, authority); !loaded) {
    return loaded.error();
  } else {
    // The cluster's authority may be an intermediate one, whose issuer is not trusted.
    ::X509_STORE_set_flags(::SSL_CTX_get_cert_store(tls->native_handle()),
                           X509_V_FLAG_PARTIAL_CHAIN);
  }
  return ClientTls{tls, authority.empty()};
}

}  // namespace kv
