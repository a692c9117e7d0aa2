#include "kvserver/kvctl/arguments.hpp"

#include <algorithm>
#include <locale>

#include <libraft/settings.hpp>
#include "kvserver/input/values.hpp"
#include "kvserver/kvctl/failure.hpp"

namespace kvctl {
namespace {

// Distinguishes options from values that start with a hyphen. "-", "-5", and YAML or PEM text are
// values. "-x" and "---x" are treated as mistyped options.
bool looks_like_option(const std::string& word) {
  const std::size_t hyphens = std::min(word.find_first_not_of('-'), word.size());
  const bool has_letter = std::isalpha(word[hyphens], std::locale::classic());
  return hyphens == 2 || ((hyphens == 1 || hyphens == 3) && has_letter);
}

// Builds the error for an unknown option. For `put`, the message gives only the argument's
// position, because the argument may be a secret value. For other commands, it quotes the option's
// name if the name begins with "--".
Failure unknown_option(const std::vector<std::string>& line, std::size_t at) {
  const std::string name = line[at].substr(0, line[at].find('='));
  const std::string position = "argument " + std::to_string(at + 1);
  const std::string advice = line.front() == "lock"
                                 ? "; put -- before the command"
                                 : "; if it is a key or a value, put -- before it";
  if (name == "--token") {
    return {Exit::usage, "there is no option --token; use KV_TOKEN or --token-file"};
  }
  if (!name.starts_with("--")) {
    return {Exit::usage, position + " has one hyphen, but options have two hyphens" + advice};
  }
  const bool may_be_value = std::ranges::count(line, "put") != 0;
  return {Exit::usage, (may_be_value ? position : name) + " is no option of kvctl --help" + advice};
}

}  // namespace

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

Arguments parse_arguments(const std::vector<std::string>& line, std::span<const Option> known) {
  const auto option_in = [&](const std::string& word) {
    const std::string name = word == "-h" ? "--help" : word.substr(0, word.find('='));
    return std::ranges::find(known, name, [](const Option& each) { return "--" + each.name; });
  };
  Arguments arguments;
  bool takes_options = true;
  for (std::size_t at = 0; at < line.size(); ++at) {
    const std::string& word = line[at];
    if (takes_options && word == "--") {
      takes_options = false;
      arguments.words_after_hyphens = line.size() - at - 1;
      continue;
    }
    if (!takes_options || !looks_like_option(word)) {
      arguments.words.push_back(word);
      continue;
    }
    const auto option = option_in(word);
    if (option == known.end()) throw unknown_option(line, at);
    const std::string name = "--" + option->name;
    std::string value;
    if (const std::size_t equals = word.find('='); equals != std::string::npos) {
      value = word.substr(equals + 1);
      if (option->is_boolean ? !kv::input::boolean(value).has_value() : option->value.empty()) {
        throw Failure(Exit::usage,
                      name + (option->is_boolean ? " is true or false" : " takes no value"));
      }
    } else if (!option->value.empty() && at + 1 < line.size() && !looks_like_option(line[at + 1])) {
      value = line[++at];
    }
    if (!option->value.empty() && value.empty()) throw Failure(Exit::usage, name + " is empty");
    if (!arguments.options.emplace(option->name, value).second) {
      throw Failure(Exit::usage, name + " is given twice");
    }
  }
  return arguments;
}

std::uint64_t to_number(const std::string& text, const std::string& what) {
  if (const auto number = raft::parse_number(text)) return *number;
  throw Failure(Exit::usage, what + " must be a whole number");
}

std::chrono::milliseconds to_duration(const std::string& text, const std::string& what) {
  if (const auto duration = raft::parse_duration(text)) {
    return std::chrono::ceil<std::chrono::milliseconds>(*duration);
  }
  throw Failure(Exit::usage, what + " must be a duration such as 30s or 1h30m");
}

}  // namespace kvctl
