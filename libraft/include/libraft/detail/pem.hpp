// Finds the certificates of a PEM file that OpenSSL skips without an error.
#pragma once

#include <string>

namespace raft::detail {

/// Returns a warning that names the file and the causes. It is empty if nothing is skipped, or if
/// the file is not a regular one: a pipe can be read only once.
std::string skipped_certificate(const std::string& file);

}  // namespace raft::detail
