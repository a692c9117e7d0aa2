// The errors that a client can get, and their HTTP responses (RFC 9457).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include <libraft/types.hpp>
#include "kvserver/http/response.hpp"

namespace kv {

/// The `code` field of an error response, which clients branch on. Each code maps to one HTTP
/// status, except too_large, whose status varies.
enum class ProblemCode : std::uint8_t {
  bad_request,
  unauthorized,
  forbidden,
  not_found,
  method_not_allowed,
  request_timeout,
  conflict,
  id_taken,
  session_expired,
  compacted,
  precondition_failed,
  too_large,
  unsupported_encoding,
  expectation_failed,
  misdirected,
  internal,
  storage_error,
  overloaded,
  no_leader,
  no_quorum,
  removed,
  draining,
  timeout,
  version_not_supported,
  storage_full,
  memory_full,
  version_too_old,
  key_reused,
  reply_gone,
  healing,
};

/// Returns the error code as it appears in responses, for example "no_leader".
std::string_view to_string(ProblemCode);

/// Whether the request took effect, as far as this node can determine. Every error response
/// includes this value.
enum class Effect : std::uint8_t { no, unknown, yes };

/// The leader's id and HTTP address.
struct LeaderHint {
  raft::NodeId id;
  std::string http;  ///< "host:port"; empty while unknown.
};

/// An error that a request handler throws. The server catches it and sends it as the response.
struct Problem {
  ProblemCode code;
  std::string detail;
  Effect applied = Effect::no;
  unsigned status = 0;                 ///< Overrides the code's HTTP status unless 0.
  std::optional<LeaderHint> leader{};  ///< The leader, which the client may ask instead.
  /// For precondition_failed: the index of the key's last change.
  std::optional<raft::Index> current_index{};
  /// For compacted: the oldest index that can still be watched.
  std::optional<raft::Index> oldest_index{};
  std::string allow{};  ///< For method_not_allowed: the methods that are allowed.
  std::optional<std::size_t> operation{};  ///< For a batch: the failed operation, counted from 0.
  bool ends_connection = false;
};

/// Whether the same request may succeed later.
bool is_retryable(const Problem& problem);

Problem bad_request(std::string detail);
Problem too_large(unsigned status, std::string detail);

/// The format of a route's errors: one line of text for people, or problem+json for programs.
enum class Style : std::uint8_t { text, json };

Response to_response(const Problem& problem, Style style);

}  // namespace kv
