#include <libraft/settings.hpp>

#include <catch2/catch.hpp>
#include <string>
#include <utility>

#include "tests/libraft/storage/random.hpp"

namespace settings_cases {

using namespace raft;
using namespace std::chrono_literals;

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
  CHECK(is_loopback(*parse_address("[::ffff:127.0.0.1]:1")));
  CHECK_FALSE(is_loopback(*parse_address("[::ffff:10.0.0.1]:1")));
  CHECK_FALSE(is_loopback(*parse_address("node1:1")));
}

TEST_CASE("durations and sizes read and print as people write them", "[net][settings]") {
  CHECK(parse_duration("500ms") == std::chrono::milliseconds(500));
  CHECK(parse_duration("5m") == std::chrono::minutes(5));
  CHECK(format_duration(std::chrono::seconds(90)) == "90s");
  CHECK(format_duration(std::chrono::minutes(2)) == "2m");
  CHECK(format_duration(std::chrono::hours(168)) == "168h");
  CHECK(format_size(2000) == "2000B");
  CHECK(format_duration(Duration(0)) == "0ms");
  for (const char* bad : {"", "ms", "-1s", "5x", "9999999999999h"}) {
    CHECK_FALSE(parse_duration(bad));
  }
  CHECK(parse_size("64MiB") == 64u << 20);
  CHECK(parse_size("7") == 7);
  CHECK(format_size(64u << 20) == "64MiB");
  CHECK(format_size(1025) == "1025B");
  for (const char* bad : {"", "MiB", "0x10", "99999999999GiB", "18446744073709551616"}) {
    CHECK_FALSE(parse_size(bad));
  }
}

TEST_CASE("durations are read as people write them", "[net][settings]") {
  const std::pair<const char*, Duration> rows[] = {
      {"60", 60s},          {"60.0", 60s},         {"0.5", 500ms},   {".5s", 500ms},
      {"1d", 24h},          {"2 d", 48h},          {"1h30m", 90min}, {"1.5h", 90min},
      {"59 min", 59min},    {" 1H 30MIN ", 90min}, {"1w", 168h},     {"0", 0s},
      {"0.0000000001", 1ns}};
  for (const auto& [text, expected] : rows) {
    INFO(text);
    CHECK(parse_duration(text) == expected);
  }
  for (const char* bad : {"", " ", ".", "s", "-1", "+1", "1M", "1y", "1h30", "30m1h", "1s1s", "1 2",
                          "1,5", "1e3", "1..5", "9999999999999h", "18446744073709551616"}) {
    INFO(bad);
    CHECK_FALSE(parse_duration(bad));
  }
}

TEST_CASE("sizes are read as people write them", "[net][settings]") {
  for (const char* text : {"1g", "1G", "1Gi", "1gib", "1 GiB", "1024m", "0.5GiB "}) {
    INFO(text);
    CHECK(parse_size(text) == (text[0] == '0' ? 1U << 29 : 1U << 30));
  }
  CHECK(parse_size("1GB") == 1'000'000'000U);
  CHECK(parse_size("2TiB") == std::uint64_t{2} << 40);
  for (const char* bad : {"", "MiB", "-1", "1.500", "1,500", "1g1m", "0x10", "99999999999GiB"}) {
    INFO(bad);
    CHECK_FALSE(parse_size(bad));
  }
}

TEST_CASE("any spelling of a quantity gives the result of its clean form", "[net][settings]") {
  Random random(1);
  const auto untidy = [&](const std::string& number, std::string unit) {
    for (char& c : unit) {
      if (random.one_in(2)) c = static_cast<char>(c ^ 0x20);
    }
    return std::string(random.below(2), ' ') + number + (random.one_in(3) ? ".0" : "") +
           std::string(random.below(2), ' ') + unit;
  };
  for (int round = 0; round < 3000; ++round) {
    const std::uint64_t large = random.below(1000);
    const std::uint64_t small = random.below(100);
    const std::string duration =
        untidy(std::to_string(large), "h") + untidy(std::to_string(small), "min");
    INFO(duration);
    REQUIRE(parse_duration(duration) == std::chrono::minutes(60 * large + small));
    REQUIRE(parse_size(untidy(std::to_string(large), "MiB")) == large << 20);
    // Whatever is accepted of random text is what its clean form says.
    std::string noise;
    for (auto left = random.below(8); left > 0; --left) noise += "019. mshdKiB"[random.below(12)];
    if (const auto size = parse_size(noise)) REQUIRE(parse_size(format_size(*size)) == size);
  }
}

}  // namespace settings_cases
