// Warns of host names that make a node listen on an address which other hosts cannot reach.
#pragma once

#include <string>
#include <vector>

#include "kvserver/config/options.hpp"

namespace kv {

/// Returns a warning for each of --raft and --http whose host name resolves to a loopback address.
/// Debian's /etc/hosts maps the machine's own name that way. Blocks while resolving the names.
std::vector<std::string> loopback_warnings(const Options& options);

}  // namespace kv
