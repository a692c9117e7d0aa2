// Overrides functions of the C library in programs that link the simulator.
#pragma once

#include <string>

namespace raft::sandbox {

/// Does nothing. Calling it forces the linker to take the overrides from the static library, even
/// if only shared libraries use them.
void link_system_calls();

/// Returns the path of a descriptor or of AT_FDCWD. For a file without a name, the result still
/// begins with the path of its folder.
std::string path_of(int descriptor);

}  // namespace raft::sandbox
