// A certificate authority for one cluster. It reads and writes no files.
#pragma once

#include <openssl/types.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace kv {

/// A certificate and its private key, as PEM text.
struct KeyPair {
  std::string certificate;
  std::string key;
};

/// Whether a certificate can be issued for `host`. `host` must be the IP address of a single host,
/// or a DNS name with an optional "*." prefix.
bool is_certifiable(const std::string& host);

/// Whether the first certificate in a PEM text is valid for this address or name.
bool is_certified(const std::string& certificate, const std::string& host);

/// The properties of a certificate that a renewal preserves.
struct CertificateTerms {
  /// The names in the certificate. They are not validated; check them with is_certifiable().
  std::vector<std::string> names;
  int days = 0;  ///< The lifetime, as the `days` argument of Authority::issue().
};

/// Reads the first certificate in a PEM text. Returns nothing if there is none.
std::optional<CertificateTerms> terms_of(const std::string& certificate);

/// All functions throw std::runtime_error if OpenSSL fails.
class Authority {
 public:
  /// Generates the certificate and private key of a new CA, valid for ten years.
  static KeyPair create();

  /// Throws if `own` does not hold a certificate and its matching key, or if OpenSSL fails.
  explicit Authority(const KeyPair& own);

  /// Issues a node's certificate for both server and client use. All `hosts` must pass
  /// is_certifiable(). Intermediate CAs are appended, so that clients which trust only the root
  /// accept the certificate.
  KeyPair issue(const std::string& name, const std::vector<std::string>& hosts, int days) const;

 private:
  std::shared_ptr<X509> certificate_;
  std::shared_ptr<EVP_PKEY> key_;
  std::string intermediates_;  // The PEM chain from this CA upwards, excluding the root.
};

/// Returns `bytes` cryptographically random bytes in hexadecimal. Throws if OpenSSL fails.
std::string random_hex(int bytes);

}  // namespace kv
