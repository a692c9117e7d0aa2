#include "tests/support/certificates.hpp"

#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <catch2/catch.hpp>
#include <cstdio>
#include <cstdlib>
#include <system_error>

namespace test {
namespace {

constexpr long day = 24 * 60 * 60;

using Certificate = Authority::Certificate;

long next_number() {
  static long last = 0;
  return ++last;
}

// Signed by itself without an issuer.
Certificate make(const std::string& name, long valid_for, const Certificate* issuer, bool may_sign,
                 const char* curve = "P-256") {
  const Certificate made{{EVP_EC_gen(curve), &EVP_PKEY_free}, {X509_new(), &X509_free}};
  const Certificate& signer = issuer == nullptr ? made : *issuer;
  X509* const certificate = made.x509.get();
  X509_set_version(certificate, 2);  // X.509v3.
  ASN1_INTEGER_set(X509_get_serialNumber(certificate), next_number());
  X509_gmtime_adj(X509_getm_notBefore(certificate), std::min(valid_for, 0L) - day);
  X509_gmtime_adj(X509_getm_notAfter(certificate), valid_for);
  X509_NAME* const subject = X509_NAME_new();
  X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8,
                             reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1, 0);
  X509_set_subject_name(certificate, subject);
  X509_NAME_free(subject);
  X509_set_issuer_name(certificate, X509_get_subject_name(signer.x509.get()));
  X509_set_pubkey(certificate, made.key.get());
  if (may_sign) {
    X509_EXTENSION* const is_authority =
        X509V3_EXT_conf_nid(nullptr, nullptr, NID_basic_constraints, "critical,CA:TRUE");
    X509_add_ext(certificate, is_authority, -1);
    X509_EXTENSION_free(is_authority);
  }
  REQUIRE(X509_sign(certificate, signer.key.get(), EVP_sha256()) > 0);
  return made;
}

template <class Write>
void write_file(const std::string& path, Write write) {
  std::FILE* const file = std::fopen(path.c_str(), "w");
  REQUIRE(file != nullptr);
  REQUIRE(write(file) == 1);
  REQUIRE(std::fclose(file) == 0);
}

void write_certificate(const std::string& path, const Certificate& certificate) {
  write_file(path, [&](std::FILE* file) { return PEM_write_X509(file, certificate.x509.get()); });
}

void write_key(const std::string& path, const EVP_PKEY* key) {
  write_file(path, [&](std::FILE* file) {
    return PEM_write_PrivateKey(file, key, nullptr, nullptr, 0, nullptr, nullptr);
  });
}

}  // namespace

// OpenSSL tells authorities apart by their names.
Authority::Authority(std::chrono::seconds validity, const Authority* issuer)
    : name_("authority " + std::to_string(next_number())),
      self_(make(name_, static_cast<long>(validity.count()), issuer ? &issuer->self_ : nullptr,
                 true)) {
  std::string name = std::filesystem::temp_directory_path() / "raft-certificates-XXXXXX";
  REQUIRE(::mkdtemp(name.data()) != nullptr);
  folder_ = name;
  write_certificate(file(), self_);
}

Authority::~Authority() {
  std::error_code ignored;
  std::filesystem::remove_all(folder_, ignored);
}

raft::TlsFiles Authority::issue(const std::string& name, std::chrono::seconds validity,
                                const char* curve) const {
  const Certificate made = make(name, static_cast<long>(validity.count()), &self_, false, curve);
  raft::TlsFiles files{folder_ / (name + ".pem"), folder_ / (name + ".key"), file()};
  write_certificate(files.certificate, made);
  write_key(files.key, made.key.get());
  return files;
}

std::string Authority::key_of_another_type() const {
  const std::shared_ptr<EVP_PKEY> key(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"),
                                      &EVP_PKEY_free);
  std::string path = folder_ / "another-type.key";
  write_key(path, key.get());
  return path;
}

}  // namespace test
