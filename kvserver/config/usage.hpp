// The text that --help prints, and that of a wrong command line.
#pragma once

#include <cstdio>
#include <string>
#include <string_view>

namespace boost::program_options {
class error;
class options_description;
}  // namespace boost::program_options

namespace kv {

/// Returns the help text that describes the program, how to start a node, and the other commands.
std::string overview();

/// Returns the help text of `kvserver replace`.
std::string replace_usage();

/// A paragraph for each flag: `--name=VALUE`, its meaning and its default.
std::string flag_lines(const boost::program_options::options_description& described);

/// Returns what the user has written, for a message: printable, short and without secrets.
std::string shown_text(std::string_view written);

/// Prints a command's message or report, which may quote what the user has typed. Control
/// characters other than line feeds and tabs are escaped.
void print_text(std::FILE* stream, std::string_view text);

/// Returns the error's text without secrets, and without the value of an unknown flag.
std::string usage_error(const boost::program_options::error& error);

}  // namespace kv
