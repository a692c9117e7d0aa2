// The manual's reference tables against the sources. Catches a flag, metric, exit code or invariant
// that has no row, and a row for one that does not exist. Also catches a guarantee whose test is
// gone.
#include <catch2/catch.hpp>
#include <regex>
#include <set>

#include "tests/style/tidy/source_tree.hpp"

namespace tidy {

namespace {

using Rows = std::set<std::string>;

// The first group of each match, followed by the second one if it is not empty.
Rows matches_in(const std::string& text, const char* expression) {
  const std::regex pattern(expression);
  Rows names;
  for (std::sregex_iterator match(text.begin(), text.end(), pattern), end; match != end; ++match) {
    std::string name = (*match)[1].str();
    if (match->length(2) > 0) name.append(" ").append(match->str(2));
    names.insert(name);
  }
  return names;
}

std::string sources_below(const fs::path& folder) {
  std::string text;
  for (const fs::path& file : with_extension(files_below(folder), {".cpp", ".hpp"})) {
    text += text_of(file);
  }
  return text;
}

void expect_rows(const fs::path& page, const char* row, const Rows& in_code) {
  const Rows in_page = matches_in(text_of(page), row);
  REQUIRE_FALSE(in_code.empty());
  for (const std::string& name : in_code) {
    if (!in_page.contains(name)) FAIL_CHECK(page.native() << " has no row for " << name);
  }
  for (const std::string& name : in_page) {
    if (!in_code.contains(name)) FAIL_CHECK(page.native() << " has a stale row for " << name);
  }
}

}  // namespace

TEST_CASE("the manual lists every flag with its default", "[tidy][tables]") {
  expect_rows("docs/server/configuration.md", R"(\n\| `--([a-z-]+)` \| (?:`([^`]*)` )?\|)",
              matches_in(text_of("kvserver/config/options.cpp"),
                         R"re(\n    \{"([a-z-]+)(?:,\w)?",\s+"([^"]*)",)re"));
}

TEST_CASE("the manual lists every exit code", "[tidy][tables]") {
  expect_rows("docs/server/troubleshooting.md", R"(\n\| (\d+) \|)",
              matches_in(text_of("kvserver/config/exit_code.hpp"), R"(int \w+ = (\d+);)"));
}

TEST_CASE("the manual lists every problem of a node", "[tidy][tables]") {
  expect_rows("docs/server/troubleshooting.md",
              R"(\n\| `(\w+)` \| `(?:critical|error|warning|notice)`)",
              matches_in(text_of("kvserver/diagnosis/diagnosis.cpp"), R"re(\.code = "(\w+)")re"));
}

TEST_CASE("the manual lists every metric", "[tidy][tables]") {
  expect_rows(
      "docs/server/monitoring.md", R"(\n\| `((?:kv|raft|process)_\w+)` \|)",
      matches_in(sources_below("kvserver/api") + text_of("libraft/src/node/control/metrics.cpp"),
                 R"re("((?:kv|raft|process)_\w+)",\s+")re"));
}

TEST_CASE("the manual explains every invariant", "[tidy][tables]") {
  expect_rows("docs/internals/invariants.md", R"(\n\| ([A-Z]\d+) \|)",
              matches_in(sources_below("libraft/src") + sources_below("libraft/sim") +
                             sources_below("tests/simulation/raft-sim"),
                         R"re("([A-Z]\d+)[":])re"));
}

TEST_CASE("the tests that the guarantees cite exist", "[tidy][tables]") {
  // The formatter splits a long name into adjacent literals, which are joined here.
  static const std::regex split(R"("\n +")");
  Rows tests;
  for (const fs::path& file : with_extension(files_below("tests"), {".cpp"})) {
    const std::string text = text_of(file);
    const std::string macro = "TEST_CASE(";
    for (auto at = text.find(macro); at != std::string::npos; at = text.find(macro, at + 1)) {
      const std::string head = text.substr(at, text.find("{\n", at) - at);
      const std::string joined = std::regex_replace(head, split, "");
      const std::size_t begin = joined.find('"') + 1;
      tests.insert(joined.substr(begin, joined.find('"', begin) - begin));
    }
  }
  const Rows cited = matches_in(text_of("tests/kvserver/promises/evidence.md"), R"re("([^"]+)")re");
  REQUIRE_FALSE(cited.empty());
  for (const std::string& name : cited) {
    if (!tests.contains(name))
      FAIL_CHECK("tests/kvserver/promises/evidence.md cites no existing test: " << name);
  }
}

}  // namespace tidy
