// The details by which a client tells the server's two kinds of 404 apart. Released clients compare
// them too, so they must never change.
#pragma once

namespace kv::input {

inline constexpr const char* no_such_key = "no such key";
inline constexpr const char* no_such_route = "no such route";  ///< Further words follow.

}  // namespace kv::input
