// The `detail` strings that let a client distinguish the server's two kinds of 404. Released
// clients depend on these exact strings, so they must never change.
#pragma once

namespace kv::input {

inline constexpr const char* no_such_key = "no such key";
inline constexpr const char* no_such_route = "no such route";  ///< The server appends a hint.

}  // namespace kv::input
