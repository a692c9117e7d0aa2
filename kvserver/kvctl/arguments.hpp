// The words and options of a command line. All functions throw a Failure for an invalid one.
// Its message never quotes a word that may be a value or a token.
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
  std::string value;  // What the help shows for its value. Empty if it takes none.
  std::string help;
};

struct Arguments {
  std::vector<std::string> words;
  std::map<std::string, std::string> options;

  bool has(const std::string& option) const { return options.contains(option); }
  std::string text(const std::string& option) const;  // Empty if it is not given.
  std::optional<std::chrono::milliseconds> duration(const std::string& option) const;
  std::optional<std::uint64_t> number(const std::string& option) const;
};

// Options other than -h begin with two hyphens. "-", "-5", "---" and all that follows "--" are
// words.
Arguments parse_arguments(const std::vector<std::string>& line, std::span<const Option> known);

// `what` names the text in the message.
std::uint64_t to_number(const std::string& text, const std::string& what);
std::chrono::milliseconds to_duration(const std::string& text, const std::string& what);

}  // namespace kvctl
