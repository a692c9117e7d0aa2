// The rule for addresses that others are told to dial. libraft has the same one.
#pragma once

#include <string_view>

#include <libraft/settings.hpp>

namespace kv::input {

/// Whether the text is HOST:PORT, with one host and a port other than 0.
inline bool is_dialable(std::string_view text) {
  const auto address = raft::parse_address(text);
  return address && !is_wildcard(*address) && address->port != 0;
}

}  // namespace kv::input
