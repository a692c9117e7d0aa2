// One function for each operation of the table in routes.cpp, a file for each group of them. They
// read what the call says, ask the cache, and return the reply. They throw a Problem or a Refusal.
#pragma once

#include "kvserver/api/call.hpp"
#include "kvserver/api/service.hpp"

namespace kv {

// keys.cpp
Handler plain_set, put_value, delete_value;
LongHandler get_value, update_value;
// lists.cpp
LongHandler list_keys, delete_prefix;
// batch.cpp
LongHandler batch;
// watch.cpp
LongHandler watch_changes;
// cluster.cpp
Handler add_member, replace_voters, remove_member, transfer_leadership;
Handler compare_replicas, trust_replica;
// backup.cpp
LongHandler back_up;
// help.cpp
Handler show_help, show_version, show_openapi;
// ui/dashboard.cpp
Handler show_dashboard;

}  // namespace kv
