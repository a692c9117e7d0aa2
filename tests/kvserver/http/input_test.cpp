// The readers of what people write. Catches a usual spelling that is refused or misread, and an
// ambiguous one that is guessed.
#include <array>
#include <catch2/catch.hpp>
#include <chrono>
#include <fstream>

#include <libraft/settings.hpp>
#include "kvserver/daemon/data_folder.hpp"
#include "kvserver/input/lines.hpp"
#include "kvserver/input/values.hpp"
#include "tests/libraft/storage/random.hpp"

namespace kv::input_cases {

TEST_CASE("booleans are read as people write them", "[http][input]") {
  for (const char* text : {"true", "True", "YES", "on", "1"}) CHECK(input::boolean(text) == true);
  for (const char* text : {"false", "False", " no", "off", "0"})
    CHECK(input::boolean(text) == false);
  for (const char* text : {"", "2", "truth"}) CHECK_FALSE(input::boolean(text).has_value());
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
