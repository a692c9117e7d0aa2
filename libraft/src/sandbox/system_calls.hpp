// The functions of the C library that a program with the simulator defines itself.
#pragma once

#include <string>

namespace raft::sandbox {

/// Does nothing. A call makes the linker take the definitions from the archive, also if only shared
/// libraries use them.
void link_system_calls();

/// What a descriptor or AT_FDCWD refers to. A file without a name keeps the path of its folder.
std::string path_of(int descriptor);

}  // namespace raft::sandbox
