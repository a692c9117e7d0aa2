#include "tests/support/tls_peer.hpp"

#include <openssl/err.h>
#include <openssl/hmac.h>

#include <array>

namespace test {
namespace {

unsigned char* octets(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }

std::string big_endian(std::uint64_t number, std::size_t size) {
  std::string text(size, '\0');
  for (; size > 0; number >>= 8) text[--size] = static_cast<char>(number & 0xff);
  return text;
}

std::string hmac(const std::string& key, std::string text) {
  std::string mac(32, '\0');
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), octets(text), text.size(),
       octets(mac), nullptr);
  return mac;
}

// Returns the ciphertext and its tag.
std::string aes_gcm(std::string key, std::string nonce, std::string header, std::string text) {
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> cipher(
      EVP_CIPHER_CTX_new(), &EVP_CIPHER_CTX_free);
  std::string tag(16, '\0');
  int size = 0;
  EVP_EncryptInit(cipher.get(), EVP_aes_128_gcm(), octets(key), octets(nonce));
  EVP_EncryptUpdate(cipher.get(), nullptr, &size, octets(header), static_cast<int>(header.size()));
  EVP_EncryptUpdate(cipher.get(), octets(text), &size, octets(text), static_cast<int>(text.size()));
  EVP_EncryptFinal(cipher.get(), octets(tag), &size);
  EVP_CIPHER_CTX_ctrl(cipher.get(), EVP_CTRL_GCM_GET_TAG, 16, tag.data());
  return text + tag;
}

std::string record_header(int type, std::size_t size) {
  return static_cast<char>(type) + std::string("\3\3") + big_endian(size, 2);
}

void note_secret(const SSL* session, const char* line) {
  const std::string text = line;
  if (!text.starts_with("CLIENT_TRAFFIC_SECRET_0 ")) return;
  auto& secret = *static_cast<std::string*>(SSL_get_app_data(session));
  for (std::size_t at = text.rfind(' ') + 1; at < text.size(); at += 2) {
    secret += static_cast<char>(std::stoi(text.substr(at, 2), nullptr, 16));
  }
}

SSL_CTX* client_context() {
  static SSL_CTX* const constant = [] {
    SSL_CTX* const context = SSL_CTX_new(TLS_client_method());
    SSL_CTX_set_cipher_list(context, "ECDHE-ECDSA-AES128-GCM-SHA256");
    SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");
    SSL_CTX_set1_groups_list(context, "P-256");
    SSL_CTX_set_keylog_callback(context, note_secret);
    return context;
  }();
  return constant;
}

}  // namespace

TlsPeer::TlsPeer(int version, const TlsTicket& resumed, std::uint64_t options,
                 void (*prepare)(SSL*))
    : session_(SSL_new(client_context()), &SSL_free) {
  SSL* const session = session_.get();
  SSL_set_app_data(session, &secret_);
  SSL_set_options(session, options);
  SSL_set_min_proto_version(session, version);
  SSL_set_max_proto_version(session, version);
  SSL_set_session(session, resumed.get());
  SSL_set_bio(session, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  if (prepare != nullptr) prepare(session);
  SSL_connect(session);
}

void TlsPeer::take(std::string_view bytes) {
  if (bytes.empty() || error != 0) return;
  BIO_write(SSL_get_rbio(session_.get()), bytes.data(), static_cast<int>(bytes.size()));
  ERR_clear_error();
  std::array<char, SSL3_RT_MAX_PLAIN_LENGTH> record;
  int count = 0;
  while ((count = SSL_read(session_.get(), record.data(), int{record.size()})) > 0) {
    plain.append(record.data(), static_cast<std::size_t>(count));
  }
  error = ERR_GET_REASON(ERR_peek_error());
  has_closing_alert = SSL_get_error(session_.get(), count) == SSL_ERROR_ZERO_RETURN;
  ERR_clear_error();
}

std::string TlsPeer::output() {
  ERR_clear_error();
  BIO* const bio = SSL_get_wbio(session_.get());
  std::string bytes(BIO_ctrl_pending(bio), '\0');
  BIO_read(bio, bytes.data(), static_cast<int>(bytes.size()));
  return bytes;
}

std::string TlsPeer::encrypt(std::string_view text) {
  SSL_write(session_.get(), text.data(), static_cast<int>(text.size()));
  return output();
}

std::string TlsPeer::update_keys(bool asks_server_too) {
  SSL_key_update(session_.get(),
                 asks_server_too ? SSL_KEY_UPDATE_REQUESTED : SSL_KEY_UPDATE_NOT_REQUESTED);
  SSL_do_handshake(session_.get());
  return output();
}

std::string TlsPeer::closing_alert() {
  SSL_shutdown(session_.get());
  return output();
}

// A copy, since OpenSSL spoils the session of a connection that ends without a closing alert.
TlsTicket TlsPeer::ticket() const {
  return {SSL_SESSION_dup(SSL_get_session(session_.get())), &SSL_SESSION_free};
}

// RFC 8446, 5.2, and RFC 5288, 3.
std::string TlsPeer::forge(int type, std::string_view content) {
  const std::string keys = key_and_iv();
  const std::string key = keys.substr(0, 16);
  std::string nonce = keys.substr(16);
  if (SSL_version(session_.get()) == TLS1_3_VERSION) {
    const std::string number = big_endian(forged_++, 12);
    for (std::size_t i = 0; i < 12; ++i) nonce[i] = static_cast<char>(nonce[i] ^ number[i]);
    const std::string header = record_header(SSL3_RT_APPLICATION_DATA, content.size() + 17);
    return header + aes_gcm(key, nonce, header, std::string(content) + static_cast<char>(type));
  }
  const std::string number = big_endian(++forged_, 8);  // The handshake's last record had 0.
  return record_header(type, content.size() + 24) + number +
         aes_gcm(key, nonce + number, number + record_header(type, content.size()),
                 std::string(content));
}

// RFC 8446, 7.3, and RFC 5246, 6.3.
std::string TlsPeer::key_and_iv() const {
  if (SSL_version(session_.get()) == TLS1_3_VERSION) {
    const auto expand = [this](const std::string& label, std::size_t size) {
      const std::string info = big_endian(size, 2) + big_endian(label.size(), 1) + label + '\0';
      return hmac(secret_, info + '\1').substr(0, size);
    };
    return expand("tls13 key", 16) + expand("tls13 iv", 12);
  }
  std::string master(48, '\0');
  std::string randoms(64, '\0');
  SSL_SESSION_get_master_key(SSL_get_session(session_.get()), octets(master), 48);
  SSL_get_server_random(session_.get(), octets(randoms), 32);
  SSL_get_client_random(session_.get(), octets(randoms) + 32, 32);
  const std::string seed = "key expansion" + randoms;
  const std::string first = hmac(master, seed);
  return hmac(master, first + seed).substr(0, 16) +
         hmac(master, hmac(master, first) + seed).substr(0, 4);
}

std::string client_hello() { return TlsPeer(TLS1_2_VERSION).output().substr(5); }

}  // namespace test
