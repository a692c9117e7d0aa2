// What the cache's refusals and libraft's errors mean to an HTTP client.
#pragma once

#include "kvserver/cache/backend.hpp"
#include "kvserver/cache/refusal.hpp"
#include "kvserver/http/problem.hpp"

namespace kv {

/// The backend tells where else the client may ask.
Problem problem_from(const Refusal& refusal, const Backend& backend);
Problem problem_from(const raft::Error& error, const Attempt& attempt);

}  // namespace kv
