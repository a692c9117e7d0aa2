#include <libraft/settings.hpp>

#include <catch2/catch.hpp>
#include <string>
#include <utility>

namespace settings_cases {

using namespace raft;

// Catches: a valid address refused, or taken apart at the wrong place.
TEST_CASE("addresses are read as people write them, and written the same", "[net][settings]") {
  const std::pair<const char*, Address> cases[] = {
      {"127.0.0.1:7001", {"127.0.0.1", 7001}},
      {"localhost:0", {"localhost", 0}},
      {"node-2.example_x.org:65535", {"node-2.example_x.org", 65535}},
      {"[::1]:80", {"::1", 80}},
      {"[fe80::1%eth0]:1", {"fe80::1%eth0", 1}},
  };
  for (const auto& [text, expected] : cases) {
    CAPTURE(text);
    const Result<Address> address = parse_address(text);
    REQUIRE(address);
    CHECK(*address == expected);
    CHECK(to_string(*address) == text);
  }
}

// Catches: bad addresses that surface only when the node dials, with an unclear error.
TEST_CASE("what is no address is refused and named", "[net][settings]") {
  for (const std::string text : {"",
                                 "host",
                                 "host:",
                                 "host:000080",
                                 "host:65536",
                                 "host:-1",
                                 "host:+1",
                                 "host: 1",
                                 "host:1x",
                                 "host:0x10",
                                 "::1:7001",
                                 "[]:1",
                                 "[::1]",
                                 "[::1:7",
                                 "ho st:1",
                                 "host/path:1",
                                 "a\nb:1",
                                 "[a/b]:1",
                                 "[fe80::1%a\r\nb]:1",
                                 "[name]:1",
                                 "host:99999999999999999999"}) {
    CAPTURE(text);
    const Result<Address> address = parse_address(text);
    REQUIRE_FALSE(address);
    CHECK(address.code() == Errc::invalid_argument);
    CHECK(address.error().detail.find("'" + text + "'") != std::string::npos);
  }
}

// Catches a port that is open to others and taken for a private one.
TEST_CASE("an address tells who can reach it", "[net][settings]") {
  CHECK(*parse_address(":7001") == Address{"0.0.0.0", 7001});
  CHECK(is_wildcard(*parse_address(":7001")));
  CHECK(is_wildcard(*parse_address("[::]:7001")));
  CHECK_FALSE(is_wildcard(*parse_address("node1:7001")));
  CHECK(is_loopback(*parse_address("localhost:1")));
  CHECK(is_loopback(*parse_address("[::1]:1")));
  CHECK_FALSE(is_loopback(*parse_address("10.0.0.1:1")));
  CHECK_FALSE(is_loopback(*parse_address("node1:1")));
}

TEST_CASE("durations and sizes read and print as people write them", "[net][settings]") {
  CHECK(parse_duration("500ms") == std::chrono::milliseconds(500));
  CHECK(parse_duration("5m") == std::chrono::minutes(5));
  CHECK(format_duration(std::chrono::seconds(90)) == "90s");
  CHECK(format_duration(std::chrono::minutes(2)) == "2m");
  CHECK(format_duration(Duration(0)) == "0ms");
  for (const char* bad : {"", "5", "ms", "-1s", "1.5s", "5x", "1 s", "9999999999999h"}) {
    CHECK_FALSE(parse_duration(bad));
  }
  CHECK(parse_size("64MiB") == 64u << 20);
  CHECK(parse_size("7") == 7);
  CHECK(format_size(64u << 20) == "64MiB");
  CHECK(format_size(1025) == "1025B");
  for (const char* bad : {"", "MiB", "1MB", "0x10", "99999999999GiB", "18446744073709551616"}) {
    CHECK_FALSE(parse_size(bad));
  }
}

}  // namespace settings_cases
