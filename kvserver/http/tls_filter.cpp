#include "kvserver/http/tls_filter.hpp"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <array>
#include <new>
#include <utility>

namespace kv {

// Lets OpenSSL read from `input_` and write to `output_`. Its own memory buffers would copy each
// byte once more, and never shrink.
struct TlsFilter::Bio {
  static TlsFilter& filter_of(BIO* bio) { return *static_cast<TlsFilter*>(::BIO_get_data(bio)); }

  static int read(BIO* bio, char* to, std::size_t room, std::size_t* count) {
    TlsFilter& filter = filter_of(bio);
    BIO_clear_retry_flags(bio);
    if (filter.input_.empty() || filter.reads_left_ == 0) {
      BIO_set_retry_read(bio);
      *count = 0;
      return 0;
    }
    --filter.reads_left_;
    *count = filter.input_.copy(to, room);
    filter.input_.remove_prefix(*count);
    return 1;
  }

  static int write(BIO* bio, const char* from, std::size_t size, std::size_t* count) {
    TlsFilter& filter = filter_of(bio);
    if (!filter.is_shut_down_) filter.output_.append(from, size);
    *count = size;
    return 1;
  }

  static long control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

  static const BIO_METHOD* method() {
    static const BIO_METHOD* const constant = [] {
      BIO_METHOD* const made = ::BIO_meth_new(BIO_TYPE_SOURCE_SINK, "filter");
      if (made == nullptr) throw std::bad_alloc();
      ::BIO_meth_set_read_ex(made, read);
      ::BIO_meth_set_write_ex(made, write);
      ::BIO_meth_set_ctrl(made, control);
      return made;
    }();
    return constant;
  }
};

TlsFilter::TlsFilter(ssl_ctx_st& context) : session_(::SSL_new(&context), &::SSL_free) {
  BIO* const bio = session_ ? ::BIO_new(Bio::method()) : nullptr;
  if (bio == nullptr) throw std::bad_alloc();
  ::BIO_set_data(bio, this);
  ::SSL_set_bio(session_.get(), bio, bio);
  ::SSL_set_mode(session_.get(), SSL_MODE_RELEASE_BUFFERS);
  // The host's OpenSSL settings could allow it, and encrypt() cannot wait for a handshake.
  ::SSL_set_options(session_.get(), SSL_OP_NO_RENEGOTIATION);
  ::SSL_set_accept_state(session_.get());
}

// --- input ---

bool TlsFilter::begins_handshake(std::string_view received) const {
  return received.starts_with(char{SSL3_RT_HANDSHAKE}) && ::SSL_in_before(session_.get()) == 1;
}

TlsFilter::Input TlsFilter::decrypt(std::string_view received, std::string& plain) {
  const bool was_ready = is_ready_;
  const std::string earlier = std::exchange(kept_, {});
  input_ = earlier.empty() ? received : earlier;
  reads_left_ = 2 * records_max;  // OpenSSL reads a record's header, and then its body.
  Input input = read_records(plain);
  // OpenSSL answers each request for new keys or a renegotiation, also if the client reads nothing.
  if (was_ready && output_.size() > plain_in_output_ + piece_overhead_ + overhead_bytes_max) {
    failure_ = "it does not read the answers to its TLS messages";
    input = Input::broken;
  }
  if (input == Input::open) kept_ = input_;
  input_ = {};
  return input;
}

TlsFilter::Input TlsFilter::read_records(std::string& plain) {
  // SSL_get_error() would mistake an error that other code has left on this thread for ours.
  ::ERR_clear_error();
  // Each read returns a whole record, so OpenSSL holds no plaintext once the input is used up.
  std::array<char, SSL3_RT_MAX_PLAIN_LENGTH> record;
  while (!input_.empty()) {
    // SSL_read() could do the handshake too, but would not say whether that has succeeded.
    const int result = is_ready_ ? ::SSL_read(session_.get(), record.data(), int{record.size()})
                                 : ::SSL_do_handshake(session_.get());
    ends_with_plaintext_ = result > 0 && is_ready_;
    if (result > 0) {
      if (is_ready_) plain.append(record.data(), static_cast<std::size_t>(result));
      is_ready_ = true;
      continue;
    }
    const int why = ::SSL_get_error(session_.get(), result);
    if (why == SSL_ERROR_WANT_READ) break;
    return why == SSL_ERROR_ZERO_RETURN && is_ready_ ? Input::ended : fail();
  }
  return Input::open;
}

TlsFilter::Input TlsFilter::fail() {
  const unsigned long error = ::ERR_peek_error();
  const char* const text = ::ERR_reason_error_string(error);
  failure_ = text != nullptr ? text : "it has left a handshake unfinished";
  ::ERR_clear_error();
  // Depending on the text, OpenSSL reports either an HTTP request or a wrong version number.
  const int reason = ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) : 0;
  const bool is_text = reason == SSL_R_HTTP_REQUEST || reason == SSL_R_WRONG_VERSION_NUMBER;
  return is_text && !is_ready_ ? Input::not_tls : Input::broken;
}

// --- output ---

bool TlsFilter::encrypt(std::string_view unsent) {
  if (plain_in_output_ != 0 || unsent.empty()) return true;
  const std::size_t size = std::min(unsent.size(), piece_bytes);
  const std::size_t before = output_.size();
  output_.reserve(before + size + size / 256 + 64);  // With the records' overhead.
  if (::SSL_write(session_.get(), unsent.data(), static_cast<int>(size)) <= 0) {
    fail();
    return false;
  }
  plain_in_output_ = size;
  piece_overhead_ = std::max(output_.size() - before, size) - size;
  return true;
}

void TlsFilter::shut_down() {
  if (::SSL_shutdown(session_.get()) < 0) ::ERR_clear_error();
  is_shut_down_ = true;
}

// The overhead counts as sent first, so some plaintext is unsent until the last byte has left.
std::size_t TlsFilter::sent(std::size_t bytes) {
  output_.erase(0, bytes);
  piece_overhead_ -= std::min(piece_overhead_, bytes);
  if (output_.empty()) std::string().swap(output_);
  const std::size_t left = std::min(plain_in_output_, output_.size());
  return std::exchange(plain_in_output_, left) - left;
}

}  // namespace kv
