// Parses the positional arguments and options of a command line. All functions throw a Failure for
// invalid input. Error messages never quote an argument that may be a key's value or a token.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace kvctl {

struct Option {
  std::string name;
  std::string value;  // The value's placeholder in the help text. Empty if there is no value.
  std::string help;
  bool is_boolean = false;  // Whether it may be followed by "=true" or "=false".
};

struct Arguments {
  std::vector<std::string> words;
  std::size_t words_after_hyphens = 0;  // How many of the last `words` follow "--".
  std::map<std::string, std::string> options;

  bool has(const std::string& option) const { return options.contains(option); }
  std::string text(const std::string& option) const;  // Empty if it is not given.
  std::optional<std::chrono::milliseconds> duration(const std::string& option) const;
  std::optional<std::uint64_t> number(const std::string& option) const;
};

// Splits the command line into options and positional arguments. Options other than -h begin with
// two hyphens. "-", "-5", "---" and everything after "--" are positional.
Arguments parse_arguments(const std::vector<std::string>& line, std::span<const Option> known);

// `what` is the name of the argument, for the error message.
std::uint64_t to_number(const std::string& text, const std::string& what);
std::chrono::milliseconds to_duration(const std::string& text, const std::string& what);

}  // namespace kvctl
