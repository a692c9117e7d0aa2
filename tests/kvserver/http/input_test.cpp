// The readers of what people write. Catches a usual spelling that is refused or misread, and an
// ambiguous one that is guessed.
#include <array>
#include <catch2/catch.hpp>
#include <chrono>
#include <fstream>

#include <libraft/settings.hpp>
#include "kvserver/input/lines.hpp"
#include "kvserver/input/values.hpp"
#include "kvserver/process/data_folder.hpp"
#include "storage/random.hpp"

namespace kv::input_cases {

using namespace std::chrono_literals;

TEST_CASE("durations are read as people write them", "[http][input]") {
  const std::pair<const char*, raft::Duration> rows[] = {
      {"60", 60s},          {"60.0", 60s},         {"0.5", 500ms},   {".5s", 500ms},
      {"1d", 24h},          {"2 d", 48h},          {"1h30m", 90min}, {"1.5h", 90min},
      {"59 min", 59min},    {" 1H 30MIN ", 90min}, {"1w", 168h},     {"0", 0s},
      {"0.0000000001", 1ns}};
  for (const auto& [text, expected] : rows) {
    INFO(text);
    CHECK(input::duration(text) == expected);
  }
  for (const char* bad : {"", " ", ".", "s", "-1", "+1", "1M", "1y", "1h30", "30m1h", "1s1s", "1 2",
                          "1,5", "1e3", "1..5", "9999999999999h", "18446744073709551616"}) {
    INFO(bad);
    CHECK_FALSE(input::duration(bad));
  }
}

TEST_CASE("sizes and booleans are read as people write them", "[http][input]") {
  for (const char* text : {"1g", "1G", "1Gi", "1gib", "1 GiB", "1024m", "0.5GiB "}) {
    INFO(text);
    CHECK(input::size(text) == (text[0] == '0' ? 1U << 29 : 1U << 30));
  }
  CHECK(input::size("1GB") == 1'000'000'000U);
  CHECK(input::size("2TiB") == std::uint64_t{2} << 40);
  for (const char* bad : {"", "MiB", "-1", "1.500", "1,500", "1g1m", "0x10", "99999999999GiB"}) {
    INFO(bad);
    CHECK_FALSE(input::size(bad));
  }
  for (const char* text : {"true", "True", "YES", "on", "1"}) CHECK(input::boolean(text) == true);
  for (const char* text : {"false", "False", " no", "off", "0"})
    CHECK(input::boolean(text) == false);
  for (const char* text : {"", "2", "truth"}) CHECK_FALSE(input::boolean(text).has_value());
}

TEST_CASE("any spelling of a quantity gives the result of its clean form", "[http][input]") {
  raft::Random random(1);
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
    REQUIRE(input::duration(duration) ==
            raft::parse_duration(std::to_string(60 * large + small) + "m"));
    REQUIRE(input::size(untidy(std::to_string(large), "MiB")) == large << 20);
    // Whatever is accepted of random text is what its clean form says.
    std::string noise;
    for (auto left = random.below(8); left > 0; --left) noise += "019. mshdKiB"[random.below(12)];
    if (const auto strict = raft::parse_duration(noise)) REQUIRE(input::duration(noise) == strict);
    if (const auto size = input::size(noise))
      REQUIRE(input::size(raft::format_size(*size)) == size);
  }
}

TEST_CASE("any spelling of words and files gives the result of its clean form", "[http][input]") {
  raft::Random random(1);
  const auto untidy = [&](std::string word) {
    for (char& c : word) {
      if (c >= 'a' && random.one_in(2)) c = static_cast<char>(c ^ 0x20);
    }
    return std::string(random.below(3), ' ') + word + std::string(random.below(2), '\t');
  };
  const std::string words[] = {"true", "yes", "on", "1", "false", "no", "off", "0"};
  const auto folder = TemporaryFolder::make().value();
  for (int round = 0; round < 500; ++round) {
    std::vector<std::string> clean;
    std::string list;
    std::string file = random.one_in(2) ? "\xef\xbb\xbf" : "";
    for (auto left = 1 + random.below(5); left > 0; --left) {
      const auto which = random.below(8);
      const std::string& word = clean.emplace_back(words[which]);
      const std::string quote(random.below(2), "'\""[random.below(2)]);
      REQUIRE(input::boolean(untidy(word)) == (which < 4));
      REQUIRE(input::word(input::unquote(untidy(std::string(quote).append(word).append(quote)))) ==
              word);
      list += untidy(word) + (left > 1 ? "," : "");
      file += word + std::array{"\n", "\r\n", "\r", ""}[random.below(left > 1 ? 3 : 4)];
    }
    INFO(list);
    std::vector<std::string> parts;
    for (const std::string_view part : input::list(list)) parts.push_back(input::word(part));
    REQUIRE(parts == clean);
    std::ofstream(folder->path() + "/file") << file;
    REQUIRE(input::read_lines(folder->path() + "/file").value() == clean);
  }
}

TEST_CASE("a file is read with any line ends, up to its limit", "[http][input]") {
  const auto folder = TemporaryFolder::make().value();
  const auto read = [&](const std::string& bytes) {
    std::ofstream(folder->path() + "/file") << bytes;
    return input::read_lines(folder->path() + "/file");
  };
  for (const char* bytes : {"a\n\nb", "a\r\n\r\nb\r\n", "a\r\rb\r",
                            "\xef\xbb\xbf"
                            "a\n\nb\n"}) {
    CHECK(read(bytes).value() == std::vector<std::string>{"a", "", "b"});
  }
  CHECK(read(std::string(input::file_bytes_max, 'x')));
  CHECK_THAT(read(std::string(input::file_bytes_max + 1, 'x')).error().detail,
             Catch::Contains("1MiB"));
  CHECK_THAT(read(std::string("\xff\xfe"
                              "a\0",
                              4))
                 .error()
                 .detail,
             Catch::Contains("UTF-16"));
  CHECK_THAT(input::read_lines(folder->path()).error().detail, Catch::Contains("directory"));
}

}  // namespace kv::input_cases
