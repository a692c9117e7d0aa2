#include "transport/tcp/tls.hpp"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <filesystem>
#include <new>
#include <string>
#include <system_error>
#include <utility>

#include <libraft/settings.hpp>
#include "transport/tcp/peer_names.hpp"
#include "transport/tcp/pem.hpp"
#include "util/assert.hpp"
#include "util/printable.hpp"

namespace raft::net {
namespace {

// The types of the records with which a handshake begins or is refused.
constexpr char alert_record = 21;
constexpr char handshake_record = 22;

// A fatal alert, protocol_version, as TLS 1.2 writes it.
constexpr BytesView no_plain_text("\x15\x03\x03\x00\x02\x02\x46", 7);

constexpr std::size_t record_overhead_max = 64;
constexpr std::uintmax_t pem_bytes_max = std::uintmax_t{1} << 20;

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

Error unusable(std::string_view what, const std::string& file, const std::string& why) {
  ERR_clear_error();
  return {Errc::invalid_argument,
          "cannot use the " + std::string(what) + " '" + without_secrets(file) + "': " + why};
}

// Lets `load` read the file, unless its name is empty.
template <class Load>
Result<void> load_pem(std::string_view what, const std::string& file, Load load) {
  if (file.empty()) return {};
  std::error_code no_size;
  if (std::filesystem::file_size(file, no_size) > pem_bytes_max && !no_size) {
    return unusable(what, file, "it is larger than " + format_size(pem_bytes_max));
  }
  ERR_clear_error();
  if (load(file.c_str())) return {};
  // The oldest error is the cause. One of TLS itself, such as a weak key, says more than the text.
  const unsigned long error = ERR_get_error();
  const bool is_parsed = ERR_GET_LIB(error) == ERR_LIB_SSL;
  const std::string fault = is_parsed ? "" : fault_in_pem(file, /*needs_key=*/what == "key");
  return unusable(what, file, fault.empty() ? describe(error) : fault);
}

// Without this, OpenSSL would ask for a password at the terminal. It gives the empty one.
int no_password(char*, int, int, void*) { return 0; }

using Input = std::unique_ptr<BIO, decltype(&BIO_free)>;

// The context has loaded the certificate, if there is one.
Result<void> load_key(SSL_CTX* context, const TlsFiles& files) {
  std::shared_ptr<EVP_PKEY> key;
  Result<void> loaded = load_pem("key", files.key, [&](const char* file) {
    const Input input(BIO_new_file(file, "r"), &BIO_free);
    if (!input) return false;
    key.reset(PEM_read_bio_PrivateKey(input.get(), nullptr, no_password, nullptr), EVP_PKEY_free);
    return key != nullptr;
  });
  X509* const own = SSL_CTX_get0_certificate(context);
  if (!key || own == nullptr) return loaded;
  if (X509_check_private_key(own, key.get()) == 1 &&
      SSL_CTX_use_PrivateKey(context, key.get()) == 1) {
    return {};
  }
  const std::string certificate = "'" + files.certificate + "'";
  std::string why = "it does not belong to the certificate " + certificate;
  if (EVP_PKEY_get_base_id(X509_get0_pubkey(own)) != EVP_PKEY_get_base_id(key.get())) {
    why = "the certificate has another type of key";
  }
  STACK_OF(X509)* later = nullptr;
  SSL_CTX_get0_chain_certs(context, &later);
  for (int i = 0; i < sk_X509_num(later); ++i) {
    if (X509_check_private_key(sk_X509_value(later, i), key.get()) != 1) continue;
    why = "its certificate is not the first in " + certificate + "; put it before those of CAs";
  }
  return unusable("key", files.key, why);
}

// OpenSSL skips without an error what it does not recognise as a block.
void warn_of_skipped(const std::string& file, std::vector<std::string>& warnings) {
  std::size_t unread = apparent_pem_blocks(file);
  const Input input(unread == 0 ? nullptr : BIO_new_file(file.c_str(), "r"), &BIO_free);
  char* name = nullptr;
  char* header = nullptr;
  unsigned char* data = nullptr;
  long bytes = 0;
  for (; input && unread != 0 && PEM_read_bio(input.get(), &name, &header, &data, &bytes) == 1;
       --unread) {
    OPENSSL_free(name);
    OPENSSL_free(header);
    OPENSSL_clear_free(data, static_cast<std::size_t>(bytes));
  }
  ERR_clear_error();
  if (unread == 0) return;
  warnings.push_back(
      "a certificate in " + file +
      " is ignored; each must be PEM in UTF-8, not DER or UTF-16, with no byte order mark, "
      "blanks or other text before -----BEGIN, and with no line that ends in CR alone");
}

// A skipped certificate may be the cause of an error.
Error with_warnings(Error error, const std::vector<std::string>& warnings) {
  for (const std::string& warning : warnings) error.detail.append("; ").append(warning);
  return error;
}

// Runs a handshake in memory, with the context on both sides.
Result<void> shake_hands(SSL_CTX& context) {
  TlsSession dialler(context, TlsSession::Side::dialler);
  TlsSession listener(context, TlsSession::Side::listener);
  Result<void> shaken;
  for (Bytes plain; shaken && dialler.has_output();) {
    shaken = listener.decrypt(dialler.encrypt({}), plain);
    if (shaken && listener.has_output()) shaken = dialler.decrypt(listener.encrypt({}), plain);
  }
  ERR_clear_error();
  return shaken;
}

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

std::int64_t unix_time_of(const ASN1_TIME* time) {
  std::tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? ::timegm(&parts) : 0;
}

// Only the chain counts, because the authority's file may also hold a CA that has been replaced.
void find_validity(TlsContext& tls) {
  const Verification verification = verification_of_own(tls.native.get());
  X509_verify_cert(verification.get());  // It builds the chain even if it fails.
  ERR_clear_error();
  const STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(verification.get());
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    const X509* const link = sk_X509_value(chain, i);
    tls.valid_from = std::max(tls.valid_from, unix_time_of(X509_get0_notBefore(link)));
    const std::int64_t expiry = unix_time_of(X509_get0_notAfter(link));
    if (i != 0 && expiry >= tls.first_to_expire.expires_at) continue;
    std::array<char, 256> subject{};
    if (i != 0) X509_NAME_oneline(X509_get_subject_name(link), subject.data(), int{subject.size()});
    tls.first_to_expire = {expiry, subject.data()};
  }
}

// Some CAs leave the common name out, and give all their certificates the same subject.
std::string name_in(const X509* certificate) {
  const Input text(allocated(BIO_new(BIO_s_mem())), &BIO_free);
  const X509_NAME* const subject = X509_get_subject_name(certificate);
  const int common = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  const std::unique_ptr<GENERAL_NAMES, decltype(&GENERAL_NAMES_free)> alternatives(
      static_cast<GENERAL_NAMES*>(
          X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
      &GENERAL_NAMES_free);
  if (common >= 0) {
    ASN1_STRING_print_ex(text.get(), X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, common)),
                         ASN1_STRFLGS_UTF8_CONVERT);
  } else if (sk_GENERAL_NAME_num(alternatives.get()) > 0) {
    GENERAL_NAME_print(text.get(), sk_GENERAL_NAME_value(alternatives.get(), 0));
  } else {
    X509_NAME_print_ex(text.get(), subject, 0, XN_FLAG_ONELINE);
  }
  std::string name(BIO_ctrl_pending(text.get()), '\0');
  BIO_read(text.get(), name.data(), static_cast<int>(name.size()));
  return util::printable(name, name.npos);
}

}  // namespace

