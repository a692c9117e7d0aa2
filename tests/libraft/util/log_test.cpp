#include "util/log.hpp"

#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "util/printable.hpp"

namespace raft::util {
namespace {

struct Written {
  LogLevel level;
  std::string component;
  std::string line;
};

LogSink into(std::vector<Written>& lines) {
  return [&lines](LogLevel level, std::string_view component, std::string_view line) {
    lines.push_back({level, std::string(component), std::string(line)});
  };
}

}  // namespace

TEST_CASE("a log without a sink is silent", "[util][log]") {
  const Log silent;
  CHECK_FALSE(silent.is_on(LogLevel::error));
  silent.write(LogLevel::error, "nobody hears");
  const Log empty({}, LogLevel::debug);
  CHECK_FALSE(empty.is_on(LogLevel::error));
}

TEST_CASE("a line reaches the sink with its level and component", "[util][log]") {
  std::vector<Written> lines;
  const Log log(into(lines), LogLevel::info);
  log.named("wire").write(LogLevel::warning, "peer 2 closed");
  log.write(LogLevel::info, "started");
  REQUIRE(lines.size() == 2);
  CHECK(lines[0].level == LogLevel::warning);
  CHECK(lines[0].component == "wire");
  CHECK(lines[0].line == "peer 2 closed");
  CHECK(lines[1].component.empty());
}

// Catches lines that are built although nobody reads them.
TEST_CASE("what is below the level is neither written nor built", "[util][log]") {
  std::vector<Written> lines;
  const Log log(into(lines), LogLevel::warning);
  int built = 0;
  const auto line = [&built] {
    ++built;
    return std::string("line");
  };
  RAFT_LOG(log, info, line());
  RAFT_LOG(log, warning, line());
  log.write(LogLevel::debug, "quiet");
  CHECK(built == 1);
  CHECK(lines.size() == 1);
}

// Catches forged lines: a key or a peer's text with a newline or a terminal's escape in it.
TEST_CASE("control bytes are escaped", "[util][log]") {
  std::vector<Written> lines;
  const Log log(into(lines), LogLevel::debug);
  log.write(LogLevel::info, std::string_view("a\nb\r\x1b[0m\x7f\0c", 11));
  log.write(LogLevel::info, "caf\xc3\xa9 \xc2\x9b!");
  REQUIRE(lines.size() == 2);
  CHECK(lines[0].line == "a\\x0ab\\x0d\\x1b[0m\\x7f\\x00c");
  CHECK(lines[1].line == "caf\xc3\xa9 \\xc2\\x9b!");
}

// A command may be any bytes. Half a character would swallow the quote behind it on some terminals.
TEST_CASE("what is no text is escaped, and text is left alone", "[util][log]") {
  CHECK(printable("gr\xc3\xbc\xc3\x9f dich \xe2\x82\xac \xf0\x9f\x98\x80", 100) ==
        "gr\xc3\xbc\xc3\x9f dich \xe2\x82\xac \xf0\x9f\x98\x80");
  CHECK(printable("\xff\xc3", 100) == "\\xff\\xc3");
  CHECK(printable("\xc0\xaf \xed\xa0\x80", 100) == "\\xc0\\xaf \\xed\\xa0\\x80");
  CHECK(printable("abc\xe2\x82\xac", 4) == "abc\xe2\x82\xac");
  CHECK(printable("abcdef", 3) == "abc...");
  CHECK(printable({}, 0).empty());
}

TEST_CASE("a long line is cut", "[util][log]") {
  std::vector<Written> lines;
  const Log log(into(lines), LogLevel::debug);
  log.write(LogLevel::info, std::string(1'000'000, 'x'));
  REQUIRE(lines.size() == 1);
  CHECK(lines[0].line.size() < 3000);
  CHECK(lines[0].line.ends_with("x..."));
}

TEST_CASE("an exception of the sink costs its line and nothing else", "[util][log]") {
  int lines = 0;
  const util::Log log(
      [&](LogLevel, std::string_view, std::string_view) {
        if (++lines == 1) throw std::bad_alloc();
      },
      LogLevel::info);
  CHECK_NOTHROW(log.write(LogLevel::info, "first"));
  log.write(LogLevel::info, "second");
  CHECK(lines == 2);
}

}  // namespace raft::util
