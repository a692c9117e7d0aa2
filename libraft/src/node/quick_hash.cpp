#include "node/quick_hash.hpp"

#include <openssl/evp.h>

#include <array>
#include <cstdint>
#include <limits>

namespace raft::node {
namespace {

class Gmac final : public replica::Hash {
 public:
  Gmac() {
    const std::array<unsigned char, 16> zeros{};  // Both the key and the nonce.
    works_ = context_ && EVP_EncryptInit_ex(context_.get(), EVP_aes_128_gcm(), nullptr,
                                            zeros.data(), zeros.data()) == 1;
  }

  void add(BytesView bytes) override {
    while (works_ && !bytes.empty()) {
      const BytesView piece = bytes.substr(0, std::numeric_limits<int>::max());
      int written = 0;
      works_ = EVP_EncryptUpdate(context_.get(), nullptr, &written,
                                 reinterpret_cast<const unsigned char*>(piece.data()),
                                 static_cast<int>(piece.size())) == 1;
      bytes.remove_prefix(piece.size());
    }
  }

  Result<std::uint64_t> finish() override {
    std::array<unsigned char, 8> tag{};
    int written = 0;
    if (!works_ || EVP_EncryptFinal_ex(context_.get(), tag.data(), &written) != 1 ||
        EVP_CIPHER_CTX_ctrl(context_.get(), EVP_CTRL_GCM_GET_TAG, tag.size(), tag.data()) != 1) {
      return Error{Errc::busy, "OpenSSL cannot compute AES-128-GCM"};
    }
    std::uint64_t digest = 0;
    for (const unsigned char byte : tag) digest = digest << 8 | byte;
    return digest;
  }

 private:
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> context_{
      EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free};
  bool works_ = false;
};

}  // namespace

std::unique_ptr<replica::Hash> quick_hash() { return std::make_unique<Gmac>(); }

}  // namespace raft::node
