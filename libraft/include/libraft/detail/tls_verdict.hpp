// Tells a certificate that must be replaced from one that only needs a later time.
#pragma once

#include <libraft/error.hpp>

namespace raft {
struct TlsFiles;
}

namespace raft::detail {

struct TlsVerdict {
  Result<void> accepted{};
  bool is_not_yet_valid = false;  ///< The cause of the error. The clock may be behind.
};

/// As raft::check().
TlsVerdict verdict_on(const TlsFiles& files);

}  // namespace raft::detail