void TlsDeleter::operator()(ssl_st* session) const { SSL_free(session); }
void TlsDeleter::operator()(ssl_ctx_st* context) const { SSL_CTX_free(context); }

Result<TlsCredentials> TlsCredentials::read(const TlsFiles& files) {
  if (files.certificate.empty() || files.key.empty() || files.authority.empty()) {
    return Error{Errc::invalid_argument, "TLS between nodes needs a certificate, a key and a CA"};
  }
  Result<TlsContext> tls = read_tls(files);
  if (!tls) return tls.error();
  SSL_CTX* const context = tls->native.get();
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  forbid_resumption(context);
  // The cluster's authority may be an intermediate one, whose issuer is not trusted.
  X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN);
  return TlsCredentials(*std::move(tls), files.peer_names);
}

Result<TlsCredentials> TlsCredentials::read_checked(const TlsFiles& files, const util::Log& log) {
  Result<TlsCredentials> credentials = read(files);
  if (!credentials) return credentials;
  const std::vector<std::string>& warnings = credentials->tls_.warnings;
  if (const Result<void> checked = credentials->check(); !checked) {
    return with_warnings({checked.code(), files.certificate + ": " + checked.error().detail},
                         warnings);
  }
  for (const std::string& line : warnings) RAFT_LOG(log, warning, line);
  return credentials;
}

