#include <libraft/settings.hpp>

#include <algorithm>
#include <boost/asio/ip/address.hpp>
#include <charconv>
#include <limits>
#include <span>

namespace raft {
namespace {

constexpr std::size_t host_bytes_max = 253;

Error invalid(std::string_view text, const char* what) {
  return {Errc::invalid_argument,
          "'" + std::string(text) + "' is not an address of the form host:port: " + what};
}

// All characters of host names and of IPv4 addresses.
bool is_name_character(char c) {
  return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '.' ||
         c == '-' || c == '_';
}

// '%' begins the zone of a link-local address, the name of an interface, for which Asio takes
// anything, also what would end a header field.
bool is_ipv6_character(char c) { return is_name_character(c) || c == ':' || c == '%'; }

// Unspecified, if it is a name.
boost::asio::ip::address numeric(const std::string& host, boost::system::error_code& error) {
  return boost::asio::ip::make_address(host, error);
}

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

Result<Address> parse_address(std::string_view text) {
  if (text.find("://") != text.npos) return invalid(text, "leave out all up to the ://");
  const std::size_t colon = text.rfind(':');
  if (colon == text.npos) return invalid(text, "the port is missing");
  const std::string_view digits = text.substr(colon + 1);
  const auto port = parse_number(digits);
  if (!port || *port > 65535 || digits.size() > 5) {
    return invalid(text, "the port must be a number from 0 to 65535");
  }
  std::string_view host = text.substr(0, colon);
  const bool is_bracketed = host.size() > 1 && host.front() == '[' && host.back() == ']';
  if (is_bracketed) host = host.substr(1, host.size() - 2);
  if (!is_bracketed && host.find(':') != host.npos) {
    return invalid(text, "an IPv6 address must stand in brackets");
  }
  if (host.size() > host_bytes_max ||
      !std::ranges::all_of(host, is_bracketed ? is_ipv6_character : is_name_character)) {
    return invalid(text, "the host has a character that no host can have, or too many");
  }
  Address address{host.empty() ? "0.0.0.0" : std::string(host), static_cast<std::uint16_t>(*port)};
  boost::system::error_code error;
  if (is_bracketed && (host.empty() || !numeric(address.host, error).is_v6() || error)) {
    return invalid(text, "there is no IPv6 address in the brackets");
  }
  return address;
}

std::string to_string(const Address& address) {
  const bool is_ipv6 = address.host.find(':') != std::string::npos;
  return (is_ipv6 ? "[" + address.host + "]" : address.host) + ":" + std::to_string(address.port);
}

bool is_loopback(const Address& address) {
  boost::system::error_code error;
  const boost::asio::ip::address number = numeric(address.host, error);
  // A socket that takes both kinds shows 127.0.0.1 as ::ffff:127.0.0.1.
  if (number.is_v6() && number.to_v6().is_v4_mapped()) return number.to_v6().to_bytes()[12] == 127;
  return address.host == "localhost" || number.is_loopback();
}

bool is_wildcard(const Address& address) {
  boost::system::error_code error;
  return numeric(address.host, error).is_unspecified() && !error;
}

std::optional<std::uint64_t> parse_number(std::string_view text) {
  std::uint64_t value = 0;
  const char* end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, value);
  if (text.empty() || error != std::errc{} || stop != end) return std::nullopt;
  return value;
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
