#include "kvserver/commands/authority.hpp"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <stdexcept>
#include <string_view>
#include <utility>

#include <libraft/settings.hpp>

namespace kv {
namespace {

constexpr int authority_days = 3650;

using Extensions = std::vector<std::pair<int, std::string>>;

void require_openssl(bool has_worked) {
  if (has_worked) return;
  const char* const reason = ::ERR_reason_error_string(::ERR_get_error());
  throw std::runtime_error(std::string("OpenSSL failed: ") + (reason != nullptr ? reason : "?"));
}

template <class Object, class Free>
std::shared_ptr<Object> owned(Object* object, Free release) {
  require_openssl(object != nullptr);
  return {object, release};
}

std::shared_ptr<BIO> bio_of(const std::string& text) {
  return owned(::BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), ::BIO_free);
}

// A password callback that always fails. Otherwise OpenSSL would prompt on the terminal.
int refuse_password(char*, int, int, void*) { return -1; }

template <class Write>
std::string pem_text(Write write_to) {
  const auto memory = owned(::BIO_new(::BIO_s_mem()), ::BIO_free);
  require_openssl(write_to(memory.get()) == 1);
  std::string text(::BIO_ctrl_pending(memory.get()), '\0');
  require_openssl(::BIO_read(memory.get(), text.data(), static_cast<int>(text.size())) > 0);
  return text;
}

std::vector<std::shared_ptr<X509>> certificates_in(const std::string& text) {
  std::vector<std::shared_ptr<X509>> all;
  const auto rest = bio_of(text);
  while (X509* const next = ::PEM_read_bio_X509(rest.get(), nullptr, refuse_password, nullptr)) {
    all.push_back(owned(next, ::X509_free));
  }
  ::ERR_clear_error();
  return all;
}

std::string bytes_of(const ASN1_STRING* value) {
  return {reinterpret_cast<const char*>(::ASN1_STRING_get0_data(value)),
          static_cast<std::size_t>(::ASN1_STRING_length(value))};
}

std::string common_name_of(const X509* certificate) {
  const X509_NAME* const subject = ::X509_get_subject_name(certificate);
  const int at = ::X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  return at < 0 ? "" : bytes_of(::X509_NAME_ENTRY_get_data(::X509_NAME_get_entry(subject, at)));
}

std::string text_of_name(GENERAL_NAME* name) {
  if (name->type != GEN_DNS && name->type != GEN_IPADD) {
    return pem_text([&](BIO* to) { return ::GENERAL_NAME_print(to, name); });
  }
  std::string bytes = bytes_of(static_cast<ASN1_STRING*>(::GENERAL_NAME_get0_value(name, nullptr)));
  if (name->type == GEN_DNS) return bytes;
  const std::size_t length = bytes.size();
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (length != sizeof(in_addr) && length != sizeof(in6_addr)) return "(an invalid address)";
  return ::inet_ntop(length == sizeof(in_addr) ? AF_INET : AF_INET6, bytes.data(), text.data(),
                     text.size());
}

bool is_ip_address(const std::string& host) {
  in6_addr bytes{};
  return ::inet_pton(AF_INET, host.c_str(), &bytes) == 1 ||
         ::inet_pton(AF_INET6, host.c_str(), &bytes) == 1;
}

// Generates a private key and its certificate. If `issuer` is null, the certificate is self-signed.
KeyPair certify(const std::string& name, int days, const Extensions& extensions, X509* issuer,
                EVP_PKEY* issuer_key) {
  const auto key = owned(::EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), ::EVP_PKEY_free);
  const auto certificate = owned(::X509_new(), ::X509_free);
  X509* const made = certificate.get();
  if (issuer == nullptr) {
    issuer = made;
    issuer_key = key.get();
  }
  const auto serial = owned(::BN_new(), ::BN_free);
  const auto subject = owned(::X509_NAME_new(), ::X509_NAME_free);
  require_openssl(::X509_set_version(made, X509_VERSION_3) == 1 &&
                  ::BN_rand(serial.get(), 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
                  ::BN_to_ASN1_INTEGER(serial.get(), ::X509_get_serialNumber(made)) != nullptr &&
                  // Backdate the certificate by a day, for hosts whose clocks are behind.
                  ::X509_time_adj_ex(::X509_getm_notBefore(made), -1, 0, nullptr) != nullptr &&
                  ::X509_time_adj_ex(::X509_getm_notAfter(made), days, 0, nullptr) != nullptr &&
                  ::X509_NAME_add_entry_by_NID(subject.get(), NID_commonName, MBSTRING_ASC,
                                               reinterpret_cast<const unsigned char*>(name.c_str()),
                                               -1, -1, 0) == 1 &&
                  ::X509_set_subject_name(made, subject.get()) == 1 &&
                  ::X509_set_issuer_name(made, ::X509_get_subject_name(issuer)) == 1 &&
                  ::X509_set_pubkey(made, key.get()) == 1);
  X509V3_CTX signing{};
  ::X509V3_set_ctx(&signing, issuer, made, nullptr, nullptr, 0);
  for (const auto& [id, value] : extensions) {
    const auto extension =
        owned(::X509V3_EXT_conf_nid(nullptr, &signing, id, value.c_str()), ::X509_EXTENSION_free);
    require_openssl(::X509_add_ext(made, extension.get(), -1) == 1);
  }
  // With a null digest, OpenSSL uses the default digest for the key type.
  require_openssl(::X509_sign(made, issuer_key, nullptr) > 0);
  return {pem_text([&](BIO* to) { return ::PEM_write_bio_X509(to, made); }), pem_text([&](BIO* to) {
            return ::PEM_write_bio_PrivateKey(to, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
          })};
}

}  // namespace

bool is_certifiable(const std::string& host) {
  if (is_ip_address(host)) return !raft::is_wildcard({host, 0});
  const std::string name = "." + host.substr(host.starts_with("*.") ? 2 : 0);
  const auto is_legal = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.';
  };
  // Reject a name whose last label is numeric, because it is a mistyped IP address.
  const bool ends_in_word =
      name.find_first_not_of("0123456789.", name.rfind('.')) != std::string::npos;
  return name.size() <= 254 && std::ranges::all_of(name, is_legal) && ends_in_word &&
         name.find("..") == std::string::npos && name.find(".-") == std::string::npos;
}

