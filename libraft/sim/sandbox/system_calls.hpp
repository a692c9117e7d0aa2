// Overrides functions of the C library in programs that link the simulator.
#pragma once

#include <string>

namespace raft::sandbox {

/// An empty function. Calling it makes the linker include the simulator's overrides of C library
/// functions, such as fsync(). The overrides are in a static library, so the linker could otherwise
/// omit them when their only callers are in shared libraries.
void link_system_calls();

/// Returns the path of an open file, or the working directory for AT_FDCWD. For a file without a
/// directory entry, such as an unlinked one, the result still begins with the path of its folder.
std::string path_of(int descriptor);

}  // namespace raft::sandbox
