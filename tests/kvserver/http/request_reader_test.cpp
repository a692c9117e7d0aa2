// Heads that two parsers could read differently, and heads that are not HTTP at all. Catches
// request smuggling: most of these rows pass through Beast alone.
#include "kvserver/http/request_reader.hpp"

#include <catch2/catch.hpp>
#include <string>

namespace kv::request_reader_cases {
namespace {

constexpr std::size_t body_bytes_max = 100;

struct Read {
  unsigned status = 0;  // Of the refusal; 200: complete, 0: more is needed.
  std::string body;
  std::string rest;
};

// Shows the reader `step` bytes more at a time, as a slow connection does.
Read read(const std::string& bytes, std::size_t step = 1'000'000) {
  ReadLimits limits;
  limits.body_bytes_max = body_bytes_max;
  RequestReader reader(limits);
  Read result;
  for (std::size_t at = 0; at < bytes.size() && result.status == 0; at += step) {
    result.rest += bytes.substr(at, step);
    result.rest.erase(0, reader.read(result.rest));
    if (reader.problem()) result.status = to_response(*reader.problem(), Style::json).status;
    if (!reader.problem() && reader.is_complete()) {
      result = {200, std::string(reader.request().body),
                result.rest + bytes.substr(std::min(at + step, bytes.size()))};
    }
  }
  return result;
}

unsigned verdict(const std::string& bytes) { return read(bytes).status; }

std::string with_fields(const std::string& fields) {
  return "PUT /v1/kv/k HTTP/1.1\r\nHost: h\r\n" + fields + "\r\n";
}

}  // namespace

TEST_CASE("a good request is taken apart", "[http][request]") {
  const std::string bytes =
      "\r\nPUT /v1/kv/k?cas=1 HTTP/1.1\r\nhOsT: h\r\nContent-Length: 5\r\nIf-Match: \"7\"\r\n"
      "Idempotency-Key: c:1\r\nExpect: 100-Continue\r\nIf-Match: \"8\"\r\n\r\n";
  RequestReader reader{{}};
  CHECK(reader.read(bytes) == bytes.size());
  REQUIRE(reader.has_head());
  CHECK_FALSE(reader.is_complete());
  CHECK(reader.expects_continue());
  CHECK(reader.keeps_alive());
  CHECK(reader.read("value, next") == 5);
  REQUIRE(reader.is_complete());
  const Request request = reader.request();
  CHECK(request.method == Method::put);
  CHECK(request.target == "/v1/kv/k?cas=1");
  CHECK(request.headers.if_match == "\"7\", \"8\"");
  CHECK(request.headers.idempotency_key == "c:1");
  CHECK(request.body == "value");
  reader.next();
  CHECK_FALSE(reader.has_head());
}

TEST_CASE("a body's length must be beyond doubt", "[http][request][H07]") {
  for (const char* fields :
       {"Content-Length: 5\r\nTransfer-Encoding: chunked\r\n",
        "Transfer-Encoding: chunked\r\nContent-Length: 5\r\n",
        "Content-Length: 5\r\nContent-Length: 6\r\n", "Content-Length: 5\r\nContent-Length: 5\r\n",
        "Content-Length: 5, 6\r\n", "Content-Length: +5\r\n", "Content-Length: -1\r\n",
        "Content-Length: 0x10\r\n", "Content-Length: 18446744073709551616\r\n",
        "Content-Length: \r\n", "Content-Length: 5 5\r\n", "Transfer-Encoding: gzip\r\n",
        "Transfer-Encoding: identity\r\n", "Transfer-Encoding: chunked, chunked\r\n",
        "Transfer-Encoding: gzip, chunked\r\n", "Transfer-Encoding: xchunked\r\n",
        "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n",
        "Transfer-Encoding: \"chunked\"\r\n",
        "Transfer-Encoding:\x0b"
        "chunked\r\n"}) {
    INFO(fields);
    CHECK(verdict(with_fields(fields)) == 400);
  }
  CHECK(verdict(with_fields("Transfer-Encoding: Chunked\r\n") + "0\r\n\r\n") == 200);
  CHECK(verdict("PUT / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n") == 400);
}

TEST_CASE("what is not strictly HTTP/1.1 is refused", "[http][request][H08]") {
  struct Row {
    std::string bytes;
    unsigned status;
  };
  const Row rows[] = {
      {"GET / HTTP/1.1\r\n\r\n", 400},                                 // No Host.
      {"GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n", 400},           // Two.
      {"GET / HTTP/1.1\r\nHost : a\r\n\r\n", 400},                     // Space before the colon.
      {"GET / HTTP/1.1\r\nHost: a\r\n folded\r\n\r\n", 400},           // Continued line.
      {"GET / HTTP/1.1\r\nHost: a\r\nX: 1\r\n\t2\r\n\r\n", 400},       // The same with a tab.
      {"GET / HTTP/1.1\nHost: a\n\n", 400},                            // Bare line feeds.
      {"GET / HTTP/1.1\r\nHost: a\nX: 1\r\n\r\n", 400},                // One of them.
      {"GET / HTTP/1.1\r\nHost: a\rX: 1\r\n\r\n", 400},                // Bare carriage return.
      {std::string("GET / HTTP/1.1\r\nHost: a\0b\r\n\r\n", 30), 400},  // Zero byte.
      {"GET / HTTP/1.1\r\nHost: a\r\n: empty\r\n\r\n", 400},           // Field without a name.
      {"GET / HTTP/1.1\r\nHost: a\r\nno colon\r\n\r\n", 400},          // Field without a value.
      {"GET  / HTTP/1.1\r\nHost: a\r\n\r\n", 400},                     // Two spaces.
      {"GET / x HTTP/1.1\r\nHost: a\r\n\r\n", 400},                    // A space in the target.
      {"GET / HTTP/1.1 \r\nHost: a\r\n\r\n", 400},                     // Space at the end.
      {"GET /\r\n", 400},                                              // HTTP/0.9.
      {"GET / HTTP/0.9\r\nHost: a\r\n\r\n", 505},
      {"GET / HTTP/1.2\r\nHost: a\r\n\r\n", 505},
      {"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 505},
      {"GET / http/1.1\r\nHost: a\r\n\r\n", 400},
      {"GET / HTTP/1.1\r\nHost: a\r\nIdempotency-Key: a:1\r\nIdempotency-Key: a:2\r\n\r\n", 400},
      {"PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 3, 3\r\n\r\n", 400},
      {"GET / HTTP/1.1\r\nHost: a\r\nExpect: magic\r\n\r\n", 417},
      {"GET http://a/x HTTP/1.1\r\nHost: a\r\n\r\n", 200},  // Absolute form.
      {"GET / HTTP/1.0\r\n\r\n", 200},
  };
  for (const Row& row : rows) {
    INFO(row.bytes);
    CHECK(verdict(row.bytes) == row.status);
  }
}

// A server that waits for the end of a head answers these with a time-out at best.
TEST_CASE("garbage is refused without waiting for its end", "[http][request][H11]") {
  CHECK(verdict("\x16\x03\x01\x02") == 400);  // TLS
  CHECK(verdict("get / HTTP/1.1\r\n") == 400);
  CHECK(verdict("GARBAGE GARBAGE\r\n") == 400);
  CHECK(verdict("GET / HTTP/1.1\n") == 400);
  CHECK(verdict("\r\n\r\n\r\n\r\n\r\n") == 400);
  CHECK(verdict("") == 0);
  CHECK(verdict("GE") == 0);
  CHECK(verdict("GET / HTTP/1.1\r\nHost: a\r\n") == 0);
}

TEST_CASE("a head is bounded in its line, its bytes and its fields", "[http][request][H04]") {
  const ReadLimits limits;
  CHECK(verdict("GET /" + std::string(limits.request_line_bytes_max, 'x')) == 414);
  CHECK(verdict("GET /" + std::string(16000, 'x') + " HTTP/1.1\r\nHost: a\r\n\r\n") == 200);
  CHECK(verdict(with_fields("X: " + std::string(limits.head_bytes_max, 'x') + "\r\n")) == 431);
  CHECK(verdict("GET / HTTP/1.1\r\nX: " + std::string(limits.head_bytes_max, 'x')) == 431);
  std::string fields;
  for (std::size_t i = 1; i < limits.fields_max; ++i) fields += "X: 1\r\n";
  CHECK(verdict(with_fields(fields)) == 200);
  CHECK(verdict(with_fields(fields + "X: 1\r\n")) == 431);
}

TEST_CASE("a request that comes byte by byte reads as in one piece", "[http][request]") {
  const std::size_t step = GENERATE(1U, 2U, 3U, 7U, 1000U);
  const Read fixed = read(with_fields("Content-Length: 3\r\n") + "abcGET /", step);
  CHECK(fixed.status == 200);
  CHECK(fixed.body == "abc");
  CHECK(fixed.rest == "GET /");
  const std::string chunks = "3\r\nabc\r\n00A;ext=\"v\";x\r\n0123456789\r\n0\r\nHost: t\r\n\r\n";
  const Read chunked = read(with_fields("Transfer-Encoding: chunked\r\n") + chunks + "GET /", step);
  CHECK(chunked.status == 200);
  CHECK(chunked.body == "abc0123456789");
  CHECK(chunked.rest == "GET /");
}

TEST_CASE("malformed chunks are refused", "[http][request][H06]") {
  const std::string head = with_fields("Transfer-Encoding: chunked\r\n");
  for (const char* bytes :
       {"\r\n\r\n", "g\r\n", "-1\r\n", "+1\r\n", "0x1\r\na\r\n\r\n", " 1\r\na\r\n", "1\na\r\n",
        "1 x\r\na\r\n", "1\r\nab\r\n", "1\r\na\n0\r\n\r\n", "10000000000000000\r\n", "\n\n\r\n",
        "0\r\nno colon\r\n\r\n", "0\r\nContent-Length: 3\r\n\r\n"}) {
    INFO(bytes);
    CHECK(read(head + bytes + "\r\n\r\n", 1).status == 400);
    CHECK(read(head + bytes + "\r\n\r\n").status == 400);
  }
  CHECK(read(head + "1;" + std::string(5000, 'x'), 100).status == 400);
  CHECK(read(head + "0\r\nT: " + std::string(5000, 'x'), 100).status == 400);
  // Newer versions of Beast consume each complete trailer, and count it towards the head's limit.
  std::string trailers = "0\r\n";
  while (trailers.size() <= ReadLimits().head_bytes_max) {
    trailers += "T: " + std::string(900, 'x') + "\r\n";
  }
  CHECK(read(head + trailers, 100).status == 400);
}

// Catches: an assertion of the parser that any client can fail.
TEST_CASE("no byte in a chunked body does harm, however it is cut", "[http][request][H16]") {
  CHECK(read(with_fields("Transfer-Encoding: chunked\r\n") + "0\r\n\r\n", 1).status == 200);
  const std::string good = "1\r\na\r\n0\r\nT: 1\r\n\r\n";
  const std::size_t step = GENERATE(1U, 4U, 100U);
  for (std::size_t at = 0; at < good.size(); ++at) {
    for (const char byte : std::string("\r\n 0;:x\x80\0", 9)) {
      std::string bytes = good;
      bytes[at] = byte;
      read(with_fields("Transfer-Encoding: chunked\r\n") + bytes, step);
      read(with_fields("Transfer-Encoding: chunked\r\n") + bytes.substr(at), step);
    }
  }
}

TEST_CASE("a body is refused at its limit, however it is cut", "[http][request][H06]") {
  CHECK(verdict(with_fields("Content-Length: 100\r\n") + std::string(100, 'x')) == 200);
  CHECK(verdict(with_fields("Content-Length: 101\r\n")) == 413);
  const std::string head = with_fields("Transfer-Encoding: chunked\r\n");
  CHECK(read(head + "64\r\n" + std::string(100, 'x') + "\r\n0\r\n\r\n", 9).status == 200);
  CHECK(read(head + "65\r\n", 1).status == 413);
  CHECK(read(head + "ffffffffffffffff\r\n", 1).status == 413);
  std::string small;
  for (int i = 0; i < 101; ++i) small += "1\r\nx\r\n";
  CHECK(read(head + small, 6).status == 413);
}

// Any change of one byte may be refused or accepted, but must not crash or read beyond the end.
TEST_CASE("no single byte in a head does harm", "[http][request][H16]") {
  const std::string good = "PUT /k HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\n";
  for (std::size_t at = 0; at < good.size(); ++at) {
    for (int byte = 0; byte < 256; ++byte) {
      std::string bytes = good;
      bytes[at] = static_cast<char>(byte);
      RequestReader reader{{}};
      REQUIRE(reader.read(bytes) <= bytes.size());
    }
  }
}

}  // namespace kv::request_reader_cases
