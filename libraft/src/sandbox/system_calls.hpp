// The functions of the C library that a program with the simulator defines itself.
#pragma once

namespace raft::sandbox {

/// Does nothing. A call makes the linker take the definitions from the archive, also if only shared
/// libraries use them.
void link_system_calls();

}  // namespace raft::sandbox
