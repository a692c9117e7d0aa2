#include "net/tls.hpp"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <array>
#include <ctime>
#include <new>
#include <string>
#include <system_error>
#include <utility>

#include <libraft/detail/secrets.hpp>
#include "util/assert.hpp"

namespace raft::net {
namespace {

// The types of the records with which a handshake begins or is refused.
constexpr char alert_record = 21;
constexpr char handshake_record = 22;

// A fatal alert, protocol_version, as TLS 1.2 writes it.
constexpr BytesView no_plain_text("\x15\x03\x03\x00\x02\x02\x46", 7);

constexpr std::size_t record_overhead_max = 64;

bool begins_tls(BytesView bytes) {
  return bytes.front() == handshake_record || bytes.front() == alert_record;
}

template <class Pointer>
Pointer allocated(Pointer pointer) {
  if (pointer == nullptr) throw std::bad_alloc();
  return pointer;
}

std::string describe(unsigned long error) {
  if (ERR_SYSTEM_ERROR(error)) return std::generic_category().message(ERR_GET_REASON(error));
  const char* reason = ERR_reason_error_string(error);
  return reason == nullptr ? "unknown error" : reason;
}

std::string describe_verdict(long verdict) {
  const std::string text = X509_verify_cert_error_string(verdict);
  switch (verdict) {
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:  // Signed by another authority of the same name.
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
      return "not signed by the cluster's CA (" + text +
             "); give all nodes the same CA, and certificates that it has signed";
    default:
      return text;
  }
}

// The oldest error is the cause; later ones name the functions that passed it on.
Error unusable(const char* what, const std::string& file) {
  return {Errc::invalid_argument, std::string("cannot use the ") + what + " '" +
                                      detail::without_secrets(file) +
                                      "': " + describe(ERR_get_error())};
}

// Without this, OpenSSL would ask for a password at the terminal.
int no_password(char*, int, int, void*) { return -1; }

// A resumed session would not check certificates that have been replaced or have expired since.
void forbid_resumption(SSL_CTX* context) {
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION);
  SSL_CTX_set_num_tickets(context, 0);
}

using Verification = std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)>;

Verification verification_of_own(SSL_CTX* context) {
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context, &chain);
  Verification verification(allocated(X509_STORE_CTX_new()), &X509_STORE_CTX_free);
  X509_STORE_CTX_init(verification.get(), SSL_CTX_get_cert_store(context),
                      SSL_CTX_get0_certificate(context), chain);
  return verification;
}

std::int64_t expiry_of(const X509* certificate) {
  std::tm time{};
  return ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &time) == 1 ? ::timegm(&time) : 0;
}

// Only the chain counts, because the authority's file may also hold a CA that has been replaced.
TransportStatus::Certificate find_first_to_expire(SSL_CTX* context) {
  const Verification verification = verification_of_own(context);
  X509_verify_cert(verification.get());  // It builds the chain even if it fails.
  ERR_clear_error();
  TransportStatus::Certificate first{expiry_of(SSL_CTX_get0_certificate(context))};
  const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(verification.get());
  for (int i = 1; i < sk_X509_num(chain); ++i) {
    const X509* const issuer = sk_X509_value(chain, i);
    std::array<char, 256> subject{};
    X509_NAME_oneline(X509_get_subject_name(issuer), subject.data(), int{subject.size()});
    if (expiry_of(issuer) < first.expires_at) first = {expiry_of(issuer), subject.data()};
  }
  return first;
}

}  // namespace

void TlsDeleter::operator()(ssl_st* session) const { SSL_free(session); }
void TlsDeleter::operator()(ssl_ctx_st* context) const { SSL_CTX_free(context); }

Result<TlsCredentials> TlsCredentials::read(const TlsFiles& files) {
  const std::shared_ptr<SSL_CTX> shared(allocated(SSL_CTX_new(TLS_method())), TlsDeleter{});
  SSL_CTX* const context = shared.get();
  SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  SSL_CTX_set_default_passwd_cb(context, no_password);
  forbid_resumption(context);
  // The cluster's authority may be an intermediate one, whose issuer is not trusted.
  X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN);

  ERR_clear_error();
  if (SSL_CTX_load_verify_locations(context, files.authority.c_str(), nullptr) != 1) {
    return unusable("CA", files.authority);
  }
  if (SSL_CTX_use_certificate_chain_file(context, files.certificate.c_str()) != 1) {
    return unusable("certificate", files.certificate);
  }
  if (SSL_CTX_use_PrivateKey_file(context, files.key.c_str(), SSL_FILETYPE_PEM) != 1) {
    return unusable("key", files.key);
  }
  // Loading compares a key only with a certificate of the same type.
  if (SSL_CTX_check_private_key(context) != 1) {
    ERR_clear_error();
    return Error{Errc::invalid_argument,
                 "cannot use the key '" + files.key + "': the certificate has another type of key"};
  }
  return TlsCredentials(shared);
}

TlsCredentials::TlsCredentials(std::shared_ptr<ssl_ctx_st> context)
    : context_(std::move(context)), first_to_expire_(find_first_to_expire(context_.get())) {}

