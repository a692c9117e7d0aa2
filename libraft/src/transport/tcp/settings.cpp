#include <libraft/settings.hpp>

#include <algorithm>
#include <boost/asio/ip/address.hpp>
#include <limits>
#include <span>

namespace raft {
namespace {

struct Unit {
  std::string_view shown;  // Empty: the unit is only read.
  std::string_view names;  // In lower case, each with a space on both sides.
  std::uint64_t factor;
};
using Units = std::span<const Unit>;

// The units that are shown ascend, so that formatting can take the last one that fits.
constexpr std::uint64_t one_second = 1'000'000'000;
constexpr Unit duration_units[] = {{"ms", " ms msec millisecond milliseconds ", one_second / 1000},
                                   {"s", " s sec secs second seconds ", one_second},
                                   {"m", " m min mins minute minutes ", 60 * one_second},
                                   {"h", " h hr hrs hour hours ", 3600 * one_second},
                                   {"", " d day days ", 86'400 * one_second},
                                   {"", " w week weeks ", 604'800 * one_second}};
constexpr Unit size_units[] = {{"B", " b byte bytes ", 1},
                               {"KiB", " k ki kib ", std::uint64_t{1} << 10},
                               {"MiB", " m mi mib ", std::uint64_t{1} << 20},
                               {"GiB", " g gi gib ", std::uint64_t{1} << 30},
                               {"", " t ti tib ", std::uint64_t{1} << 40},
                               {"", " kb ", 1'000},
                               {"", " mb ", 1'000'000},
                               {"", " gb ", 1'000'000'000},
                               {"", " tb ", 1'000'000'000'000}};

bool is_blank(char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; }
bool is_digit(char c) { return c >= '0' && c <= '9'; }
bool is_letter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }

// Removes and returns the longest prefix of `text` whose characters satisfy `belongs`.
std::string_view take(std::string_view& text, bool (*belongs)(char)) {
  const std::string_view taken(text.begin(), std::find_if_not(text.begin(), text.end(), belongs));
  text.remove_prefix(taken.size());
  return taken;
}

// A number with its unit, such as "1.5 h".
struct Quantity {
  std::string_view whole;
  std::string_view fraction;
  std::string_view unit;
};

Quantity take_quantity(std::string_view& text) {
  Quantity quantity;
  take(text, is_blank);
  quantity.whole = take(text, is_digit);
  if (text.starts_with('.')) {
    text.remove_prefix(1);
    quantity.fraction = take(text, is_digit);
  }
  take(text, is_blank);
  quantity.unit = take(text, is_letter);
  take(text, is_blank);
  return quantity;
}

// Returns 0 for an unknown unit.
std::uint64_t factor_of(std::string_view name, Units units) {
  std::string wanted = ' ' + std::string(name) + ' ';
  for (char& letter : wanted) letter = static_cast<char>(letter | 0x20);
  for (const Unit& unit : units) {
    if (unit.names.find(wanted) != std::string_view::npos) return unit.factor;
  }
  return 0;
}

// Returns the number in `quantity` times `factor`, rounded up. Uses integer arithmetic, since a
// double cannot represent 0.1 exactly.
std::optional<std::uint64_t> value_of(const Quantity& quantity, std::uint64_t factor) {
  const bool is_fraction_alone = quantity.whole.empty() && !quantity.fraction.empty();
  const auto whole = parse_number(is_fraction_alone ? "0" : quantity.whole);
  std::uint64_t part = 0;
  for (auto digit = quantity.fraction.rbegin(); digit != quantity.fraction.rend(); ++digit) {
    part = (part + static_cast<std::uint64_t>(*digit - '0') * factor + 9) / 10;
  }
  std::uint64_t value = 0;
  if (!whole || factor == 0 || __builtin_mul_overflow(*whole, factor, &value) ||
      __builtin_add_overflow(value, part, &value)) {
    return std::nullopt;
  }
  return value;
}

std::string format(std::uint64_t value, Units units) {
  const Unit* best = &units.front();
  for (const Unit& unit : units) {
    if (!unit.shown.empty() && value >= unit.factor && value % unit.factor == 0) best = &unit;
  }
  return std::to_string(value / best->factor) + std::string(best->shown);
}

}  // namespace

bool is_loopback(const Address& address) {
  boost::system::error_code error;
  const boost::asio::ip::address number = boost::asio::ip::make_address(address.host, error);
  // A socket that takes both kinds shows 127.0.0.1 as ::ffff:127.0.0.1.
  if (number.is_v6() && number.to_v6().is_v4_mapped()) return number.to_v6().to_bytes()[12] == 127;
  return address.host == "localhost" || address.host == "ip6-localhost" || number.is_loopback();
}

std::optional<Duration> parse_duration(std::string_view text) {
  constexpr auto most = static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max());
  std::uint64_t sum = 0;
  std::uint64_t last_factor = most;
  do {
    const Quantity quantity = take_quantity(text);
    const bool is_bare = quantity.unit.empty() && text.empty() && last_factor == most;
    const std::uint64_t factor = is_bare ? one_second : factor_of(quantity.unit, duration_units);
    const auto value = value_of(quantity, factor);
    if (!value || *value > most - sum || factor >= last_factor || quantity.unit == "M")
      return std::nullopt;
    sum += *value;
    last_factor = factor;
  } while (!text.empty());
  return Duration(static_cast<std::int64_t>(sum));
}

std::string format_duration(Duration duration) {
  return format(static_cast<std::uint64_t>(duration.count()), duration_units);
}

std::optional<std::uint64_t> parse_size(std::string_view text) {
  const Quantity quantity = take_quantity(text);
  // Refuse a fraction without a unit: the dot in "1.500" might be a thousands separator.
  if (!text.empty() || (quantity.unit.empty() && !quantity.fraction.empty())) return std::nullopt;
  return value_of(quantity, quantity.unit.empty() ? 1 : factor_of(quantity.unit, size_units));
}

std::string format_size(std::uint64_t bytes) { return format(bytes, size_units); }

}  // namespace raft
