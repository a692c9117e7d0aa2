// The hash with which real nodes compare their states since version 5 of the library.
#pragma once

#include <memory>

#include "replica/ports.hpp"

namespace raft::node {

/// GMAC with AES-128 and a public key, cut to 64 bits. Processors compute it at several GB/s. It
/// finds accidental differences, and is no protection against a forger.
std::unique_ptr<replica::Hash> quick_hash();

}  // namespace raft::node
