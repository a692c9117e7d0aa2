#include "kvserver/kvctl/arguments.hpp"

#include <algorithm>
#include <boost/program_options/options_description.hpp>
#include <boost/program_options/parsers.hpp>
#include <boost/program_options/value_semantic.hpp>
#include <locale>

#include <libraft/settings.hpp>
#include "kvserver/input/values.hpp"
#include "kvserver/kvctl/failure.hpp"

namespace kvctl {

std::string Arguments::text(const std::string& option) const {
  return has(option) ? options.at(option) : "";
}

std::optional<std::chrono::milliseconds> Arguments::duration(const std::string& option) const {
  if (!has(option)) return std::nullopt;
  return to_duration(text(option), "--" + option);
}

std::optional<std::uint64_t> Arguments::number(const std::string& option) const {
  if (!has(option)) return std::nullopt;
  return to_number(text(option), "--" + option);
}

Arguments parse_arguments(std::vector<std::string> line, std::span<const Option> known) {
  // Otherwise `put key -json` would write the value "-json".
  for (std::string& word : std::span(line.begin(), std::ranges::find(line, "--"))) {
    if (word == "-h") word = "--help";
    if (word.size() > 1 && word[0] == '-' && std::isalpha(word[1], std::locale::classic())) {
      throw Failure(Exit::usage, "options have two hyphens; if " + word +
                                     " is a key or a value, put -- before it");
    }
  }
  namespace po = boost::program_options;
  namespace style = po::command_line_style;
  po::options_description description;
  for (const Option& option : known) {
    description.add_options()(option.name.c_str(), new po::untyped_value(option.value.empty()));
  }
  po::command_line_parser parser(line);
  parser.options(description);
  parser.style(style::allow_long | style::long_allow_adjacent | style::long_allow_next);
  Arguments arguments;
  try {
    for (const po::option& found : parser.run().options) {
      const std::string& name = found.string_key;
      const std::string value = found.value.empty() ? "" : found.value.front();
      if (name.empty()) {
        arguments.words.push_back(value);
      } else if (!found.value.empty() && value.empty()) {
        throw Failure(Exit::usage, "--" + name + " is empty");
      } else if (!arguments.options.emplace(name, value).second) {
        throw Failure(Exit::usage, "--" + name + " is given twice");
      }
    }
  } catch (const po::error& error) {
    throw Failure(Exit::usage, error.what() + std::string("; see kvctl --help"));
  }
  return arguments;
}

std::uint64_t to_number(const std::string& text, const std::string& what) {
  if (const auto number = raft::parse_number(text)) return *number;
  throw Failure(Exit::usage, what + " is a whole number, not \"" + text + "\"");
}

std::chrono::milliseconds to_duration(const std::string& text, const std::string& what) {
  if (const auto duration = kv::input::duration(text)) {
    return std::chrono::ceil<std::chrono::milliseconds>(*duration);
  }
  throw Failure(Exit::usage, what + " is a duration such as 30s or 1h30m, not \"" + text + "\"");
}

}  // namespace kvctl
