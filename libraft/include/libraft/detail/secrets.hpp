// Keeps a key or token out of a message when the user has put it in the wrong place.
#pragma once

#include <string>
#include <string_view>

namespace raft::detail {

/// Stands in a message for what is hidden. `setting` tells the user where to look.
std::string hidden_secret(std::string_view setting = {});

/// Whether the text contains the content of a PEM file.
bool has_pem(std::string_view text);

/// Returns a value or a whole message without PEM text, without the credentials and queries of
/// URLs, and without words that look random. File names with an extension, paths whose first
/// directory exists, and addresses stay. So does a secret that is short or made of ordinary words.
std::string without_secrets(std::string_view text);

}  // namespace raft::detail
