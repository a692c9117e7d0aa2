// Carries a request from the socket's thread to the service's thread, and carries the reply back.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "kvserver/http/charge.hpp"
#include "kvserver/http/http_counters.hpp"
#include "kvserver/http/problem.hpp"
#include "kvserver/http/request_reader.hpp"
#include "kvserver/http/response.hpp"

namespace kv {

/// One request and its reply. The HttpSession has exclusive access until it submits the request to
/// the Pipeline. The Pipeline then has exclusive access until it delivers the reply.
struct Exchange {
  enum class Outcome : std::uint8_t {
    open,
    reply,
    stream,          ///< A streamed reply. The pipeline owns the stream and delivers its parts.
    endless_stream,  ///< A stream that the client ends by closing its sending side.
    abandoned,       ///< The client disconnected while waiting for a change. No reply is sent.
  };

  Exchange(const ReadLimits& limits, HttpCounters& counters)
      : reader(limits),
        body_bytes(counters.body_bytes_inflight),
        pipelined(counters.requests_pipelined),
        reply_bytes(counters.reply_bytes_unsent) {}

  /// Frees the request and subtracts it from the server's counters. Called after formatting the
  /// reply.
  void release() {
    reader.next();
    body_bytes.set(0);
    pipelined.set(0);
    reply_bytes.set(0);
  }

  /// Resets the exchange for the next request. Call release() first.
  void clear() {
    problem.reset();
    is_head = is_http_1_0 = is_write = keeps_alive = false;
    outcome = Outcome::open;
  }

  // Set by the session.
  RequestReader reader;
  /// If set, there is no valid request, and this error is the reply.
  std::optional<Problem> problem;
  bool is_head = false;
  bool is_http_1_0 = false;
  bool is_write = false;     ///< A pipelined write, which may overlap with earlier writes.
  bool keeps_alive = false;  ///< The pipeline may clear this to close the connection.
  Charge body_bytes;
  Charge pipelined;

  // Set by the pipeline.
  Outcome outcome = Outcome::open;
  Response response;  ///< `response.stream` is null, because the pipeline owns the stream.
  RaftFields position;
  Charge reply_bytes;
};

/// A batch of requests that arrived together on one connection. The HttpSession changes the vector
/// only after the Pipeline has delivered all replies.
using Run = std::vector<std::unique_ptr<Exchange>>;

}  // namespace kv
