// Translates the cache's refusals and libraft's errors into HTTP errors.
#pragma once

#include "kvserver/cache/backend.hpp"
#include "kvserver/cache/refusal.hpp"
#include "kvserver/http/problem.hpp"

namespace kv {

/// Converts a Refusal to an HTTP error. `backend` supplies the leader's address, so that the client
/// can retry at the leader.
Problem problem_from(const Refusal& refusal, const Backend& backend);
Problem problem_from(const raft::Error& error, const Attempt& attempt);

}  // namespace kv