bool is_certified(const std::string& certificate, const std::string& host) {
  const auto all = certificates_in(certificate);
  if (all.empty()) return false;
  const std::shared_ptr<X509>& parsed = all.front();
  if (is_ip_address(host)) return ::X509_check_ip_asc(parsed.get(), host.c_str(), 0) == 1;
  return ::X509_check_host(parsed.get(), host.data(), host.size(), 0, nullptr) == 1;
}

std::optional<CertificateTerms> terms_of(const std::string& certificate) {
  const auto all = certificates_in(certificate);
  if (all.empty()) return std::nullopt;
  const X509* const own = all.front().get();
  CertificateTerms terms;
  const std::shared_ptr<GENERAL_NAMES> names(
      static_cast<GENERAL_NAMES*>(::X509_get_ext_d2i(own, NID_subject_alt_name, nullptr, nullptr)),
      ::GENERAL_NAMES_free);
  for (int at = 0; at < sk_GENERAL_NAME_num(names.get()); ++at) {
    terms.names.push_back(text_of_name(sk_GENERAL_NAME_value(names.get(), at)));
  }
  // If there are no subject alternative names, use the common name as the host name, as some TLS
  // clients do.
  const std::string common = common_name_of(own);
  if (terms.names.empty() && is_certifiable(common)) terms.names.push_back(common);
  int days = 0;
  int seconds = 0;
  require_openssl(::ASN1_TIME_diff(&days, &seconds, ::X509_get0_notBefore(own),
                                   ::X509_get0_notAfter(own)) == 1);
  terms.days = std::max(days - 1, 1);  // Excludes the day that certify() adds by backdating.
  return terms;
}

KeyPair Authority::create() {
  // Give each CA a unique name, so that one file can hold both the old and the new CA during a
  // rotation.
  return certify("kvserver CA " + random_hex(4), authority_days,
                 {{NID_basic_constraints, "critical,CA:TRUE"},
                  {NID_key_usage, "critical,keyCertSign,cRLSign"},
                  {NID_subject_key_identifier, "hash"}},
                 nullptr, nullptr);
}

Authority::Authority(const KeyPair& own) {
  key_.reset(::PEM_read_bio_PrivateKey(bio_of(own.key).get(), nullptr, refuse_password, nullptr),
             ::EVP_PKEY_free);
  if (!key_) throw std::runtime_error("the CA's key is no PEM text, or has a password");
  // During a CA rotation the file holds both CAs, so pick the one that matches the key.
  auto all = certificates_in(own.certificate);
  auto next = std::ranges::find_if(
      all, [&](const auto& each) { return ::X509_check_private_key(each.get(), key_.get()) == 1; });
  if (next == all.end())
    throw std::runtime_error("the CA's key does not belong to its certificate");
  certificate_ = *next;
  while (next != all.end() && ::X509_self_signed(next->get(), 0) != 1) {
    const std::shared_ptr<X509> link = *next;
    intermediates_ += pem_text([&](BIO* to) { return ::PEM_write_bio_X509(to, link.get()); });
    all.erase(next);
    next = std::ranges::find_if(all, [&](const auto& each) {
      return ::X509_check_issued(each.get(), link.get()) == X509_V_OK;
    });
  }
}

KeyPair Authority::issue(const std::string& name, const std::vector<std::string>& hosts,
                         int days) const {
  std::string names;
  for (const std::string& host : hosts) {
    names.append(names.empty() ? "" : ",").append(is_ip_address(host) ? "IP:" : "DNS:");
    names.append(host);
  }
  KeyPair made = certify(name, days,
                         {{NID_basic_constraints, "critical,CA:FALSE"},
                          {NID_key_usage, "critical,digitalSignature"},
                          {NID_ext_key_usage, "serverAuth,clientAuth"},
                          {NID_subject_key_identifier, "hash"},
                          {NID_authority_key_identifier, "keyid,issuer"},
                          {NID_subject_alt_name, names}},
                         certificate_.get(), key_.get());
  made.certificate += intermediates_;
  return made;
}

std::string random_hex(int bytes) {
  std::vector<unsigned char> drawn(static_cast<std::size_t>(bytes));
  require_openssl(::RAND_bytes(drawn.data(), bytes) == 1);
  constexpr std::string_view digits = "0123456789abcdef";
  std::string text;
  for (const unsigned byte : drawn) text.append({digits[byte / 16], digits[byte % 16]});
  return text;
}

}  // namespace kv
