#include "kvserver/http/request_reader.hpp"

#include <algorithm>
#include <boost/beast/core/string.hpp>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/version.hpp>
#include <map>
#include <string>

#include <libraft/settings.hpp>

namespace kv {
namespace {

using raft::format_size;
using raft::parse_number;
namespace beast = boost::beast;
namespace http = boost::beast::http;

// Of a chunk's head, or of the trailers, while their end has not come.
constexpr std::size_t unfinished_bytes_max = std::size_t{4} << 10;
// What a connection at rest keeps of the memory for heads.
constexpr std::size_t kept_head_bytes_max = 1024;

std::string_view view(beast::string_view text) { return {text.data(), text.size()}; }

bool is_digit(char c) { return c >= '0' && c <= '9'; }

// Looks at a complete first line, before the rest of the head is there: what speaks HTTP/0.9 or
// another protocol will not send a rest.
std::optional<Problem> unfit_request_line(std::string_view line) {
  const std::string_view version = line.substr(std::min(line.rfind(' '), line.size() - 1) + 1);
  const bool is_http = version.size() == 8 && version.starts_with("HTTP/") &&
                       is_digit(version[5]) && version[6] == '.' && is_digit(version[7]);
  if (!is_http) return bad_request("the request line is malformed");
  if (version != "HTTP/1.1" && version != "HTTP/1.0") {
    return Problem{ProblemCode::version_not_supported, "this server speaks HTTP/1.1 and HTTP/1.0"};
  }
  return std::nullopt;
}

// A method is a token; anything else in front is TLS, or no HTTP at all.
bool may_begin_request(char c) { return c >= 'A' && c <= 'Z'; }

Problem head_too_large(const ReadLimits& limits) {
  return too_large(431, "the header fields have at most " + format_size(limits.head_bytes_max) +
                            " in " + std::to_string(limits.fields_max) + " fields");
}

std::size_t body_bytes_max(const ReadLimits& limits, std::string_view target) {
  const bool is_bulk = target.substr(0, target.find('?')) == limits.bulk_path;
  return is_bulk ? limits.bulk_bytes_max : limits.body_bytes_max;
}

Problem body_too_large(const ReadLimits& limits, std::string_view target) {
  const std::size_t most = body_bytes_max(limits, target);
  return too_large(413, "a body has at most " + format_size(most) +
                            (most == limits.body_bytes_max ? limits.body_advice : ""));
}

// RFC 9110 7.2: a name or an address, and perhaps a port.
bool is_host(std::string_view text) {
  const std::size_t end = text.starts_with('[') ? text.find(']') : text.find(':');
  if (text.starts_with('[') && end == text.npos) return false;
  const bool is_literal = text.starts_with('[');
  const std::string_view host = is_literal ? text.substr(1, end - 1) : text.substr(0, end);
  const std::string_view port = text.substr(host.size() + (is_literal ? 2 : 0));
  const auto belongs = [](char c) {
    return is_digit(c) || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') ||
           std::string_view("-._~%!$&'()*+,;=:").find(c) != std::string_view::npos;
  };
  return std::all_of(host.begin(), host.end(), belongs) &&
         (port.empty() ||
          (port.front() == ':' && std::all_of(port.begin() + 1, port.end(), is_digit)));
}

// Beast joins folded lines; RFC 9112 5.2 lets a server refuse them, and no client sends them.
bool has_folded_line(std::string_view head) {
  return head.find("\n ") != head.npos || head.find("\n\t") != head.npos;
}

// Sec-Purpose is the standard field. Older browsers send one of the other two.
bool marks_speculation(beast::string_view name, beast::string_view value) {
  return beast::iequals(name, "Sec-Purpose") ||
         (value == "prefetch" &&
          (beast::iequals(name, "Purpose") || beast::iequals(name, "X-Moz")));
}

}  // namespace

// Holds views of the fields that we use, and the body.
struct RequestReader::Parser final : http::basic_parser<true> {
  explicit Parser(const ReadLimits& bounds) : limits(bounds) {
    eager(true);
    header_limit(static_cast<std::uint32_t>(limits.head_bytes_max) + 1);
  }

  std::optional<Problem> unfit_fields() const;

  const ReadLimits& limits;
  Request request;
  bool is_http_1_0 = false;
  bool expects_continue = false;
  bool keeps_body = true;

 private:
  void on_request_impl(http::verb, beast::string_view name, beast::string_view path, int version,
                       beast::error_code&) override {
    request.method = method_of(view(name));
    request.target = view(path);
    body_limit(body_bytes_max(limits, request.target));
    is_http_1_0 = version == 10;
  }

