// Translates what kvserver stored in release aa8bf2e into the formats of cluster version 1.
#pragma once

#include <libraft/legacy.hpp>

namespace kv::legacy {

/// Returns the stateless converter to pass to Node::open() and raft::legacy::convert().
const raft::legacy::Converter& converter();

}  // namespace kv::legacy
