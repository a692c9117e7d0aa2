// A request on its way from the socket's thread to the service's, and its reply on the way back.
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

/// The HttpSession uses it until it submits the Run. From then on only the Pipeline uses it, until
/// it delivers the reply.
struct Exchange {
  enum class Outcome : std::uint8_t {
    open,
    reply,
    stream,          ///< The pipeline keeps the stream, and delivers its parts.
    endless_stream,  ///< See BodyStream::is_endless().
    abandoned,       ///< The client has left while it waited for a change, and gets no reply.
  };

  Exchange(const ReadLimits& limits, HttpCounters& counters)
      : reader(limits),
        body_bytes(counters.body_bytes_inflight),
        pipelined(counters.requests_pipelined),
        reply_bytes(counters.reply_bytes_unsent) {}

  /// Frees the request and takes it off the server's counters. Called once the reply is formatted.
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
  bool is_write = false;     ///< See Pipelining::write. Set only for pipelined requests.
  bool keeps_alive = false;  ///< The pipeline may clear this to close the connection.
  Charge body_bytes;
  Charge pipelined;

  // Set by the pipeline.
  Outcome outcome = Outcome::open;
  Response response;  ///< Its `stream` is null, because the pipeline keeps the stream.
  RaftFields position;
  Charge reply_bytes;
};

/// A batch of requests that arrived together on one connection. The HttpSession changes the vector
/// only after the Pipeline has delivered all replies.
using Run = std::vector<std::unique_ptr<Exchange>>;

}  // namespace kv
