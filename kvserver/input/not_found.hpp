// The `detail` texts by which a client tells the server's two kinds of 404 apart. Released clients
// compare them too, so they must never change.
#pragma once

namespace kv::input {

inline constexpr const char* no_such_key = "no such key";
inline constexpr const char* no_such_route = "no such route";  ///< Only the start of the text.

}  // namespace kv::input
