#include "kvserver/input/values.hpp"

#include <algorithm>
#include <limits>
#include <span>

#include <libraft/settings.hpp>

namespace kv::input {
namespace {

struct Unit {
  std::string_view names;  // Each name has a space on both sides.
  std::uint64_t factor;
};

constexpr std::uint64_t second = 1'000'000'000;
constexpr Unit duration_units[] = {{" ms msec millisecond milliseconds ", second / 1000},
                                   {" s sec secs second seconds ", second},
                                   {" m min mins minute minutes ", 60 * second},
                                   {" h hr hrs hour hours ", 3600 * second},
                                   {" d day days ", 86'400 * second},
                                   {" w week weeks ", 604'800 * second}};
constexpr Unit size_units[] = {{" b byte bytes ", 1},
                               {" k ki kib ", std::uint64_t{1} << 10},
                               {" m mi mib ", std::uint64_t{1} << 20},
                               {" g gi gib ", std::uint64_t{1} << 30},
                               {" t ti tib ", std::uint64_t{1} << 40},
                               {" kb ", 1'000},
                               {" mb ", 1'000'000},
                               {" gb ", 1'000'000'000},
                               {" tb ", 1'000'000'000'000}};

bool is_digit(char c) { return c >= '0' && c <= '9'; }
bool is_letter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }

// Removes and returns the longest prefix of `text` whose characters satisfy `belongs`.
std::string_view take(std::string_view& text, bool (*belongs)(char)) {
  const std::string_view taken(text.begin(), std::find_if_not(text.begin(), text.end(), belongs));
  text.remove_prefix(taken.size());
  return taken;
}

// A number with its unit, such as "1.5 h".
struct Term {
  std::string_view whole;
  std::string_view fraction;
  std::string_view unit;
};

Term take_term(std::string_view& text) {
  Term term;
  term.whole = take(text, is_digit);
  if (text.starts_with('.')) {
    text.remove_prefix(1);
    term.fraction = take(text, is_digit);
  }
  text = trim(text);
  term.unit = take(text, is_letter);
  text = trim(text);
  return term;
}

// Returns 0 for an unknown unit.
std::uint64_t factor_of(std::string_view name, std::span<const Unit> units) {
  const std::string wanted = ' ' + word(name) + ' ';
  for (const Unit& unit : units) {
    if (unit.names.find(wanted) != std::string_view::npos) return unit.factor;
  }
  return 0;
}

// Returns the number in `term` times `factor`, rounded up. Uses integer arithmetic, since a double
// cannot represent 0.1 exactly.
std::optional<std::uint64_t> value_of(const Term& term, std::uint64_t factor) {
  const bool is_fraction_alone = term.whole.empty() && !term.fraction.empty();
  const auto whole = raft::parse_number(is_fraction_alone ? "0" : term.whole);
  std::uint64_t part = 0;
  for (auto digit = term.fraction.rbegin(); digit != term.fraction.rend(); ++digit) {
    part = (part + static_cast<std::uint64_t>(*digit - '0') * factor + 9) / 10;
  }
  std::uint64_t value = 0;
  if (!whole || factor == 0 || __builtin_mul_overflow(*whole, factor, &value) ||
      __builtin_add_overflow(value, part, &value)) {
    return std::nullopt;
  }
  return value;
}

}  // namespace

std::optional<raft::Duration> duration(std::string_view text) {
  constexpr auto most = static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max());
  text = trim(text);
  std::uint64_t sum = 0;
  std::uint64_t last_factor = most;
  do {
    const Term term = take_term(text);
    const bool is_bare = term.unit.empty() && text.empty() && last_factor == most;
    const std::uint64_t factor = is_bare ? second : factor_of(term.unit, duration_units);
    const auto value = value_of(term, factor);
    if (!value || *value > most - sum || factor >= last_factor || term.unit == "M")
      return std::nullopt;
    sum += *value;
    last_factor = factor;
  } while (!text.empty());
  return raft::Duration(static_cast<std::int64_t>(sum));
}

std::optional<std::uint64_t> size(std::string_view text) {
  text = trim(text);
  const Term term = take_term(text);
  // Refuse a fraction without a unit: the dot in "1.500" might be a thousands separator.
  if (!text.empty() || (term.unit.empty() && !term.fraction.empty())) return std::nullopt;
  return value_of(term, term.unit.empty() ? 1 : factor_of(term.unit, size_units));
}

std::optional<bool> boolean(std::string_view text) {
  const std::string name = word(text);
  if (name == "true" || name == "yes" || name == "on" || name == "1") return true;
  if (name == "false" || name == "no" || name == "off" || name == "0") return false;
  return std::nullopt;
}

std::string word(std::string_view text) {
  std::string lower(trim(text));
  for (char& c : lower) {
    if (is_letter(c)) c = static_cast<char>(c | 0x20);
  }
  return lower;
}

std::vector<std::string_view> list(std::string_view text) {
  std::vector<std::string_view> parts;
  text = trim(text);
  do {
    const std::size_t end = std::min(text.find_first_of(",\n"), text.size());
    parts.push_back(trim(text.substr(0, end)));
    text = trim(text.substr(end));
    if (text.starts_with(',')) text = trim(text.substr(1));
  } while (!text.empty());
  return parts;
}

std::string_view trim(std::string_view text) {
  constexpr std::string_view blanks = " \t\r\n";
  const std::size_t first = text.find_first_not_of(blanks);
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(blanks) - first + 1);
}

std::string_view unquote(std::string_view text) {
  text = trim(text);
  const bool is_quoted = text.size() >= 2 && text.front() == text.back() &&
                         (text.front() == '"' || text.front() == '\'');
  return is_quoted ? text.substr(1, text.size() - 2) : text;
}

}  // namespace kv::input
