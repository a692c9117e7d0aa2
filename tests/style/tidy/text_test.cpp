// Catches unfinished work, tests that wait for time to pass, and code that is not formatted.
#include <catch2/catch.hpp>
#include <regex>
#include <set>

#include "tests/style/tidy/source_tree.hpp"
#include "tests/support/skip.hpp"

namespace tidy {

namespace {

// Looks for whole words, each of them after a match of `before`. The regular expression is slow, so
// it reads only the lines that contain the word.
void expect_nowhere(const std::vector<fs::path>& files, const std::vector<std::string>& words,
                    const std::string& reason, const std::string& before = "") {
  for (const fs::path& file : files) {
    for (const Line& line : lines_of(file)) {
      for (const std::string& word : words) {
        if (line.text.find(word) == std::string::npos) continue;
        if (!std::regex_search(line.text, std::regex(before + "\\b" + word + "\\b"))) continue;
        FAIL_CHECK(file.native() << ":" << line.number << ": " << reason << ": " << line.text);
      }
    }
  }
}

// The files in "file:line:column: error: ..." lines.
std::set<std::string> complained_about(const std::string& complaints) {
  static const std::regex pattern("(^|\n)([^:\n]+):\\d+:\\d+: error:");
  std::set<std::string> files;
  for (std::sregex_iterator line(complaints.begin(), complaints.end(), pattern), end; line != end;
       ++line) {
    files.insert((*line)[2].str());
  }
  return files;
}

}  // namespace

// The words are put together here so that this file does not find itself.
TEST_CASE("no work is left open in a comment", "[tidy][text]") {
  auto files = files_below("");
  std::erase_if(
      files, [](const fs::path& file) { return is_below(file, "tests/simulation/fuzz/corpus"); });
  files = with_extension(files, {".cpp", ".hpp", ".md", ".txt", ".cmake", ".sh", ""});
  expect_nowhere(files,
                 {"TO"
                  "DO",
                  "FIX"
                  "ME",
                  "XX"
                  "X",
                  "HA"
                  "CK"},
                 "left open");
}

// A test that sleeps is slow where it passes and fails where the machine is busy. Only the tests
// with real processes have to wait for real time.
TEST_CASE("no test sleeps outside tests/kvserver/system and tests/bench", "[tidy][text]") {
  auto files = with_extension(files_below("tests"), {".cpp", ".hpp"});
  std::erase_if(files, [](const fs::path& file) {
    return is_below(file, "tests/kvserver/system") || is_below(file, "tests/bench") ||
           file == "tests/support/wait_until.hpp";
  });
  expect_nowhere(files,
                 {"sleep"
                  "_for",
                  "sleep"
                  "_until",
                  "us"
                  "leep",
                  "nano"
                  "sleep"},
                 "sleeps");
}

// A wait that spins takes a core from the thread that it waits for, and often has no deadline.
TEST_CASE("no test spins in a wait", "[tidy][text]") {
  expect_nowhere(with_extension(files_below("tests"), {".cpp", ".hpp"}), {"this_thread::yield"},
                 "spins; use test_support::wait_until", "while \\(.*");
}

// The formatting changes from one version of clang-format to the next; ours is 14.
TEST_CASE("all code is formatted", "[tidy][format]") {
  const std::string tool = CLANG_FORMAT;
  const Printed version = run(tool + " --version");
  INFO("looked for clang-format-14: " << version.text);
  REQUIRE(version.status == 0);
  if (version.text.find("version 14.") == std::string::npos) {
    return test_support::report_skip("the formatting needs version 14 of " + tool);
  }
  std::string command = "cd '" + root().native() + "' && " + tool + " --dry-run --Werror";
  for (const fs::path& file : with_extension(files_below(""), {".cpp", ".hpp"})) {
    command += " '" + file.native() + "'";
  }
  const Printed complaints = run(command);
  for (const std::string& file : complained_about(complaints.text)) {
    FAIL_CHECK("clang-format-14 -i " << file);
  }
  CHECK(complaints.status == 0);
}

}  // namespace tidy
