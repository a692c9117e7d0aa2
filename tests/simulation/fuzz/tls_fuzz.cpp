// A client's steps against the TLS filter of the HTTP port. The first byte chooses the version, and
// whether the client makes a real handshake and forges records. Each step is a letter, a number
// and perhaps that many bytes.
//
// The filter's output stays bounded, its input is used up, and OpenSSL's queue of errors stays
// empty. Each side decrypts only what the other has sent. An honest client loses nothing.
#include <openssl/err.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "kvserver/http/tls_filter.hpp"
#include "tests/support/tls_peer.hpp"
#include "util/assert.hpp"

namespace {

using kv::TlsFilter;
using Input = TlsFilter::Input;

constexpr int odd_records_max = 200;  // Keeps a run short.

SSL_CTX& server_context() {
  static SSL_CTX* const constant = [] {
    EVP_PKEY* const key = EVP_EC_gen("P-256");
    X509* const certificate = X509_new();
    X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
    X509_gmtime_adj(X509_getm_notAfter(certificate), 0);
    X509_set_pubkey(certificate, key);
    X509_sign(certificate, key, EVP_sha256());
    SSL_CTX* const context = SSL_CTX_new(TLS_server_method());
    SSL_CTX_set_options(context, SSL_OP_ALL);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    RAFT_ASSERT(SSL_CTX_use_cert_and_key(context, certificate, key, nullptr, 1) == 1);
    X509_free(certificate);
    EVP_PKEY_free(key);
    ERR_clear_error();
    return context;
  }();
  return *constant;
}

class Conversation {
 public:
  explicit Conversation(std::uint8_t mode)
      : has_key_updates_((mode & 1) != 0),
        forges_((mode & 6) == 2),
        is_honest_((mode & 6) == 0),
        client_(has_key_updates_ ? TLS1_3_VERSION : TLS1_2_VERSION) {
    // With 4 the steps begin after the client's hello, and with 6 before it.
    if ((mode & 6) != 6) wire_ = client_.output();
    while ((mode & 4) == 0 && !server_.is_ready()) {
      RAFT_ASSERT(!wire_.empty());
      to_server(wire_.size());
      to_client(server_.output().size());
    }
  }

  void step(char letter, std::size_t number, std::string_view& rest) {
    const auto bytes = [&] {
      const std::string_view taken = rest.substr(0, number);
      rest.remove_prefix(taken.size());
      return taken;
    };
    const bool may_write = server_.is_ready() && !forges_ && !has_client_ended_;
    switch (letter) {
      case 'w':  // The client writes.
        if (may_write) wire_ += client_.encrypt(extend(requests_, number));
        return;
      case 'k':
        if (!may_write || !has_key_updates_) return;
        for (std::size_t i = 0; i <= number % 32 && ++odd_records_ <= odd_records_max; ++i) {
          wire_ += client_.update_keys(number >= 64);
        }
        if (odd_records_ > 100) is_honest_ = false;  // It may leave too many answers unread.
        return;
      case 'c':
        if (may_write) wire_ += client_.closing_alert();
        has_client_ended_ = true;
        return;
      case 'A':  // Forged records: an alert, a handshake message, data, and a change of cipher.
        return forge(SSL3_RT_ALERT, bytes());
      case 'H':
        return forge(SSL3_RT_HANDSHAKE, bytes());
      case 'D':
        return forge(SSL3_RT_APPLICATION_DATA, bytes());
      case 'C':
        return forge(SSL3_RT_CHANGE_CIPHER_SPEC, bytes());
      case 'R':
        for (std::size_t i = 0; i < number; ++i) forge(SSL3_RT_HANDSHAKE, hello());
        return;
      case 'i':  // The network inserts or damages bytes.
        is_honest_ = false;
        wire_ += bytes();
        return;
      case 'x':
        is_honest_ = false;
        if (number < wire_.size()) wire_[number] ^= 1;
        return;
      case '>':
        return to_server(number * number);
      case '<':
        return to_client(number * number);
      case 'r':  // The server replies.
        if (server_.is_ready() && !has_server_ended_) extend(replies_, 2 * number);
        return;
      case 's':
        if (!server_.is_ready() || sent_ != replies_.size() || is_broken()) return;
        server_.shut_down();
        has_server_ended_ = true;
        return check();
      default:
        return;
    }
  }