// Every node dials and is dialled.
Result<void> TlsCredentials::check() const {
  for (const int purpose : {X509_PURPOSE_SSL_CLIENT, X509_PURPOSE_SSL_SERVER}) {
    const Verification verification = verification_of_own(tls_.native.get());
    X509_STORE_CTX_set_purpose(verification.get(), purpose);
    if (X509_verify_cert(verification.get()) != 1) {
      return Error{Errc::invalid_argument,
                   "other nodes would not accept this node's certificate: " +
                       describe_verdict(X509_STORE_CTX_get_error(verification.get()))};
    }
  }
  // A handshake in which both sides verify also needs a chain of the security level.
  const Result<void> shaken = shake_hands(*tls_.native);
  if (shaken) return {};
  return Error{Errc::invalid_argument,
               "no handshake works with this node's certificate: " + shaken.error().detail};
}

std::string TlsCredentials::name() const {
  return name_in(SSL_CTX_get0_certificate(tls_.native.get()));
}

bool TlsCredentials::accept_name(const std::string& other) const {
  return is_peer_name(other, name(), peer_names_);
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

std::string TlsSession::peer_name() const {
  RAFT_ASSERT(is_ready());
  return name_in(SSL_get0_peer_certificate(session_.get()));
}

bool TlsSession::is_trusted_by(ssl_ctx_st& context) const {
  if (!is_ready() || SSL_get_SSL_CTX(session_.get()) == &context) return true;
  const Verification verification(allocated(X509_STORE_CTX_new()), &X509_STORE_CTX_free);
  X509_STORE_CTX_init(verification.get(), SSL_CTX_get_cert_store(&context),
                      SSL_get0_peer_certificate(session_.get()),
                      SSL_get_peer_cert_chain(session_.get()));
  X509_STORE_CTX_set_flags(verification.get(), X509_V_FLAG_NO_CHECK_TIME);
  const bool is_trusted = X509_verify_cert(verification.get()) == 1;
  ERR_clear_error();
  return is_trusted;
}

}  // namespace raft::net

raft::Result<raft::TlsContext> raft::read_tls(const TlsFiles& files) {
  TlsContext tls{{net::allocated(SSL_CTX_new(TLS_method())), net::TlsDeleter{}}};
  SSL_CTX* const context = tls.native.get();
  SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  SSL_CTX_set_default_passwd_cb(context, net::no_password);
  Result<void> loaded = net::load_pem("certificate", files.certificate, [&](const char* file) {
    return SSL_CTX_use_certificate_chain_file(context, file) == 1;
  });
  if (!loaded) return loaded.error();
  net::warn_of_skipped(files.certificate, tls.warnings);
  loaded = net::load_key(context, files);
  if (!loaded) return net::with_warnings(loaded.error(), tls.warnings);
  // A key may load, and yet have no signature scheme.
  if (SSL_CTX_get0_privatekey(context) != nullptr && !net::shake_hands(*context)) {
    return net::unusable("certificate", files.certificate,
                         "no handshake works with it; use a key of a common type, such as P-256 "
                         "or RSA 2048");
  }
  loaded = net::load_pem("CA", files.authority, [&](const char* file) {
    return SSL_CTX_load_verify_file(context, file) == 1;
  });
  if (!loaded) return loaded.error();
  net::warn_of_skipped(files.authority, tls.warnings);
  if (!files.certificate.empty()) net::find_validity(tls);
  return tls;
}
