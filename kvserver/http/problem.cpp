#include "kvserver/http/problem.hpp"

#include <array>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>

namespace kv {
namespace {

struct Row {
  std::string_view code;
  unsigned status;
  std::string_view title;
  bool retryable;           // The same request may succeed later.
  unsigned retry_after_ms;  // 0 if no delay is suggested.
};

// In the order of ProblemCode.
constexpr std::array<Row, 30> rows{{
    {"bad_request", 400, "The request is malformed", false, 0},
    {"unauthorized", 401, "A token is needed", false, 0},
    {"forbidden", 403, "Not allowed", false, 0},
    {"not_found", 404, "Not found", false, 0},
    {"method_not_allowed", 405, "Method not allowed", false, 0},
    {"request_timeout", 408, "The request took too long to arrive", true, 0},
    {"conflict", 409, "In conflict with the state of the cluster", true, 1000},
    {"id_taken", 409, "The node id belongs to another data directory", false, 0},
    {"session_expired", 409, "The session has expired", false, 0},
    {"compacted", 410, "Changes from there on are no longer held", false, 0},
    {"precondition_failed", 412, "The condition does not hold", false, 0},
    {"too_large", 413, "Too large", false, 0},
    {"unsupported_encoding", 415, "Content encodings are not supported", false, 0},
    {"expectation_failed", 417, "The expectation cannot be met", false, 0},
    {"misdirected", 421, "The request is for another server", false, 0},
    {"internal", 500, "Internal error", false, 0},
    {"storage_error", 500, "The storage of this node failed", false, 0},
    {"overloaded", 503, "Too much is in flight", true, 1000},
    {"no_leader", 503, "No leader is known", true, 100},
    {"no_quorum", 503, "Leadership was lost while waiting", true, 100},
    {"removed", 503, "This node is no longer a member", false, 0},
    {"draining", 503, "This node is shutting down", true, 1000},
    {"timeout", 504, "The deadline has passed", true, 0},
    {"version_not_supported", 505, "HTTP version not supported", false, 0},
    {"storage_full", 507, "Space or descriptors are short", true, 5000},
    {"memory_full", 507, "The data has reached its bound", true, 5000},
    {"version_too_old", 409, "The cluster runs an older version", true, 5000},
    {"key_reused", 422, "The Idempotency-Key belongs to another request", false, 0},
    {"reply_gone", 410, "The request was carried out, but its response is gone", false, 0},
    {"healing", 503, "This node replaces its damaged data", true, 1000},
}};

const Row& row(ProblemCode code) { return rows[static_cast<std::size_t>(code)]; }

std::string_view to_string(Effect effect) {
  return std::array{"no", "unknown", "yes"}[static_cast<std::size_t>(effect)];
}

std::string problem_body(const Problem& problem, unsigned status) {
  const Row& kind = row(problem.code);
  boost::json::object body;
  body["type"] = "urn:kvserver:problem:" + std::string(kind.code);
  body["title"] = kind.title;
  body["status"] = status;
  body["detail"] = problem.detail;
  body["code"] = kind.code;
  body["retryable"] = is_retryable(problem);
  body["applied"] = to_string(problem.applied);
  if (problem.leader) {
    body["leader"] = {{"id", problem.leader->id.value}, {"http", problem.leader->http}};
  }
  if (problem.current_index) body["current_index"] = problem.current_index->value;
  if (problem.operation) body["operation"] = *problem.operation;
  if (problem.oldest_index) body["oldest_index"] = problem.oldest_index->value;
  if (kind.retry_after_ms != 0) body["retry_after_ms"] = kind.retry_after_ms;
  return boost::json::serialize(body) + "\n";
}

}  // namespace

std::string_view to_string(ProblemCode code) { return row(code).code; }
bool is_retryable(const Problem& problem) { return row(problem.code).retryable; }

Problem bad_request(std::string detail) { return {ProblemCode::bad_request, std::move(detail)}; }

Problem too_large(unsigned status, std::string detail) {
  Problem problem{ProblemCode::too_large, std::move(detail)};
  problem.status = status;
  return problem;
}

Response to_response(const Problem& problem, Style style) {
  const Row& kind = row(problem.code);
  const unsigned status = problem.status != 0 ? problem.status : kind.status;
  Response response;
  response.status = status;
  if (style == Style::json) {
    response.content_type = problem_json;
    response.body = problem_body(problem, status);
  } else {
    response.content_type = text_plain;
    response.body = std::string(kind.code) + ": " + problem.detail;
    // Below status 500, the error code already tells whether the request was applied.
    if (status >= 500) response.body.append("; applied=").append(to_string(problem.applied));
    response.body.push_back('\n');
  }
  response.add("X-KV-Applied", to_string(problem.applied));
  if (!problem.allow.empty()) response.add("Allow", problem.allow);
  if (status == 401) response.add("WWW-Authenticate", "Bearer");
  // Retry-After has only whole seconds (RFC 9110 10.2.3); the JSON body has the exact delay.
  if (kind.status == 503 && kind.retry_after_ms != 0) response.add("Retry-After", "1");
  response.close = problem.ends_connection || problem.code == ProblemCode::draining;
  return response;
}

}  // namespace kv
