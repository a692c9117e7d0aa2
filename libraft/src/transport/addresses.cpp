#include "transport/addresses.hpp"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <set>

#include <libraft/settings.hpp>
#include "protocol/limits.hpp"

namespace raft {
namespace {

constexpr std::size_t host_bytes_max = 253;

Error no_address(std::string_view text, const char* what) {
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

using Ipv6 = std::array<unsigned char, 16>;

std::optional<Ipv6> ipv6_of(const std::string& host) {
  Ipv6 number{};
  const std::string without_zone = host.substr(0, host.find('%'));
  if (::inet_pton(AF_INET6, without_zone.c_str(), number.data()) != 1) return std::nullopt;
  return number;
}

Result<void> in_option(const std::string& option, const Result<void>& checked) {
  if (checked) return {};
  return Error{checked.code(), option + ": " + checked.error().detail};
}

}  // namespace

std::optional<std::uint64_t> parse_number(std::string_view text) {
  std::uint64_t value = 0;
  const auto [stop, error] = std::from_chars(text.begin(), text.end(), value);
  if (text.empty() || error != std::errc{} || stop != text.end()) return std::nullopt;
  return value;
}

Result<Address> parse_address(std::string_view text) {
  if (text.find("://") != text.npos) return no_address(text, "leave out all up to the ://");
  const std::size_t colon = text.rfind(':');
  if (colon == text.npos) return no_address(text, "the port is missing");
  const std::string_view digits = text.substr(colon + 1);
  const auto port = parse_number(digits);
  if (!port || *port > 65535 || digits.size() > 5) {
    return no_address(text, "the port must be a number from 0 to 65535");
  }
  std::string_view host = text.substr(0, colon);
  const bool is_bracketed = host.size() > 1 && host.front() == '[' && host.back() == ']';
  if (is_bracketed) host = host.substr(1, host.size() - 2);
  if (!is_bracketed && host.find(':') != host.npos) {
    return no_address(text, "an IPv6 address must stand in brackets");
  }
  if (host.size() > host_bytes_max ||
      !std::ranges::all_of(host, is_bracketed ? is_ipv6_character : is_name_character)) {
    return no_address(text, "the host has a character that no host can have, or too many");
  }
  Address address{host.empty() ? "0.0.0.0" : std::string(host), static_cast<std::uint16_t>(*port)};
  if (is_bracketed && !ipv6_of(address.host)) {
    return no_address(text, "there is no IPv6 address in the brackets");
  }
  return address;
}

std::string to_string(const Address& address) {
  const bool is_ipv6 = address.host.find(':') != std::string::npos;
  return (is_ipv6 ? "[" + address.host + "]" : address.host) + ":" + std::to_string(address.port);
}

bool is_wildcard(const Address& address) {
  return address.host == "0.0.0.0" || ipv6_of(address.host) == Ipv6{};
}

Result<void> wire::check_dialable(std::string_view text) {
  const Result<Address> address = parse_address(text);
  if (!address) return address.error();
  if (!is_wildcard(*address) && address->port != 0) return {};
  return Error{Errc::invalid_argument, "no node can dial " + std::string(text)};
}

Result<void> wire::check_advertised(std::string_view text) {
  return text.empty() ? Result<void>{} : in_option("advertise", check_dialable(text));
}

Result<void> wire::check_newcomer(const Member& member) {
  if (!member.id) return Error{Errc::invalid_argument, "0 is no id of a node"};
  return check_dialable(member.address);
}

Result<void> wire::check_addresses(const MembershipChange& change) {
  std::vector<std::string_view> addresses;
  addresses.reserve(change.add_voters.size() + change.add_learners.size());
  for (const Member& member : change.add_voters) addresses.emplace_back(member.address);
  for (const Member& member : change.add_learners) addresses.emplace_back(member.address);
  for (const MemberUpdate& update : change.update) {
    if (update.address) addresses.emplace_back(*update.address);
  }
  for (const std::string_view address : addresses) {
    if (address.size() > address_bytes_max) continue;  // The replica refuses it as too_large.
    if (Result<void> checked = check_dialable(address); !checked) return checked;
  }
  return {};
}

Result<void> wire::check_distinct(const std::vector<InitialMember>& members) {
  std::set<std::string_view> addresses;
  for (const InitialMember& member : members) {
    if (addresses.insert(member.address).second) continue;
    return Error{Errc::invalid_argument, "two members have the address " + member.address};
  }
  return {};
}

Result<void> wire::check_founding(const Founding& founding) {
  if (founding.join_timeout < Duration{0}) {
    return Error{Errc::invalid_argument, "founding.join_timeout is negative; 0 means for ever"};
  }
  for (const std::string& address : founding.join) {
    if (auto checked = in_option("founding.join", check_dialable(address)); !checked)
      return checked;
  }
  // A lone member is never dialled, and announces its node's address once it has started.
  if (founding.initial_members.size() == 1) return {};
  for (const InitialMember& member : founding.initial_members) {
    if (auto checked = in_option("member " + to_string(member.id), check_dialable(member.address));
        !checked)
      return checked;
  }
  return check_distinct(founding.initial_members);
}

}  // namespace raft
