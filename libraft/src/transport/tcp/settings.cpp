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
  std::string_view name;
  std::uint64_t factor;
};
using Units = std::span<const Unit>;

// Ascending, so that formatting can walk from the largest down.
constexpr Unit duration_units[] = {
    {"ms", 1'000'000}, {"s", 1'000'000'000}, {"m", 60'000'000'000}, {"h", 3'600'000'000'000}};
constexpr Unit size_units[] = {{"B", 1}, {"KiB", 1u << 10}, {"MiB", 1u << 20}, {"GiB", 1u << 30}};

std::optional<std::uint64_t> parse(std::string_view text, Units units, std::uint64_t limit) {
  const std::size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
  const auto count = parse_number(text.substr(0, digits));
  const auto unit = std::ranges::find(units, text.substr(digits), &Unit::name);
  if (!count || unit == units.end() || *count > limit / unit->factor) return std::nullopt;
  return *count * unit->factor;
}

std::string format(std::uint64_t value, Units units) {
  const Unit* unit = &units.back();
  while (unit != &units.front() && (value < unit->factor || value % unit->factor != 0)) --unit;
  return std::to_string(value / unit->factor) + std::string(unit->name);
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
  return address.host == "localhost" || numeric(address.host, error).is_loopback();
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
  const auto nanoseconds = parse(text, duration_units, std::numeric_limits<std::int64_t>::max());
  if (!nanoseconds) return std::nullopt;
  return Duration(static_cast<std::int64_t>(*nanoseconds));
}

std::string format_duration(Duration duration) {
  return format(static_cast<std::uint64_t>(duration.count()), duration_units);
}

std::optional<std::uint64_t> parse_size(std::string_view text) {
  if (const auto bytes = parse_number(text)) return bytes;
  return parse(text, size_units, std::numeric_limits<std::uint64_t>::max());
}

std::string format_size(std::uint64_t bytes) { return format(bytes, size_units); }

}  // namespace raft