  void finish() {
    to_server(wire_.size());
    while (!is_broken() && (sent_ < replies_.size() || !server_.output().empty())) {
      to_client(TlsFilter::piece_bytes);
    }
    RAFT_ASSERT(requests_.starts_with(decrypted_));
    RAFT_ASSERT(replies_.starts_with(client_.plain));
    if (!is_honest_) return;
    RAFT_ASSERT(!is_broken());
    RAFT_ASSERT(decrypted_ == requests_);
    RAFT_ASSERT(client_.plain == replies_);
    RAFT_ASSERT(client_.has_closing_alert == has_server_ended_);
  }

 private:
  static const std::string& hello() {
    static const std::string constant = test::client_hello();
    return constant;
  }

  // Appends `number` squared bytes, up to a limit that keeps a run short, and returns them.
  static std::string_view extend(std::string& text, std::size_t number) {
    const std::size_t before = text.size();
    if (before < 300'000) text.append(number * number, static_cast<char>(before % 251));
    return std::string_view(text).substr(before);
  }

  void forge(int type, std::string_view content) {
    if (!forges_ || ++odd_records_ > odd_records_max) return;
    if (type == SSL3_RT_APPLICATION_DATA) requests_ += content;
    wire_ += client_.forge(type, content);
  }

  void to_server(std::size_t size) {
    if (input_ != Input::open) return;
    const std::string bytes = wire_.substr(0, size);
    wire_.erase(0, size);
    input_ = server_.decrypt(bytes, decrypted_);
    for (std::size_t calls = 0; server_.has_input(); ++calls) {
      RAFT_ASSERT(input_ == Input::open && calls < bytes.size());
      encrypt();
      if (is_broken()) return;
      input_ = server_.decrypt({}, decrypted_);
    }
    RAFT_ASSERT(server_.is_ready() ? input_ != Input::not_tls : decrypted_.empty());
    check();
  }

  void to_client(std::size_t size) {
    encrypt();
    const std::string_view bytes = server_.output().substr(0, size);
    client_.take(bytes);
    sent_ += server_.sent(bytes.size());
    RAFT_ASSERT(sent_ <= replies_.size());
    if (!server_.is_ready()) wire_ += client_.output();
  }

  void encrypt() {
    if (is_broken()) return;
    if (!server_.encrypt(std::string_view(replies_).substr(sent_))) input_ = Input::broken;
    check();
  }

  void check() const {
    RAFT_ASSERT(ERR_peek_error() == 0);
    RAFT_ASSERT(server_.output().size() <
                TlsFilter::piece_bytes + 2 * TlsFilter::overhead_bytes_max);
  }

  bool is_broken() const { return input_ == Input::broken || input_ == Input::not_tls; }

  const bool has_key_updates_;
  const bool forges_;
  bool is_honest_;
  TlsFilter server_{server_context()};
  test::TlsPeer client_;
  Input input_ = Input::open;
  bool has_client_ended_ = false;
  bool has_server_ended_ = false;
  int odd_records_ = 0;  // Key updates and forged records.
  std::string wire_;     // On its way to the server.
  std::string requests_;
  std::string decrypted_;
  std::string replies_;
  std::size_t sent_ = 0;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  Conversation conversation(data[0]);
  std::string_view rest(reinterpret_cast<const char*>(data + 1), size - 1);
  for (int steps = 0; steps < 100 && rest.size() >= 2; ++steps) {
    const char letter = rest[0];
    const auto number = static_cast<std::uint8_t>(rest[1]);
    rest.remove_prefix(2);
    conversation.step(letter, number, rest);
  }
  conversation.finish();
  return 0;
}
