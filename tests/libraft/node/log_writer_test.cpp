// Log lines. Catches lines that a client can forge and levels that a component escapes.
#include <libraft/log_writer.hpp>

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <catch2/catch.hpp>

namespace raft {
namespace {

// The log's output, which holds as little as the system allows. It stays open, since the log's
// thread may be writing still.
struct Pipe {
  Pipe() {
    REQUIRE(::pipe(ends.data()) == 0);
    ::fcntl(ends[1], F_SETPIPE_SZ, 4096);
  }
  /// Waits for more.
  std::string read() const {
    std::array<char, 4096> bytes;
    const ssize_t count = ::read(ends[0], bytes.data(), bytes.size());
    return {bytes.data(), static_cast<std::size_t>(std::max<ssize_t>(count, 0))};
  }

  std::array<int, 2> ends{};
};

}  // namespace

TEST_CASE("a line is one line, whatever its text", "[node][log]") {
  const Pipe pipe;
  const LogWriter log(LogFormat::text, {}, pipe.ends[1]);
  log.write(LogLevel::warning, "http", "a\nb\x1b[2J");
  CHECK(pipe.read().ends_with("Z warning http: a\\x0ab\\x1b[2J\n"));
  log.info(std::string(9999, 'y'));
  CHECK(pipe.read().size() < 2100);
}

TEST_CASE("a line as JSON", "[node][log]") {
  const Pipe pipe;
  LogWriter(LogFormat::json, {}, pipe.ends[1]).sink()(LogLevel::error, "net", "a\"b\xff");
  const std::string line = pipe.read();
  CHECK(line.starts_with(R"({"time":"20)"));
  CHECK(line.ends_with(R"(Z","level":"error","component":"net","message":"a\"b\\xff"})"
                       "\n"));
}

TEST_CASE("levels by component", "[node][log]") {
  const std::array<std::string_view, 2> own{"server", "http"};
  const auto levels = parse_log_levels("raft=debug,http=error,warning", own);
  REQUIRE(levels);
  CHECK(levels->of("http") == LogLevel::error);
  CHECK(levels->of("server") == LogLevel::warning);
  CHECK(levels->of("net") == LogLevel::debug);
  CHECK(levels->lowest() == LogLevel::debug);
  CHECK(parse_log_levels("raft=debug,net=error")->of("net") == LogLevel::error);
  CHECK(parse_log_levels("info")->lowest() == LogLevel::info);
  CHECK_FALSE(parse_log_levels("loud"));
  CHECK_FALSE(parse_log_levels("raft=loud"));
  CHECK_FALSE(parse_log_levels("rafft=debug", own));
  CHECK_FALSE(parse_log_levels("http=debug"));
  CHECK(parse_log_levels("net=debug,storage=error"));
  CHECK_FALSE(parse_log_levels(""));
}

// A collector that hangs, or Ctrl-S in a terminal, must not stop the node.
TEST_CASE("an output that is not read holds nothing up", "[node][log]") {
  const Pipe pipe;
  const LogWriter log(LogFormat::text, {}, pipe.ends[1]);
  const std::string text(1000, 'x');
  const std::uint64_t written = 3000;
  for (std::uint64_t i = 0; i < written; ++i) log.info(text);
  std::string read;
  while (!read.ends_with("fast enough\n")) read += pipe.read();
  const auto lines = static_cast<std::uint64_t>(std::count(read.begin(), read.end(), '\n'));
  const std::string gap = read.substr(read.rfind("server: ") + 8);
  CHECK(lines - 1 + std::stoull(gap) == written);
  log.info("after it");
  CHECK(pipe.read().ends_with("info server: after it\n"));
}

TEST_CASE("the last lines are written before the end, if they can be", "[node][log]") {
  const Pipe pipe;
  { LogWriter(LogFormat::text, {}, pipe.ends[1]).error("the reason"); }
  CHECK(pipe.read().ends_with("error server: the reason\n"));
  const LogWriter log(LogFormat::text, {}, pipe.ends[1]);
  for (int i = 0; i < 10; ++i) log.info(std::string(1000, 'x'));
}

}  // namespace raft
