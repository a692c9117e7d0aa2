#include "kvserver/http/response.hpp"

#include <algorithm>
#include <array>
#include <boost/beast/http/status.hpp>
#include <charconv>
#include <ctime>

#include "kvserver/http/request.hpp"

namespace kv {
namespace {

namespace http = boost::beast::http;

// In the order of Method.
constexpr std::array<std::string_view, 8> methods{"GET",    "HEAD",  "PUT",     "POST",
                                                  "DELETE", "PATCH", "OPTIONS", ""};

void append_hex(std::string& out, std::uint64_t value) {
  for (int shift = 60; shift >= 0; shift -= 4)
    out.push_back("0123456789abcdef"[value >> shift & 15]);
}

void append_field(std::string& out, std::string_view name, std::uint64_t value) {
  std::array<char, 22> line;
  char* end = std::to_chars(line.data(), line.data() + 20, value).ptr;
  *end++ = '\r';
  *end++ = '\n';
  out.append(name).append(line.data(), static_cast<std::size_t>(end - line.data()));
}

// Enough for the fields of most replies.
constexpr std::size_t field_bytes = 192;

// RFC 9110 8.6: neither of them has a body, and 204 must not even bear a length of zero.
bool may_have_body(unsigned status) { return status != 204 && status != 304; }

}  // namespace

std::string_view to_string(Method method) { return methods[static_cast<std::size_t>(method)]; }
Method method_of(std::string_view name) {
  return static_cast<Method>(std::find(methods.begin(), methods.end() - 1, name) - methods.begin());
}

std::string_view to_string(RouteClass route) {
  static constexpr std::array<std::string_view, route_class_count> names{
      "plain", "kv", "watch", "cluster", "status", "health", "metrics", "other"};
  return names[static_cast<std::size_t>(route)];
}

void Response::add(std::string_view name, std::string_view value) {
  if (fields.empty()) fields.reserve(field_bytes);
  fields.append(name).append(": ").append(value).append("\r\n");
}

void Response::add(std::string_view name, std::uint64_t value) { add(name, std::to_string(value)); }

Response text_response(unsigned status, std::string body) {
  Response response;
  response.status = status;
  response.content_type = text_plain;
  response.body = std::move(body);
  return response;
}

Response json_response(unsigned status, std::string body) {
  Response response = text_response(status, std::move(body));
  response.content_type = json_type;
  return response;
}

// The date as RFC 9110 5.6.7 has it. This process never leaves the C locale.
std::string common_fields(std::time_t second) {
  constexpr auto format =
      "Server: kvserver\r\nDate: %a, %d %b %Y %H:%M:%S GMT\r\nCache-Control: no-store\r\n"
      "X-Content-Type-Options: nosniff\r\n";
  std::tm utc{};
  gmtime_r(&second, &utc);
  std::array<char, 160> text;
  return {text.data(), std::strftime(text.data(), text.size(), format, &utc)};
}

void append_response(std::string& out, const Response& response, const Envelope& envelope) {
  const RaftFields& position = envelope.position;
  out.reserve(out.size() + 512 + (envelope.head_only ? 0 : response.body.size()));
  out.append("HTTP/1.1 ").append(std::to_string(response.status)).push_back(' ');
  out.append(http::obsolete_reason(http::int_to_status(response.status)));
  out.append("\r\n").append(envelope.common_fields);
  if (may_have_body(response.status)) {
    if (!envelope.has_stream) {
      append_field(out, "Content-Length: ", response.body.size());
    } else if (!envelope.http_1_0) {
      out.append("Transfer-Encoding: chunked\r\n");
    }
    if (!response.content_type.empty()) {
      out.append("Content-Type: ").append(response.content_type).append("\r\n");
    }
  }
  out.append(response.fields);
  append_field(out, "X-Raft-Index: ", position.index.value);
  append_field(out, "X-Raft-Term: ", position.term.value);
  append_field(out, "X-Raft-Node: ", position.node.value);
  append_field(out, "X-Raft-Leader: ", position.leader.value);
  out.append("X-Request-Id: ");
  append_hex(out, envelope.request_id);
  out.append("\r\n");
  if (envelope.keep_alive) {
    if (envelope.http_1_0) out.append("Connection: keep-alive\r\n");
    append_field(out, "Keep-Alive: timeout=", static_cast<unsigned>(envelope.keep_alive->count()));
  } else {
    out.append("Connection: close\r\n");
  }
  // Else nginx holds a reply without a length back until it has enough of it.
  if (envelope.has_stream) out.append("X-Accel-Buffering: no\r\n");
  out.append("\r\n");
  if (!envelope.head_only && may_have_body(response.status)) out.append(response.body);
}

// RFC 9112 7.1.
void append_part(std::string& out, std::string_view part, bool http_1_0) {
  if (http_1_0) {
    out.append(part);
    return;
  }
  std::array<char, 16> digits;
  const auto end = std::to_chars(digits.data(), digits.data() + digits.size(), part.size(), 16).ptr;
  out.append(digits.data(), end).append("\r\n").append(part).append("\r\n");
}

void append_end(std::string& out, bool http_1_0) {
  if (!http_1_0) out.append("0\r\n\r\n");
}

}  // namespace kv