  void on_field_impl(http::field name, beast::string_view name_text, beast::string_view value,
                     beast::error_code& error) override {
    if (is_header_done()) return;  // Trailers mean nothing here.
    field = view(name_text);
    RequestHeaders& headers = request.headers;
    if (++fields > limits.fields_max) error = http::error::header_limit;
    switch (name) {
      case http::field::host:
        ++hosts;
        headers.host = view(value);
        return;
      case http::field::content_length:
        ++lengths;
        // "3, 3" is one field with two lengths, of which Beast takes the one.
        length_is_number = parse_number(view(value)).has_value();
        return;
      case http::field::transfer_encoding:
        ++encodings;
        encoding_is_chunked = beast::iequals(value, "chunked");
        return;
      case http::field::expect:
        expects_continue = beast::iequals(value, "100-continue");
        unknown_expectation = !expects_continue;
        return;
      case http::field::accept:
        return join(headers.accept, value);
      case http::field::if_match:
        return join(headers.if_match, value);
      case http::field::if_none_match:
        return join(headers.if_none_match, value);
      case http::field::prefer:
        return join(headers.prefer, value);
      case http::field::content_encoding:
        return join(headers.content_encoding, value);
      case http::field::content_range:
        return keep(headers.content_range, value);
      case http::field::authorization:
        return keep(headers.authorization, value);
      case http::field::origin:
        return keep(headers.origin, value);
      case http::field::referer:
        return keep(headers.referer, value);
      case http::field::user_agent:
        return keep(headers.user_agent, value);
      default:
        if (beast::iequals(name_text, "Idempotency-Key")) keep(headers.idempotency_key, value);
        if (beast::iequals(name_text, "X-KV-TTL")) keep(headers.ttl, value);
        if (beast::iequals(name_text, "X-KV-Pin")) keep(headers.pin, value);
        if (beast::iequals(name_text, "Last-Event-ID")) keep(headers.last_event_id, value);
        if (beast::iequals(name_text, "Sec-Fetch-Site")) keep(headers.fetch_site, value);
        if (marks_speculation(name_text, value)) headers.is_speculative = true;
    }
  }

  void keep(std::optional<std::string_view>& place, beast::string_view value) {
    if (place) repeated = field;
    place = view(value);
  }

  // RFC 9110 5.3: a list may be split over several fields.
  void join(std::optional<std::string_view>& place, beast::string_view value) {
    if (!place) {
      place = view(value);
      return;
    }
    std::string& list = joined.try_emplace(&place, *place).first->second;
    place = list.append(", ").append(view(value));
  }

  std::size_t on_body_impl(beast::string_view bytes, beast::error_code&) override {
    if (keeps_body) {
      request.body.append(bytes.data(), bytes.size());
    } else {
      request.dropped_bytes += bytes.size();
    }
    return bytes.size();
  }
  std::size_t on_chunk_body_impl(std::uint64_t, beast::string_view bytes,
                                 beast::error_code& error) override {
    return on_body_impl(bytes, error);
  }
  void on_response_impl(int, beast::string_view, int, beast::error_code&) override {}
  void on_header_impl(beast::error_code&) override {}
  void on_body_init_impl(const boost::optional<std::uint64_t>&, beast::error_code&) override {}
  void on_chunk_header_impl(std::uint64_t, beast::string_view, beast::error_code&) override {}
  void on_finish_impl(beast::error_code&) override {}
#if BOOST_VERSION >= 109000
  void on_trailer_field_impl(http::field, beast::string_view, beast::string_view,
                             beast::error_code&) override {}
#endif