// Every node dials and is dialled.
detail::TlsVerdict TlsCredentials::check() const {
  SSL_CTX* const context = context_.get();
  for (const int purpose : {X509_PURPOSE_SSL_CLIENT, X509_PURPOSE_SSL_SERVER}) {
    const Verification verification = verification_of_own(context);
    X509_STORE_CTX_set_purpose(verification.get(), purpose);
    if (X509_verify_cert(verification.get()) != 1) {
      const int verdict = X509_STORE_CTX_get_error(verification.get());
      return {
          Error{Errc::invalid_argument, "other nodes would not accept this node's certificate: " +
                                            describe_verdict(verdict)},
          verdict == X509_V_ERR_CERT_NOT_YET_VALID};
    }
  }
  // A handshake also needs a signature scheme for the key, and a chain of the security level.
  TlsSession dialler(*context, TlsSession::Side::dialler);
  TlsSession listener(*context, TlsSession::Side::listener);
  for (Bytes plain; dialler.has_output();) {
    Result<void> shaken = listener.decrypt(dialler.encrypt({}), plain);
    if (shaken && listener.has_output()) shaken = dialler.decrypt(listener.encrypt({}), plain);
    if (!shaken) {
      return {Error{Errc::invalid_argument,
                    "no handshake works with this node's certificate: " + shaken.error().detail}};
    }
  }
  return {};
}

TlsSession::TlsSession(ssl_ctx_st& context, Side side) : session_(allocated(SSL_new(&context))) {
  SSL_set_bio(session_.get(), allocated(BIO_new(BIO_s_mem())), allocated(BIO_new(BIO_s_mem())));
  if (side == Side::listener) {
    SSL_set_accept_state(session_.get());
  } else {
    SSL_set_connect_state(session_.get());
    SSL_do_handshake(session_.get());  // Queues the dialler's first message.
  }
}

Result<void> TlsSession::decrypt(BytesView received, Bytes& plain) {
  if (!std::exchange(has_received_, true) && !begins_tls(received)) {
    BIO_write(SSL_get_wbio(session_.get()), no_plain_text.data(), int{no_plain_text.size()});
    return Error{Errc::invalid_argument,
                 "it sends plain text; turn TLS on for all nodes or for none"};
  }
  ERR_clear_error();
  BIO_write(SSL_get_rbio(session_.get()), received.data(), static_cast<int>(received.size()));
  std::array<char, SSL3_RT_MAX_PLAIN_LENGTH> record;
  int count = 0;
  while ((count = SSL_read(session_.get(), record.data(), int{record.size()})) > 0) {
    plain.append(record.data(), static_cast<std::size_t>(count));
  }
  // A close_notify needs no answer, for the end of the TCP connection follows.
  const int why = SSL_get_error(session_.get(), count);
  if (why == SSL_ERROR_WANT_READ || why == SSL_ERROR_ZERO_RETURN) return {};
  return failure();
}

Error TlsSession::failure() const {
  const unsigned long error = ERR_peek_last_error();
  const long verdict = SSL_get_verify_result(session_.get());
  std::string text = describe(error);
  if (ERR_GET_LIB(error) == ERR_LIB_SSL && ERR_GET_REASON(error) > SSL_AD_REASON_OFFSET) {
    text = "it refused this node: " + text;
  } else if (verdict != X509_V_OK) {
    text = "its certificate is refused: " + describe_verdict(verdict);
  }
  return {Errc::invalid_argument, text};
}

// A record at a time, so that OpenSSL's buffers stay small.
Bytes TlsSession::encrypt(BytesView plain) {
  RAFT_ASSERT(plain.empty() || is_ready());
  Bytes out;
  if (!plain.empty()) out.reserve(plain.size() + plain.size() / 256 + record_overhead_max);
  take_output(out);
  while (!plain.empty()) {
    const BytesView record = plain.substr(0, SSL3_RT_MAX_PLAIN_LENGTH);
    ERR_clear_error();
    if (SSL_write(session_.get(), record.data(), static_cast<int>(record.size())) <= 0) break;
    take_output(out);
    plain.remove_prefix(record.size());
  }
  return out;
}

void TlsSession::take_output(Bytes& out) {
  BIO* const output = SSL_get_wbio(session_.get());
  const std::size_t count = BIO_ctrl_pending(output);
  if (count == 0) return;
  out.resize(out.size() + count);
  BIO_read(output, out.data() + out.size() - count, static_cast<int>(count));
}

bool TlsSession::has_output() const { return BIO_ctrl_pending(SSL_get_wbio(session_.get())) > 0; }

bool TlsSession::is_ready() const { return SSL_is_init_finished(session_.get()) == 1; }

std::size_t pem_blocks_that_load(const std::string& file) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> input(BIO_new_file(file.c_str(), "r"), &BIO_free);
  std::size_t count = 0;
  char* name = nullptr;
  char* header = nullptr;
  unsigned char* data = nullptr;
  for (long bytes = 0; input && PEM_read_bio(input.get(), &name, &header, &data, &bytes) == 1;) {
    OPENSSL_free(name);
    OPENSSL_free(header);
    OPENSSL_clear_free(data, static_cast<std::size_t>(bytes));
    ++count;
  }
  ERR_clear_error();
  return count;
}

}  // namespace raft::net
