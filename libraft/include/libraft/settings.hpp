// What people write in flags, files and requests: addresses, durations, sizes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <libraft/error.hpp>
#include <libraft/types.hpp>

namespace raft {

struct Address {
  std::string host;  ///< A name or a number; IPv6 without its brackets.
  std::uint16_t port = 0;

  bool operator==(const Address&) const = default;
};

/// "127.0.0.1:7001", "node1.example:7001", "[::1]:7001", ":7001" (all interfaces). Errors:
/// invalid_argument, naming the text and what is wrong with it.
Result<Address> parse_address(std::string_view text);
/// With brackets where IPv6 needs them.
std::string to_string(const Address& address);

/// Whether only this machine can reach it.
bool is_loopback(const Address& address);
/// Whether it names all interfaces, and so nothing that others could dial.
bool is_wildcard(const Address& address);

/// Digits only: no sign, no space, no other base. Absent: not of that form, or above 2^64 - 1.
std::optional<std::uint64_t> parse_number(std::string_view text);

/// Seconds ("60", "0.5"), or numbers with units from largest to smallest ("500ms", "1h30m",
/// "1.5 days"), rounded up to a nanosecond. Case and blanks are ignored, but "1M" might mean a
/// month. Absent: invalid, ambiguous or too large.
std::optional<Duration> parse_duration(std::string_view text);
/// In the largest unit that loses nothing: "500ms", "30s", "5m".
std::string format_duration(Duration duration);

/// "100", "64MiB", "1.5 GB", "512Mi" or "1g", rounded up to a byte. kB, MB, GB and TB are powers of
/// 1000, and all other units powers of 1024. Absent as above.
std::optional<std::uint64_t> parse_size(std::string_view text);
/// In the largest unit that loses nothing: "64MiB".
std::string format_size(std::uint64_t bytes);

/// Returns a value or a whole message without PEM text, without the credentials and queries of
/// URLs, and without words that look random. File names with an extension, paths whose first
/// directory exists, and addresses stay. So does a secret that is short or made of ordinary words.
std::string without_secrets(std::string_view text);
/// Stands in a message for what is hidden. `setting` tells the user where to look.
std::string hidden_secret(std::string_view setting = {});

}  // namespace raft
