// What a node says about itself and its cluster, as JSON and as lines of health.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "kvserver/cache/facts.hpp"
#include "kvserver/diagnosis/diagnosis.hpp"
#include "kvserver/http/http_counters.hpp"
#include "kvserver/http/problem.hpp"
#include "kvserver/http/response.hpp"

namespace kv {

/// What `/v1/status` lists as `problems`.
std::vector<diagnosis::Finding> problems_of(const Facts& facts, const HttpCounters& http);
/// `/v1/status`.
Response status_document(const Facts& facts, const HttpCounters& http = {});
/// `/v1/cluster`.
Response cluster_document(const Facts& facts);
/// `/v1/cluster/leader`; an error while there is none.
Response leader_document(const Facts& facts);
/// `/v1/cluster/join`: the cluster's id and where its members are reached over Raft; an error
/// while this node belongs to none.
Response join_document(const Facts& facts);
Response comparison_document(const raft::StateComparison& comparison);

/// `/livez`: the process answers. Never depends on a quorum, so that nobody restarts a node because
/// of its peers.
Response live_document(const Facts& facts);
/// `/readyz`: requests sent here have a good chance. With `allows_full`, a node that is short of
/// space passes while no majority of the voters has space.
Response ready_document(const Facts& facts, bool allows_full = false);
/// `/healthz`: both.
Response health_document(const Facts& facts);

/// "voter", "learner", "leaving".
std::string_view to_string(raft::Role role);

/// `/metrics`: the state of a node as Prometheus text (exposition format 0.0.4). Labels come from
/// fixed sets and from node ids, never from keys or clients.
std::string metrics_text(const Facts& facts, const HttpCounters& http);

}  // namespace kv
