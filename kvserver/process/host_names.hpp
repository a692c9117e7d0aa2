// Warns of host names that make a node listen on an address which other hosts cannot reach.
#pragma once

#include <string>
#include <vector>

#include "kvserver/process/options.hpp"

namespace kv {

/// A warning for --raft and for --http if its name leads to a loopback address, as a host's own
/// name does in Debian's /etc/hosts. Blocks while it resolves the names.
std::vector<std::string> loopback_warnings(const Options& options);

}  // namespace kv
