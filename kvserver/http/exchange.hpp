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

/// Belongs to the session until that submits its run, then to the pipeline until that delivers it.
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

  /// The reply is formatted: frees the request, and counts it no more.
  void release() {
    reader.next();
    body_bytes.set(0);
    pipelined.set(0);
    reply_bytes.set(0);
  }

  /// For the next request, after release().
  void clear() {
    problem.reset();
    is_head = is_http_1_0 = is_write = keeps_alive = false;
    outcome = Outcome::open;
  }

  // Set by the session.
  RequestReader reader;
  std::optional<Problem> problem;  ///< There is no request, and this is the reply.
  bool is_head = false;
  bool is_http_1_0 = false;
  bool is_write = false;     ///< See Pipelining. Set only if other requests came with it.
  bool keeps_alive = false;  ///< The pipeline may withdraw that.
  Charge body_bytes;
  Charge pipelined;

  // Set by the pipeline.
  Outcome outcome = Outcome::open;
  Response response;  ///< Without its stream.
  RaftFields position;
  Charge reply_bytes;
};

/// The requests of one connection that have arrived together. The session changes the vector only
/// when the pipeline has delivered all of them.
using Run = std::vector<std::unique_ptr<Exchange>>;

}  // namespace kv
