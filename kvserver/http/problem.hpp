// What can go wrong for a client: one table of errors, as values, and as replies (RFC 9457).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include <libraft/types.hpp>
#include "kvserver/http/response.hpp"

namespace kv {

/// The `code` of an error, which clients branch on. Each has one status but too_large.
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

/// The name on the wire: "no_leader".
std::string_view to_string(ProblemCode);

/// Whether the request has taken effect, as far as this node knows. Every error says it.
enum class Effect : std::uint8_t { no, unknown, yes };

/// Who leads, and where its HTTP interface is.
struct LeaderHint {
  raft::NodeId id;
  std::string http;  ///< "host:port"; empty while unknown.
};

/// Thrown by what answers requests, and caught where replies are written.
struct Problem {
  ProblemCode code;
  std::string detail;
  Effect applied = Effect::no;
  unsigned status = 0;                         ///< Only where the code has several.
  std::optional<LeaderHint> leader{};          ///< Where else to ask.
  std::optional<raft::Index> current_index{};  ///< precondition_failed: the key's present one.
  std::optional<raft::Index> oldest_index{};   ///< compacted: the lowest that works.
  std::string allow{};  ///< For method_not_allowed: the methods that are allowed.
  std::optional<std::size_t> operation{};  ///< Of a batch, the one that failed; from 0.
  bool ends_connection = false;
};

/// Whether the same request may succeed later.
bool is_retryable(const Problem& problem);

Problem bad_request(std::string detail);
Problem too_large(unsigned status, std::string detail);

/// How a route talks: one line of text to people, problem+json to programs.
enum class Style : std::uint8_t { text, json };

Response to_response(const Problem& problem, Style style);

}  // namespace kv
