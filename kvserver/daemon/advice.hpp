// Tells the operator what to do about a node that has failed.
#pragma once

#include <string>

#include <libraft/node.hpp>
#include "kvserver/config/options.hpp"
#include "kvserver/daemon/replacing.hpp"

namespace kv {

inline constexpr const char* conflict_advice =
    "; to go on with that, start this node with --bootstrap instead of --join; to join, give it an "
    "empty directory with --data";

/// For a node that ends because its files are damaged, or are not those of its member. `code` is
/// its exit code, and `group` is null if it has not started.
std::string failure_advice(const Options& options, int code, raft::Cause cause, FailedNode node,
                           const raft::Group* group);

}  // namespace kv
