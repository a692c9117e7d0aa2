// One HTTP reply as plain data, and its bytes.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <ctime>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <libraft/types.hpp>
#include "kvserver/http/http_counters.hpp"

namespace kv {

/// A reply's body that is made while it is sent, for as long as the client reads it.
/// Used on the server's executor only. Destroyed when the client is gone.
class BodyStream {
 public:
  /// When there is more to read.
  enum class More : std::uint8_t {
    now,
    later,   ///< After the next wake.
    never,   ///< The body ends.
    broken,  ///< It cannot go on. The connection is closed, so that the client sees that.
  };

  virtual ~BodyStream() = default;

  /// Called once, before anything else: `wake` is to be called, never from within read(), whenever
  /// there may be more to read.
  virtual void start(std::function<void()> wake) = 0;

  /// Appends the next part, as a step of Responder::schedule(). It stops once it has `bytes` of it,
  /// which the last piece may exceed.
  virtual More read(std::string& out, std::size_t bytes) = 0;

  /// Appends something that changes nothing, so that both sides notice if the other one is gone. It
  /// may have nothing of that kind.
  virtual void beat(std::string& out) = 0;

  /// The client ends it, by closing its sending side. Else that changes nothing.
  virtual bool is_endless() const = 0;
};

struct Response {
  /// Adds a header field. Values are made here from numbers, addresses and constants, never from a
  /// client's bytes: so no line break can get into one.
  void add(std::string_view name, std::string_view value);
  void add(std::string_view name, std::uint64_t value);

  unsigned status = 200;
  std::string_view content_type;  ///< A constant; empty: no body.
  std::string body;
  std::shared_ptr<BodyStream> stream;  ///< The body in place of `body`, as long as it lasts.
  std::string fields;                  ///< See add(): whole lines, as they are sent.
  bool close = false;                  ///< The connection ends with this reply.
  std::shared_ptr<const void> charge;  ///< Held until the client has taken a large `body`.
};

inline constexpr std::string_view text_plain = "text/plain; charset=utf-8";
inline constexpr std::string_view octet_stream = "application/octet-stream";
inline constexpr std::string_view json_type = "application/json";
inline constexpr std::string_view problem_json = "application/problem+json";

/// A reply of text. A newline is not added.
Response text_response(unsigned status, std::string body);
Response json_response(unsigned status, std::string body);

/// The X-Raft header fields, which every reply has.
struct RaftFields {
  raft::NodeId node;
  raft::NodeId leader;  ///< 0 while unknown.
  raft::Term term;
  raft::Index index;
};

/// What a reply's head says beyond the response itself.
struct Envelope {
  RaftFields position;
  std::uint64_t request_id = 0;
  std::string_view common_fields;  ///< See common_fields().
  bool head_only = false;          ///< Answers HEAD: the head as for GET, no body.
  /// Absent: the connection ends with this reply. Else after so long without a request.
  std::optional<std::chrono::seconds> keep_alive;
  bool http_1_0 = false;
  bool has_stream = false;  ///< The body follows in parts.
};

/// The header fields that are the same in all replies of a second, as whole lines.
std::string common_fields(std::time_t second);

/// Appends the reply as it goes over the wire; of one with a stream, the head.
void append_response(std::string& out, const Response& response, const Envelope& envelope);

/// Appends a part of a stream's body, which is not empty, and its end. Without chunks (HTTP/1.0)
/// the end of the connection is the end of the body.
void append_part(std::string& out, std::string_view part, bool http_1_0);
void append_end(std::string& out, bool http_1_0);

}  // namespace kv
