// Paths that users give: hides a key or token that stands in place of its file's path, finds the
// marks of a pasted path, and quotes the words of an advised command.
#pragma once

#include <string>
#include <string_view>

namespace kv::input {

/// Returns `path` if it has fewer than 16 bytes, or begins with a folder or file that exists.
/// Otherwise returns a placeholder. The root does not count, since base64 may begin with a slash.
/// The placeholder names `setting`, which may be empty only if the message names it elsewhere.
std::string shown_path(const std::string& path, std::string_view setting);

/// Looks for a slip in the names of `path` that do not exist yet, and returns a clause that names
/// the character, or "". A new name begins and ends with a letter, a digit or "_", or begins with a
/// dot. It has no "$", and no invisible or typographic character.
std::string slip_in_new_path(const std::string& path);

/// Returns `word` as one argument of a shell command. A plain word gets no quotes.
std::string quoted_for_shell(const std::string& word);

}  // namespace kv::input
