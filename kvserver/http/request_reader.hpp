// Reads requests from the bytes of one connection. Beast parses; what Beast lets through and a
// request smuggler could use is refused here (RFC 9112 11.2).
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string_view>

#include "kvserver/http/problem.hpp"
#include "kvserver/http/request.hpp"

namespace kv {

struct ReadLimits {
  std::size_t request_line_bytes_max = std::size_t{16} << 10;
  std::size_t head_bytes_max = std::size_t{32} << 10;
  std::size_t fields_max = 100;
  std::size_t body_bytes_max = std::size_t{1} << 20;
  const char* body_advice = "";    ///< Ends the refusal of a larger body.
  std::string_view bulk_path{};    ///< A constant: the one path whose bodies have another limit,
  std::size_t bulk_bytes_max = 0;  ///< this one.
};

class RequestReader {
 public:
  explicit RequestReader(const ReadLimits& limits);
  ~RequestReader();

  /// Takes bytes of the present request and returns how many. The others belong to the next one, or
  /// must be shown again together with more. Garbage is refused as soon as it shows, without
  /// waiting for the end of a head that may never come.
  std::size_t read(std::string_view bytes);

  /// The connection must end after it: where the next request begins is not known.
  const std::optional<Problem>& problem() const { return problem_; }
  bool has_head() const;
  bool is_complete() const;

  // Once it has the head.
  /// With as much of its body as has come. Valid until next().
  Request& request();
  bool expects_continue() const;
  bool keeps_alive() const;
  bool is_http_1_0() const;
  /// Frees the body. The rest of it is still parsed and limited, but not kept.
  void drop_body();

  /// Forgets the request and its bytes.
  void next();

 private:
  struct Parser;
  struct Memory;

  std::size_t read_head(std::string_view bytes);
  std::size_t read_body(std::string_view bytes);
  std::size_t fail(Problem problem);
  void parse_head(std::string_view head);

  const ReadLimits limits_;
  const std::unique_ptr<Memory> memory_;
  Parser* parser_ = nullptr;  ///< In `memory_`, once the head has come.
  std::size_t scanned_ = 0;   ///< So many bytes contain no end of a head.
  std::optional<Problem> problem_;
};

}  // namespace kv
