// The pages of --help.
#pragma once

#include <string>

namespace boost::program_options {
class options_description;
}

namespace kv {

/// What the program is, how a node is started, and which other commands there are.
std::string overview();

/// The page of `kvserver replace`.
std::string replace_usage();

/// A paragraph for each flag: `--name=VALUE`, its meaning and its default.
std::string flag_lines(const boost::program_options::options_description& described);

}  // namespace kv
