// One function for each operation of the table in routes.cpp, a file for each group of them. They
// read what the call says, ask the cache, and return the reply. They throw a Problem or a Refusal.
#pragma once

#include "kvserver/api/call.hpp"
#include "kvserver/api/service.hpp"

namespace kv {

// keys.cpp
Handler plain_set, get_value, put_value, update_value, delete_value;
// lists.cpp
Handler list_keys, delete_prefix;
// batch.cpp
Handler batch;
// watch.cpp
Handler watch_changes;
// cluster.cpp
Handler add_member, replace_voters, remove_member, transfer_leadership;
Handler compare_replicas, trust_replica;
// backup.cpp
Handler back_up;
// help.cpp
Handler show_help, show_version, show_openapi;
// ui/dashboard.cpp
Handler show_dashboard;

}  // namespace kv
