// Overrides functions of the C library in programs that link the simulator.
#pragma once

#include <string>

namespace raft::sandbox {

/// Does nothing, but a call makes the linker include the simulator's overrides of C library
/// functions. They are in a static library, and could be left out if only shared libraries use
/// them.
void link_system_calls();

/// Returns the path of a descriptor or of AT_FDCWD. For a file without a name, the result still
/// begins with the path of its folder.
std::string path_of(int descriptor);

}  // namespace raft::sandbox
