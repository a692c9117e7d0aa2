// Base64 (RFC 4648), in which JSON carries bytes that are not UTF-8.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace kv::input {

void append_base64(std::string& text, std::string_view bytes);

/// Decodes the standard alphabet or the one for URLs, with or without padding. Returns nothing if
/// `given` is not base64.
std::optional<std::string> from_base64(std::string_view given);

}  // namespace kv::input
