// The text that --help prints.
#pragma once

#include <string>

namespace boost::program_options {
class options_description;
}

namespace kv {

/// Returns the help text that describes the program, how to start a node, and the other commands.
std::string overview();

/// Returns the help text of `kvserver replace`.
std::string replace_usage();

/// A paragraph for each flag: `--name=VALUE`, its meaning and its default.
std::string flag_lines(const boost::program_options::options_description& described);

}  // namespace kv
