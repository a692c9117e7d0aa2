// Translates what kvserver stored in release aa8bf2e into the formats of cluster version 1.
#pragma once

#include <libraft/legacy.hpp>

namespace kv::legacy {

/// For Node::open() and raft::legacy::convert(). It has no state.
const raft::legacy::Converter& converter();

}  // namespace kv::legacy