  std::size_t fields = 0;
  std::size_t hosts = 0;
  std::size_t lengths = 0;
  std::size_t encodings = 0;
  bool length_is_number = true;
  bool encoding_is_chunked = false;
  bool unknown_expectation = false;
  std::string_view field;     // The present one.
  std::string_view repeated;  // It takes one value, and came twice.
  // The text of each header that came in several fields. The header's view points into it.
  std::map<const std::optional<std::string_view>*, std::string> joined;
};

std::optional<Problem> RequestReader::Parser::unfit_fields() const {
  if (hosts > 1 || (hosts == 0 && !is_http_1_0)) {
    return bad_request("exactly one Host field is needed");
  }
  if (!is_host(request.headers.host.value_or("")))
    return bad_request("Host is no HOST or HOST:PORT");
  if (!repeated.empty())
    return bad_request(std::string(repeated) + " takes one value, and occurs twice");
  // Beast accepts equal lengths and, worse, takes an unknown coding for no body at all, so that the
  // body would be read as the next request.
  if (lengths > 1) return bad_request("more than one Content-Length");
  if (!length_is_number) {
    return bad_request("Content-Length is one number, for example Content-Length: 3");
  }
  if (encodings > 1 || (encodings == 1 && !encoding_is_chunked)) {
    return bad_request("the only Transfer-Encoding understood is chunked");
  }
  if (encodings == 1 && is_http_1_0) return bad_request("HTTP/1.0 has no Transfer-Encoding");
  if (unknown_expectation) {
    return Problem{ProblemCode::expectation_failed, "the only Expect understood is 100-continue"};
  }
  return std::nullopt;
}

// A connection keeps this from request to request, which saves two allocations for each.
struct RequestReader::Memory {
  std::string head;
  std::optional<Parser> parser;
};

RequestReader::RequestReader(const ReadLimits& limits)
    : limits_(limits), memory_(std::make_unique<Memory>()) {}
RequestReader::~RequestReader() = default;

std::size_t RequestReader::read(std::string_view bytes) {
  const std::size_t head = has_head() ? 0 : read_head(bytes);
  if (!has_head() || problem_ || is_complete()) return head;
  return head + read_body(bytes.substr(head));
}

std::size_t RequestReader::read_head(std::string_view bytes) {
  // RFC 9112 2.2: empty lines before a request are skipped; some clients end a body with one.
  std::size_t begin = 0;
  while (bytes.substr(begin).starts_with("\r\n")) begin += 2;
  if (begin > 8) return fail(bad_request("too many empty lines before a request"));
  const std::string_view text = bytes.substr(begin);
  if (text.empty() || text == "\r") return begin;
  if (!may_begin_request(text.front())) return fail(bad_request("this is not an HTTP request"));

  const std::size_t line = text.find("\r\n");
  if (std::min(line, text.size()) > limits_.request_line_bytes_max) {
    return fail(too_large(414, "a request line has at most " +
                                   format_size(limits_.request_line_bytes_max) +
                                   "; send larger values with PUT /v1/kv/KEY"));
  }
  if (line == text.npos) {
    // A line feed alone may not end a line, so this one will never become a good one.
    return text.find('\n') == text.npos ? 0 : fail(bad_request("lines end with CR LF"));
  }
  if (auto problem = unfit_request_line(text.substr(0, line))) return fail(*std::move(problem));

  const std::size_t end = text.find("\r\n\r\n", std::max(scanned_, begin) - begin);
  const std::size_t size = end == text.npos ? text.size() : end + 4;
  if (end == text.npos && size <= limits_.head_bytes_max) {
    scanned_ = begin + std::max(line, size - std::min<std::size_t>(3, size));
    return 0;
  }
  scanned_ = 0;
  if (size > limits_.head_bytes_max) return fail(head_too_large(limits_));
  parse_head(text.substr(0, size));
  return begin + size;
}

void RequestReader::parse_head(std::string_view head) {
  if (has_folded_line(head)) {
    fail(bad_request("folded header lines are not accepted"));
    return;
  }
  memory_->head = head;
  parser_ = &memory_->parser.emplace(limits_);
  beast::error_code error;
  const std::size_t used = parser_->put({memory_->head.data(), head.size()}, error);
  if (error == http::error::header_limit) {
    fail(head_too_large(limits_));
  } else if (error && error != http::error::body_limit) {
    fail(bad_request("the request head is malformed"));
  } else if (auto problem = parser_->unfit_fields()) {
    fail(*std::move(problem));
  } else if (error) {
    fail(body_too_large(limits_, parser_->request.target));
  } else if (used != head.size()) {
    fail(bad_request("the request head is malformed"));
  }
}

std::size_t RequestReader::read_body(std::string_view bytes) {
  if (bytes.empty()) return 0;
  // Shown less than all of the shortest end, "0 CR LF CR LF", Beast fails an assertion.
  if (parser_->chunked() && bytes.front() == '0' && bytes.size() < 5) return 0;
  beast::error_code error;
  const std::size_t used = parser_->put({bytes.data(), bytes.size()}, error);
  const bool is_endless =
      error == http::error::need_more && bytes.size() - used > unfinished_bytes_max;
  if (error == http::error::body_limit) {
    fail(body_too_large(limits_, parser_->request.target));
  } else if (is_endless || error == http::error::header_limit) {
    fail(bad_request("a chunk's size line and the trailers each have at most " +
                     format_size(unfinished_bytes_max)));
  } else if (error && error != http::error::need_more) {
    fail(bad_request("the chunked body is malformed"));
  }
  return used;
}

std::size_t RequestReader::fail(Problem problem) {
  problem_ = std::move(problem);
  return 0;
}

void RequestReader::drop_body() {
  parser_->keeps_body = false;
  request().dropped_bytes += request().body.size();
  std::string().swap(request().body);
}

void RequestReader::next() {
  parser_ = nullptr;
  memory_->parser.reset();
  if (memory_->head.capacity() > kept_head_bytes_max) std::string().swap(memory_->head);
  problem_.reset();
}

bool RequestReader::has_head() const { return parser_ != nullptr; }
bool RequestReader::is_complete() const { return has_head() && parser_->is_done(); }
bool RequestReader::expects_continue() const { return parser_->expects_continue; }
bool RequestReader::keeps_alive() const { return parser_->keep_alive(); }
bool RequestReader::is_http_1_0() const { return parser_->is_http_1_0; }
Request& RequestReader::request() { return parser_->request; }

}  // namespace kv
