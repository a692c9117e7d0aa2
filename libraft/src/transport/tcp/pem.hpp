// Finds in the text of a PEM file why OpenSSL does not read it. OpenSSL names only the failed step.
#pragma once

#include <cstddef>
#include <string>

namespace raft::net {

// Both functions read only regular files, because a pipe can be read only once.

/// Returns the cause as a clause, such as "its lines are indented; ...". Empty: none is visible.
std::string fault_in_pem(const std::string& file, bool needs_key);

/// Counts what a person would take for blocks of the file, including binary data.
std::size_t apparent_pem_blocks(const std::string& file);

}  // namespace raft::net
