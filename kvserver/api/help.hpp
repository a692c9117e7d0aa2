// What the server says about its own use, made from the table of operations.
#pragma once

#include <string>

namespace kv {

/// What `/` answers: enough to use the server without leaving the terminal.
std::string help_page();
/// The document for programs, OpenAPI 3.0.3.
std::string openapi();
/// "kvserver 0.3.0".
std::string version_line();

}  // namespace kv
