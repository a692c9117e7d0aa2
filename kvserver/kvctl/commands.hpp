// The commands of kvctl. Each receives the arguments that follow the command name, and throws on
// failure.
#pragma once

#include <boost/json/object.hpp>

#include "kvserver/clients/cache.hpp"
#include "kvserver/kvctl/arguments.hpp"
#include "kvserver/kvctl/failure.hpp"
#include "kvserver/kvctl/output.hpp"

namespace kvctl {

// Creates the client from the command-line options and environment variables (connection.cpp).
Cache open_cache(const Arguments& arguments);

// requests.cpp

// Like Cache::request(), but throws ForeignServer if the answer does not come from a kvserver.
Cache::Response request(Cache& cache, const Cache::Call& call);
// Sends a request and parses its answer.
boost::json::object document(Cache& cache, const Cache::Call& call);
// Switches the client to a node that responds and has a leader. Call this before a request that
// cannot be retried.
void find_serving_node(Cache& cache);
// Sends an administrative request to such a node. It cannot rely on failover, because a request
// that may have been applied is not retried.
Cache::Response administer(Cache& cache, const Arguments& arguments, Cache::Call call);
// Returns a client with the settings of `all` that asks only `node`, and does not retry.
Cache client_for(const Cache::Node& node, const Cache& all);
// Throws ForeignServer if the node of such a client proves to be no kvserver.
void expect_kvserver(Cache& server);
// Does the same for the node that has just answered `cache` with `error`.
void check_sender(const Cache& cache, const Cache::Error& error);

// keys.cpp
Exit get_key(Cache& cache, const Arguments& arguments);
Exit put_key(Cache& cache, const Arguments& arguments);
Exit delete_keys(Cache& cache, const Arguments& arguments);
Exit increment_key(Cache& cache, const Arguments& arguments);
Exit touch_key(Cache& cache, const Arguments& arguments);
Exit list_keys(Cache& cache, const Arguments& arguments);
Exit watch_keys(Cache& cache, const Arguments& arguments);

// cluster.cpp
Exit list_members(Cache& cache, const Arguments& arguments);
Exit add_member(Cache& cache, const Arguments& arguments);
Exit remove_member(Cache& cache, const Arguments& arguments);
Exit replace_member(Cache& cache, const Arguments& arguments);
Exit transfer_leadership(Cache& cache, const Arguments& arguments);
Exit compare_replicas(Cache& cache, const Arguments& arguments);
Exit trust_replica(Cache& cache, const Arguments& arguments);

// Returns the JSON field `name` of `object` as text, or "-" if the field is empty or missing.
std::string field(const boost::json::value& object, std::string_view name);
// Returns member `id` in a response of /v1/cluster, or null.
const boost::json::value* find_member(const boost::json::value& cluster, const std::string& id);
bool is_voter(const boost::json::value& member);

// Adds `successor` as a learner, waits until it has caught up, and swaps it for the voter `old_id`
// (replacement.cpp).
void replace_voter(Cache& cache, const Arguments& arguments, std::uint64_t old_id,
                   const boost::json::object& successor);

// import.cpp, status.cpp, backup.cpp, lock.cpp
Exit import_keys(Cache& cache, const Arguments& arguments);
Exit show_status(Cache& cache, const Arguments& arguments);
Exit back_up(Cache& cache, const Arguments& arguments);
Exit run_under_lock(Cache& cache, const Arguments& arguments);

}  // namespace kvctl
