#include "kvserver/config/settings.hpp"

#include <algorithm>
#include <boost/algorithm/string/classification.hpp>
#include <boost/algorithm/string/join.hpp>
#include <boost/algorithm/string/trim.hpp>
#include <cstdlib>
#include <filesystem>
#include <set>
#include <string_view>

#include <libraft/settings.hpp>
#include "kvserver/api/target.hpp"
#include "kvserver/input/characters.hpp"
#include "kvserver/input/lines.hpp"
#include "kvserver/input/paths.hpp"
#include "kvserver/input/values.hpp"

namespace kv {
namespace {

namespace po = boost::program_options;

constexpr const char* command_line = "command line";
constexpr const char* environment_origin = "environment";
constexpr std::size_t shown_bytes_max = 256;

// Returns `value` without its quotes. For the `data` setting, returns the raw text `literal`
// instead if that path exists. An earlier release may have created the data directory with the
// quotes or a trailing comment in its name.
std::string clean_value(const std::string& name, std::string_view value, std::string_view literal) {
  std::error_code ignored;
  const bool is_in_use = name == "data" && std::filesystem::exists(literal, ignored);
  return std::string(is_in_use ? literal : input::unquote(value));
}

// Returns `value` without its trailing comment. A "#" starts a comment at any position. A ";"
// starts one only at the start of `value` or after a space or tab. If `value` begins with a quoted
// string, both characters are literal inside those quotes.
std::string_view before_comment(std::string_view value) {
  const bool is_quoted = value.starts_with('"') || value.starts_with('\'');
  const std::size_t closed = is_quoted ? value.find(value.front(), 1) : 0;
  const std::size_t from = closed == std::string_view::npos ? 0 : closed;
  if (value.starts_with(';')) return {};
  return value.substr(
      0, std::min({value.find('#', from), value.find(" ;", from), value.find("\t;", from)}));
}

// Whether a comment begins within a word, as in "/srv/kv#1".
bool is_cut_by_comment(std::string_view text) {
  const std::string_view value = before_comment(text);
  return !value.empty() && text.substr(value.size()).starts_with('#') &&
         input::unquote(value) == value;
}

std::string setting_name(std::string_view written) {
  std::string name = input::word(written);
  std::replace(name.begin(), name.end(), '_', '-');
  return name;
}

std::string in_one_line(const std::string& value) {
  if (value.find('\n') == std::string::npos) return value;
  std::string line;
  for (const std::string_view part : input::list(value)) line.append(part).append(",");
  line.pop_back();
  return line;
}

// The value of a setting for a message that names the setting. A certificate's file may hold the
// key too.
std::string shown_value(const std::string& name, const std::string& value) {
  const bool names_secret =
      name.ends_with("-key") || name.ends_with("-cert") || name.ends_with("token-file");
  return in_one_line(names_secret ? input::shown_path(value, "") : raft::without_secrets(value));
}

// Whether Kubernetes or Docker makes such a variable for a service or a linked container whose name
// begins with "kvserver". The value tells their NAME_PORT and NAME_NAME from a guessed setting.
bool is_generated(const std::string& variable, std::string_view value) {
  const auto has = [&](const char* part) { return variable.find(part) != std::string::npos; };
  if (has("_SERVICE_HOST") || has("_SERVICE_PORT") || has("_PORT_") || has("_ENV_")) return true;
  return (variable.ends_with("_PORT") && value.find("://") != value.npos) ||
         (variable.ends_with("_NAME") && value.starts_with('/'));
}

std::string source_name(const std::string& origin) {
  return origin == command_line || origin == environment_origin ? "the " + origin : origin;
}

}  // namespace

void Settings::add_command_line(const std::vector<std::string>& arguments) {
  using namespace po::command_line_style;
  const int style = allow_long | long_allow_adjacent | long_allow_next | allow_long_disguise |
                    allow_short | allow_dash_for_short | short_allow_next;
  add(po::command_line_parser(normalize(arguments)).options(flags_).style(style).run(),
      command_line);
}

void Settings::add_environment() {
  const auto setting_of = [&](const std::string& variable) {
    constexpr std::string_view prefix = "KVSERVER_";
    if (!variable.starts_with(prefix)) return std::string();
    std::string name = setting_name(variable.substr(prefix.size()));
    if (flags_.find_nothrow(name, false) != nullptr) return name;
    const char* const value = std::getenv(variable.c_str());
    if (is_generated(variable, value != nullptr ? value : "")) {
      warnings_.push_back("the variable " + printable(variable) + " names no setting; ignored");
    } else {
      unknown_variables_.push_back(printable(variable));
    }
    return std::string();
  };
  po::parsed_options parsed = po::parse_environment(flags_, setting_of);
  for (po::option& given : parsed.options) {
    for (std::string& value : given.value) value = clean_value(given.string_key, value, value);
  }
  add(parsed, environment_origin);
}

void Settings::reject_unknown_variables() const {
  if (unknown_variables_.empty()) return;
  throw Usage{"there is no setting for the variable " + boost::join(unknown_variables_, " or ") +
              "; correct its name, or give a variable of your own another prefix"};
}

void Settings::add_file(const std::string& path) {
  const auto lines = input::read_lines(path);
  if (!lines) {
    throw Usage{"cannot read the configuration file " + raft::without_secrets(path) + ": " +
                lines.error().detail};
  }
  po::parsed_options parsed(&flags_);
  std::set<std::string> seen;
  for (std::size_t at = 0; at < lines->size(); ++at) {
    const std::string_view line = input::trim((*lines)[at]);
    if (line.empty() || line.front() == '#' || line.front() == ';') continue;
    const std::string place = path + ":" + std::to_string(at + 1) + ": ";
    const std::size_t equals = line.find('=');
    const std::string name = setting_name(line.substr(0, equals));
    const bool is_known = flags_.find_nothrow(name, false) != nullptr && !name.starts_with('-');
    if (!is_known && !parsed.options.empty() && is_list(parsed.options.back().string_key)) {
      std::string& list = parsed.options.back().value.front();
      const bool is_indented = (*lines)[at].front() != line.front();
      if (is_indented || list.ends_with(',')) {
        list.append("\n").append(input::unquote(before_comment(line)));
        continue;
      }
    }
    if (equals == std::string_view::npos) throw Usage{place + "a line is NAME = VALUE"};
    if (!is_known) {
      const std::string shown = setting_name(raft::without_secrets(line.substr(0, equals)));
      throw Usage{place + "there is no setting '" + printable(shown) + "'"};
    }
    if (!seen.insert(name).second) throw Usage{place + name + " is set twice"};
    if (!is_given(name)) places_[name] = place;
    const std::string_view rest = input::trim(line.substr(equals + 1));
    const std::string_view literal = input::trim(rest.substr(0, rest.find('#')));
    const std::string value = clean_value(name, before_comment(rest), literal);
    if (is_cut_by_comment(rest)) {
      std::string warning = place + "the # in ";
      warning += printable(shown_value(name, std::string(rest)), shown_bytes_max);
      warning.append(" begins a comment, so ").append(name).append(" is ");
      warning += printable(shown_value(name, value), shown_bytes_max);
      warnings_.push_back(warning + "; put the value in quotes, or a blank before the comment");
    }
    parsed.options.emplace_back(name, std::vector{value});
  }
  add(parsed, path);
}

const std::string& Settings::text(const std::string& name) const {
  return values_[name].as<std::string>();
}

bool Settings::is_on(const std::string& name) const {
  return input::boolean(text(name)).value_or(false);
}

bool Settings::is_typed(const std::string& name) const {
  const auto origin = origins_.find(name);
  return origin != origins_.end() && origin->second == command_line;
}

void Settings::reject(const std::string& name, const std::string& expected) const {
  const auto place = places_.find(name);
  throw Usage{(place != places_.end() ? place->second : "") + "--" + name + "=" +
              printable(shown_value(name, text(name))) + ": " + expected};
}

std::string Settings::print() const {
  std::string lines;
  for (const auto& flag : flags_.options()) {
    const std::string& name = flag->long_name();
    const auto origin = origins_.find(name);
    // Print `print-config` as false, so that the output can be used as a configuration file.
    const std::string value = name == "print-config" ? "false" : shown_value(name, text(name));
    const char* const quote = value.find_first_of("#;") == std::string::npos ? "" : "\"";
    std::string line = name;
    line.append(" = ").append(quote).append(value).append(quote).append("  # ");
    line += origin == origins_.end() ? "default" : origin->second;
    // A path in another encoding than UTF-8 stays as it is, so that it still works in the file.
    const bool has_control = std::ranges::any_of(
        line, [](char byte) { return std::iscntrl(static_cast<unsigned char>(byte)) != 0; });
    lines.append(has_control ? input::escaped(line, input::Kept::lines) : line).append("\n");
  }
  return lines;
}

// Rewrites two forms that Boost.Program_options rejects. "--bootstrap true" becomes
// "--bootstrap=true", and "--data=" becomes "--data" followed by an empty argument.
std::vector<std::string> Settings::normalize(std::vector<std::string> words) const {
  for (std::size_t at = 0; at < words.size(); ++at) {
    std::string& word = words[at];
    const std::string name = boost::trim_left_copy_if(word, boost::is_any_of("-"));
    const bool is_flag = !name.empty() && name.size() < word.size();
    const auto* flag = is_flag ? flags_.find_nothrow(name, false) : nullptr;
    const std::string next = at + 1 < words.size() ? words[at + 1] : "";
    const bool is_switch = flag != nullptr && flag->semantic()->min_tokens() == 0;
    if (is_switch && input::boolean(next).has_value()) {
      word += "=" + next;
      words.erase(words.begin() + static_cast<std::ptrdiff_t>(at) + 1);
    } else if (is_flag && word.find('=') == word.size() - 1) {
      word.pop_back();
      words.emplace(words.begin() + static_cast<std::ptrdiff_t>(++at));
    }
  }
  return words;
}

bool Settings::is_list(const std::string& name) const {
  return flags_.find(name, false).format_parameter().ends_with(",...");
}

void Settings::add(const po::parsed_options& parsed, const std::string& origin) {
  std::string previous;  // A stray word may be the rest of this setting's unquoted value.
  for (const po::option& given : parsed.options) {
    const std::string value = given.value.empty() ? "" : given.value.front();
    if (given.string_key.empty() || given.position_key != -1) {
      throw Usage{"stray word '" + printable(shown_value(previous, value)) + "'" +
                  (previous.empty() ? "" : " after --" + previous) + "; flags begin with --"};
    }
    previous = given.string_key;
    const auto first = origins_.emplace(given.string_key, origin).first;
    if (first->second != origin) warn_if_overridden(given.string_key, value, origin);
  }
  po::store(parsed, values_);
}

// Warns that `value` is ignored in favour of another source. The operator may not know that a
// systemd unit or a container image overrides the configuration file.
void Settings::warn_if_overridden(const std::string& name, const std::string& value,
                                  const std::string& origin) {
  const bool is_switch = flags_.find(name, false).semantic()->min_tokens() == 0;
  const bool is_same = is_switch ? input::boolean(value) == is_on(name) : value == text(name);
  if (is_same || value.empty()) return;
  const auto shown = [&name](const std::string& whole) {
    return "'" + printable(shown_value(name, whole), shown_bytes_max) + "'";
  };
  warnings_.push_back(name + " = " + shown(value) + " in " + source_name(origin) +
                      " is ignored, since " + source_name(origins_.at(name)) + " gives " +
                      shown(text(name)));
}

}  // namespace kv
