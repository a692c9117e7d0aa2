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

// Sends a request and parses its answer.
boost::json::object document(Cache& cache, const Cache::Call& call);
// Returns the JSON field `name` of `object` as text, or "-" if the field is empty or missing.
std::string field(const boost::json::value& object, std::string_view name);
// Switches the client to a node that responds and has a leader. Call this before a request that
// cannot be retried.
void find_serving_node(Cache& cache);

// status.cpp, backup.cpp
Exit show_status(Cache& cache, const Arguments& arguments);
Exit back_up(Cache& cache, const Arguments& arguments);

}  // namespace kvctl
