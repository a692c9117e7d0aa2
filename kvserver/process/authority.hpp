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

/// Whether a certificate can name it: an IP address of one host, or a DNS name, perhaps with "*."
/// in front.
bool is_certifiable(const std::string& host);

/// Whether the first certificate in a PEM text is valid for this address or name.
bool is_certified(const std::string& certificate, const std::string& host);

/// What a renewal keeps of a certificate.
struct CertificateTerms {
  std::vector<std::string> names;  ///< Those of other kinds than hosts are not certifiable.
  int days = 0;                    ///< With these, Authority::issue() gives the same lifetime.
};

/// Of the first certificate in a PEM text. Absent: it has none.
std::optional<CertificateTerms> terms_of(const std::string& certificate);

/// All functions throw std::runtime_error if OpenSSL fails.
class Authority {
 public:
  /// The files of a new authority, which is valid for ten years.
  static KeyPair create();

  /// Also throws if the text is no certificate with its key.
  explicit Authority(const KeyPair& own);

  /// For a node, as a server and as a client. All `hosts` are certifiable. An intermediate CA
  /// follows the new certificate in its text, so that clients which trust only the root accept it.
  KeyPair issue(const std::string& name, const std::vector<std::string>& hosts, int days) const;

 private:
  std::shared_ptr<X509> certificate_;
  std::shared_ptr<EVP_PKEY> key_;
  std::string intermediates_;  // As PEM text, from this CA up to its root, without that.
};

/// Twice as many hexadecimal digits as `bytes`, fit for a secret. Throws as above.
std::string random_hex(int bytes);

}  // namespace kv
