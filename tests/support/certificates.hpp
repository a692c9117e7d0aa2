// Certificates for tests, made when they run.
#pragma once

#include <openssl/types.h>

#include <chrono>
#include <filesystem>
#include <memory>
#include <string>

#include <libraft/options.hpp>

namespace test {

/// Signs certificates. All files lie in a folder that goes away with it.
class Authority {
 public:
  struct Certificate {
    std::shared_ptr<EVP_PKEY> key;
    std::shared_ptr<X509> x509;
  };

  /// An intermediate one if it has an issuer.
  explicit Authority(std::chrono::seconds validity = std::chrono::hours(24),
                     const Authority* issuer = nullptr);
  ~Authority();
  Authority(const Authority&) = delete;
  Authority& operator=(const Authority&) = delete;

  /// A new key with a certificate that is valid until `validity` from now; negative: it has
  /// expired. Files of the same name are replaced.
  raft::TlsFiles issue(const std::string& name,
                       std::chrono::seconds validity = std::chrono::hours(24),
                       const char* curve = "P-256") const;

  /// The file of a new key, of another type than those of issue().
  std::string key_of_another_type() const;

  /// The common name in its own certificate.
  const std::string& name() const { return name_; }

  /// Its own certificate.
  std::string file() const { return folder_ / "authority.pem"; }

 private:
  std::filesystem::path folder_;
  std::string name_;
  Certificate self_;
};

}  // namespace test
